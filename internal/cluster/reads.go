package cluster

import "slices"

// MayServeReads reports whether the metadata lets a follower serve consumers (R22): it is a proven, undamaged ISR
// member of a partition that has a leader, and is neither fenced nor stopping.
func (v *View) MayServeReads(p *Partition, id int32) bool {
	return p.Leader != NoNode && v.eligible(id) && v.Proven(p, id) && !slices.Contains(p.Damaged, id)
}

// renewEpoch begins the next epoch, with move under another sound ISR member if there is one; nil: leaderEpoch is over.
func renewEpoch(v *View, p *Partition, self, leaderEpoch int32, move bool) *change {
	if p.Leader != self || p.LeaderEpoch != leaderEpoch {
		return nil
	}

	e := v.edit(p)
	if next := e.candidate(e.ISR, self); move && next != NoNode && v.MayServeReads(p, next) && !v.demoted(next) {
		e.elect(next)
		return e.takeAlong(e.change())
	}
	e.LeaderEpoch++
	return e.change()
}
