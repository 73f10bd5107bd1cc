package cluster

import (
	"errors"
	"slices"

	"sekali/meta"
)

// Reasons why a partition's key is left as it is.
var (
	ErrNoCandidate      = errors.New("no other replica can be elected")
	ErrLastCopy         = errors.New("no other copy is known to be whole")
	ErrNotNeeded        = errors.New("the election is not needed")
	ErrUnknownPartition = errors.New("unknown partition")
)

func (r *partRecord) lead(n *Node) {
	r.Leader = n.ID
	r.LeaderNodeEpoch, r.LeaderLive = n.Epoch, int64(n.liveRev)
}

// remove takes a follower out of the ISR unless that is at its floor (R8).
func (r *partRecord) remove(id int32) {
	if len(r.ISR) > r.Floor && id != r.Leader && slices.Contains(r.ISR, id) {
		r.ISR = except(r.ISR, id)
	}
}

// shrink removes fenced followers and then draining ones. One that is damaged goes before one that is whole. While a
// member is unproven that is left to the leader: after a crash of all nodes, the proven ones may only seem to be live.
func (r *partRecord) shrink(v *View) {
	if slices.ContainsFunc(r.ISR, func(id int32) bool { return !r.proven(v, id) }) {
		return
	}

	for _, stays := range []func(int32) bool{v.Live, v.eligible} {
		for _, ids := range [][]int32{r.Damaged, r.ISR} {
			for _, id := range slices.Backward(ids) {
				if !stays(id) {
					r.remove(id)
				}
			}
		}
	}
}

// edit is a change of one partition's key in the making. Its lists are shared with the view: they are replaced, never
// written to.
type edit struct {
	partRecord
	v      *View
	p      *Partition
	guards []string // other keys that must be unchanged
	events event
}

func (v *View) edit(p *Partition) edit { return edit{partRecord: p.record, v: v, p: p} }

// change returns the edit as a write of the partition's key, on the condition that the key is unchanged (R5).
func (e *edit) change() *change {
	record := e.partRecord
	record.prove(e.v)
	record.Overrides = e.overrides()
	record.Compared = e.Compared && e.Recovering && e.events&electedUnclean == 0
	c := e.v.put(partKey(e.p.TP), encode(&record), e.guards...)

	c.events = e.events
	if len(among(e.p.ISR, e.ISR)) < len(e.p.ISR) {
		c.events |= shrunk
	}
	if len(among(e.ISR, e.p.ISR)) < len(e.ISR) && e.events&electedUnclean == 0 {
		c.events |= expanded
	}
	return c
}

func (e *edit) damaged(id int32) bool { return slices.Contains(e.Damaged, id) }

// handicap is above 0 for a node that gives a partition up to any ISR member with a lower one.
func (e *edit) handicap(id int32) int { return 2*one(e.damaged(id)) + one(e.v.demoted(id)) }

// candidate returns the first eligible node of ids but skip, or NoNode; never an unproven ISR member. One that lacks
// message ids comes after the others, then one whose start has shortened it, then a demoted one, and a damaged one
// last. Among equals, the one whose demotion has ended the last term comes last, and the one that can lead the whole
// unit first.
func (e *edit) candidate(ids []int32, skip int32) int32 {
	home, u := e.home(ids, skip), e.v.unitOf(e.p)
	best, bestRank := NoNode, 0
	for _, id := range ids {
		if id == skip || !e.v.eligible(id) {
			continue
		}
		if slices.Contains(e.ISR, id) && !e.proven(e.v, id) {
			continue
		}

		ousted := id == e.Leader && e.v.demoted(id)

		// The lowest rank wins, and each weight exceeds the sum of those after it.
		rank := 16*e.handicap(id) + 8*one(e.v.Node(id).cut[e.p.TP]) + 4*one(u.lacksIDs(id)) +
			2*one(ousted) + one(id != home)
		if best == NoNode || rank < bestRank {
			best, bestRank = id, rank
		}
	}
	return best
}

// elect begins the term of a live ISR member (T5).
func (e *edit) elect(id int32) {
	e.lead(e.v.Node(id))
	e.prove(e.v, id)
	e.LeaderEpoch++
	e.Ahead = nil
	e.guards = append(e.guards, nodeKey(livePrefix, id))
	e.events |= elected
	e.shrink(e.v)
}

// electUnclean elects a replica outside the ISR, provided that no member is live and none returns meanwhile. One that
// is being added may have nothing yet, and comes after the others.
func (e *edit) electUnclean() bool {
	id := e.candidate(append(without(e.Replicas, e.Adding), e.Adding...), NoNode)
	if id == NoNode || slices.ContainsFunc(e.ISR, e.v.Live) {
		return false
	}
	e.overrule(id)
	return true
}

// overrule elects a replica in the place of the whole ISR, provided that no member comes or goes meanwhile.
func (e *edit) overrule(id int32) {
	for _, member := range e.ISR {
		e.guards = append(e.guards, nodeKey(livePrefix, member))
	}

	e.ISR = []int32{id}
	e.Damaged = except(e.Damaged, id)
	e.Recovering = len(e.Replicas) > 1
	e.events |= electedUnclean
	e.elect(id)
}

// reconcile returns what brings a partition in line with the nodes and the floor, or nil. The ISR of a partition
// without a leader is left alone: each member is one more chance to elect.
func reconcile(v *View, p *Partition, floor int, unclean bool) *change {
	e := v.edit(p)
	e.Floor = floor
	leader := v.leaderOf(&p.record)

	// At the floor every write needs the disk of each member anyway, and the other one may just have resigned.
	needed := v.demotedForDisk(leader) && len(e.ISR) <= floor && !e.damaged(leader)
	handicapped := e.handicap(leader) > 0 && !needed
	if leader == NoNode || !v.eligible(leader) || handicapped {
		next := e.candidate(e.ISR, leader)
		switch {
		case next != NoNode && (leader == NoNode || !v.eligible(leader) || e.handicap(next) < e.handicap(leader)):
			e.elect(next)
		case leader == NoNode && unclean:
			e.electUnclean()
		}
	}

	if leader != NoNode && slices.ContainsFunc(e.ISR, func(id int32) bool { return !v.eligible(id) }) {
		e.shrink(v)
	}

	if e.events == 0 && e.Floor == p.Floor && len(e.ISR) == len(p.ISR) {
		return nil
	}
	return e.change()
}

// prefer gives a partition to its first replica (T8).
func prefer(v *View, p *Partition) (*change, error) {
	e, id := v.edit(p), p.Replicas[0]
	switch {
	case p.Leader == id:
		return nil, ErrNotNeeded
	case !v.Proven(p, id) || !v.eligible(id) || e.handicap(id) > 0:
		return nil, ErrNoCandidate
	case v.unitOf(p).lacksIDs(id):
		return nil, ErrNoCandidate
	}

	e.events |= electedPreferred
	e.elect(id)
	return e.change(), nil
}

// force gives a partition without a leader to any live replica, if possible to an ISR member.
func force(v *View, p *Partition) (*change, error) {
	if p.Leader != NoNode {
		return nil, ErrNotNeeded
	}
	if c := reconcile(v, p, p.Floor, true); c != nil {
		return c, nil
	}
	return nil, ErrNoCandidate
}

// Proposal is a leader's change of its ISR (T4).
type Proposal struct {
	TP  TP
	Rev meta.Rev // of the partition's key that it is based on
	ISR []int32
	// Epochs has, for each member that is added or proven, the node epoch under which it caught up (R6).
	Epochs  map[int32]int64
	History History // the leader's
}

// alterISR returns nil once the key has a newer revision. Until then the proposal is in force at its leader (R2), so
// the key is rewritten even if nothing of the proposal can be granted.
func alterISR(v *View, proposal *Proposal) *change {
	p := v.Partition(proposal.TP)
	if p == nil || p.Rev != proposal.Rev {
		return nil
	}

	e := v.edit(p)

	// A replica is admitted only under the node epoch in which it caught up (R6), and only if it stays eligible.
	for _, id := range among(p.Replicas, proposal.ISR) {
		if !p.InISR(id) && v.eligible(id) && v.Node(id).Epoch == proposal.Epochs[id] {
			e.ISR = among(p.Replicas, including(e.ISR, id))
			e.Damaged = except(e.Damaged, id)
			e.guards = append(e.guards, nodeKey(livePrefix, id), nodeKey(drainPrefix, id))
		}
	}

	for _, id := range slices.Backward(p.ISR) {
		if !slices.Contains(proposal.ISR, id) {
			e.remove(id)
		}
	}

	e.grant(proposal)
	e.Recovering = e.Recovering && len(e.ISR) < len(e.Replicas)
	return e.change()
}

// Reason says why a leader resigns.
type Reason int

const (
	// Reopened is for a log that was opened anew and must not resume its epoch (R4). If there is no other candidate,
	// the same node is elected again.
	Reopened Reason = iota
	// Unable is for a log that is offline, or cannot begin its epoch.
	Unable
	// Damaged also marks the replica, leader or not, so that it is elected last.
	Damaged
	// Renew is for a sound leader, which stays in the ISR, and leads the next epoch too if no other member can.
	Renew
	// Resume is for a leader that has given up its role while its view was outdated. It leads the next epoch.
	Resume
	// NoIDs is for a leader that lacks message ids. It stays in the ISR, and hands over to View.SuccessorWithIDs.
	NoIDs
)

// resign returns the next step that ends a node's term (T8), or nil when there is none.
func resign(v *View, p *Partition, self, leaderEpoch int32, why Reason) (*change, error) {
	if why == NoIDs {
		return handOverForIDs(v, p, self, leaderEpoch)
	}
	if why == Renew || why == Resume {
		return renewEpoch(v, p, self, leaderEpoch, why == Renew), nil
	}

	e := v.edit(p)
	mark := why == Damaged && p.HasReplica(self) && !e.damaged(self)
	if mark {
		e.Damaged = including(e.Damaged, self)
	}

	var err error
	if p.Leader == self && p.LeaderEpoch == leaderEpoch {
		// Only a leader that is unable hands over to a damaged copy.
		next := e.candidate(e.ISR, self)
		if why != Unable && e.damaged(next) {
			next = NoNode
		}
		if next == NoNode && why == Reopened {
			next = self
		}
		if next != NoNode {
			e.events |= resigned
			e.elect(next)
			e.remove(self)
			return e.takeAlong(e.change()), nil
		}

		if why == Unable && v.Unproven(p) != nil { // they cannot catch up with a log that is offline
			return disprove(v, p, self), nil
		}
		err = ErrNoCandidate
	}

	if mark {
		return e.change(), nil
	}
	return nil, err
}

// giveUp takes a copy out of the ISR and raises the leader epoch, which voids its acknowledgements (T2, R6). Unless the
// copy is lost already, another one must be left to restore it from.
func giveUp(v *View, p *Partition, self int32, lost bool) (*change, error) {
	e := v.edit(p)
	e.ISR = except(p.ISR, self)
	if !lost {
		whole := len(among(e.ISR, e.Damaged)) < len(e.ISR)
		leavesNoSource := !whole && (p.InISR(self) || e.damaged(self))
		if len(e.ISR) == 0 || leavesNoSource {
			return nil, ErrLastCopy
		}
	}

	e.Damaged = including(e.Damaged, self)
	e.events |= gaveUp
	e.withdraw(self)
	return e.change(), nil
}
