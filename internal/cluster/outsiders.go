package cluster

import (
	"slices"

	"sekali/internal/cluster/peer"
)

// An outsider is a replica outside the ISR. If all members are suspect, it may have the last copy of committed records,
// and so takes part in their comparison (R21).

// Ahead returns the outsider that has more than every ISR member but cannot be elected safely, or NoNode.
func (p *Partition) Ahead() int32 {
	if p.record.Ahead == nil {
		return NoNode
	}
	return *p.record.Ahead
}

// outsiders returns the replicas outside the ISR. A Recovering partition has none, since an unclean election has
// given their records up.
func (p *Partition) outsiders() []int32 {
	if p.Recovering {
		return nil
	}
	return without(p.Replicas, p.ISR)
}

// ahead returns the outsider that has the most beyond the best member's copy, or NoNode.
func (o *poll) ahead(v *View, p *Partition, top peer.Position) int32 {
	best := NoNode
	for _, id := range o.open(v, p, p.outsiders()) {
		at := o.members[id]
		outranks := top.Surplus && compareEnds(at, top) > 0
		committedMore := !top.Surplus && at.High > top.End
		more := extends(at, top) || outranks || committedMore
		if more && (best == NoNode || comparePositions(at, o.members[best]) > 0) {
			best = id
		}
	}
	return best
}

// extends reports whether a is longer than b and has all of b that can be committed. It does not rely on the epoch of
// a's last batch, which nothing vouches for.
func extends(a, b peer.Position) bool {
	if a.End <= b.End || b.LastEpoch < 0 || a.High > b.End {
		return a.End > b.End
	}
	i := slices.IndexFunc(a.Epochs, func(e peer.EpochEnd) bool { return e.End >= b.End })
	return i >= 0 && a.Epochs[i].Epoch == b.LastEpoch && a.LastBase >= b.End
}

// electOutsider admits and elects one that is ahead. If it could bring back what was cut or deleted, or may be about to
// replace its copy, that is left to an operator.
func (o *poll) electOutsider(e *edit, id int32, top peer.Position, unclean bool) *change {
	at := o.members[id]
	// No client is promised the log start of an internal topic, which moves all the time.
	undeletes := at.Start < top.Start && !e.v.TopicByID(e.p.TP.Topic).Internal
	if at.Surplus || undeletes || !extends(at, top) || at.Faulty || !e.v.eligible(id) {
		if !unclean {
			return e.leaveToOperator(id)
		}
		e.Recovering = true
		e.events |= electedUnclean
	}

	if !at.Faulty {
		e.Damaged = except(e.Damaged, id)
	}
	e.ISR = among(e.Replicas, including(e.ISR, id))
	return o.appoint(e, id)
}

// leaveToOperator notes the outsider that is ahead, or returns nil if the key says so already.
func (e *edit) leaveToOperator(id int32) *change {
	if e.Ahead != nil && *e.Ahead == id {
		return nil
	}
	e.Ahead = &id
	return e.change()
}
