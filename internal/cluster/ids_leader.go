package cluster

import "slices"

// A replica whose message ids are damaged or being rebuilt does not lead while another can. Each replica lists itself
// in its partition's key for as long as that lasts. Elections take such a replica last, it is not restored as the
// preferred leader, and if it leads it hands over. It hands over only to one that is not listed, so while all rebuild,
// the leader stays. Safety does not rest on the list: a log rejects the ids that it cannot look up.

// LacksIDs reports whether a replica has listed its message ids as damaged or being rebuilt.
func (p *Partition) LacksIDs(id int32) bool { return slices.Contains(p.record.LackIDs, id) }

// lacksIDs reports whether a node lacks message ids in any partition of the unit.
func (u unit) lacksIDs(id int32) bool {
	return slices.ContainsFunc(u, func(p *Partition) bool { return p.LacksIDs(id) })
}

func (v *View) unitOf(p *Partition) unit {
	if t := v.TopicByID(p.TP.Topic); t.together() {
		return t.placed()
	}
	return unit{p}
}

// SuccessorWithIDs returns a follower that can lead a partition's unit and has all its message ids, or NoNode.
func (v *View) SuccessorWithIDs(p *Partition) int32 {
	u := v.unitOf(p)
	if id := u.home(v, p.ISR, p.Leader); id != NoNode && !u.lacksIDs(id) {
		return id
	}
	return NoNode
}

// handOverForIDs is resign for the reason NoIDs.
func handOverForIDs(v *View, p *Partition, self, leaderEpoch int32) (*change, error) {
	if p.Leader != self || p.LeaderEpoch != leaderEpoch {
		return nil, nil
	}

	next := v.SuccessorWithIDs(p)
	if next == NoNode {
		return nil, ErrNoCandidate
	}
	return v.unitOf(p).electAll(v, next), nil
}

// ReportIDs sets what Partition.LacksIDs says of this node. done, which must not block, gets nil once the view shows
// that, or the node without the replica.
func (a *Agent) ReportIDs(tp TP, lacks bool, done func(error)) {
	a.enqueue(func(v *View) (*change, error) { return reportIDs(v, tp, a.cfg.ID, lacks), nil }, done)
}

func reportIDs(v *View, tp TP, self int32, lacks bool) *change {
	p := v.Partition(tp)
	if p == nil || !p.HasReplica(self) || p.LacksIDs(self) == lacks {
		return nil
	}

	e := v.edit(p)
	e.LackIDs = except(e.LackIDs, self)
	if lacks {
		e.LackIDs = including(e.LackIDs, self)
	}
	return e.change()
}
