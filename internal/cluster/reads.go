package cluster

import "slices"

// MayServeReads reports whether the metadata lets a follower serve consumers (R22): it is a proven, undamaged ISR
// member of a partition that has a leader, and is neither fenced nor stopping.
func (v *View) MayServeReads(p *Partition, id int32) bool {
	return p.Leader != NoNode && v.eligible(id) && v.Proven(p, id) && !slices.Contains(p.Damaged, id)
}

// renewEpoch gives the leader of an epoch the next one; nil: that epoch is over.
func renewEpoch(v *View, p *Partition, self, leaderEpoch int32) *change {
	if p.Leader != self || p.LeaderEpoch != leaderEpoch {
		return nil
	}
	e := v.edit(p)
	e.LeaderEpoch++
	return e.change()
}
