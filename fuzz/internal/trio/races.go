package trio

import (
	"time"

	"sekali/internal/cluster"
	"sekali/internal/node"
)

// The faults in this file are sequences that chance alone rarely brings about. Each aims at one rule.

// busy has a partition's leader append now, whatever the producers' pace.
func (s *scene) busy() {
	if s.key != nil {
		s.produceWithoutAck(s.cast[leader].current(), s.key.TP)
	}
}

// unawareLeader is deposed and goes on serving, with a tail that nobody else has (R1, R12).
func (s *scene) unawareLeader() {
	old := s.cast[leader]
	if old.viewHeld.extend(s.lasts); s.r.IntN(2) == 0 {
		s.cutOff(old, s.lasts)
	}
	s.busy()
	s.fence(old)
}

// lostTail takes from a leader an unflushed tail that its followers have, while nobody can elect another (R4).
func (s *scene) lostTail() {
	old := s.cast[leader]
	old.slowDisk.extend(40 * ms)
	s.pass(10 * ms)
	s.busy()
	if s.r.IntN(2) == 0 {
		old.txnsHeld.extend(s.lasts)
		s.failFlush(old)
		return
	}
	s.pass(20 * ms)
	s.crash(old, s.powerCut(), 0)
}

// heldShrink delays the removal of a follower that is cut off, and deposes the leader meanwhile (R2, R5).
func (s *scene) heldShrink() {
	old := s.cast[leader]
	old.txnsHeld.extend(400*ms + s.lasts)
	s.cut(old, s.cast[firstFollower], 400*ms+s.lasts)
	s.busy()
	s.pass(400 * ms)
	s.fence(old)
}

// heldAdmission delays the admission of a follower, which falls behind again or loses its disk meanwhile (R2, R6).
func (s *scene) heldAdmission() {
	head, follower := s.cast[leader], s.cast[firstFollower]
	s.cut(follower, head, 30*ms)
	s.net.Reset(head.id, follower.id)
	s.pass(25 * ms)
	head.txnsHeld.extend(300 * ms)
	s.pass(50 * ms)
	if s.r.IntN(2) == 0 {
		s.wipe(follower, 0)
	}
	s.cut(head, follower, 500*ms)
	s.busy()
}

// trailingSuccessor elects a follower that has not heard the latest high watermark. The third replica lacks what was
// committed last, asks to be admitted, and is slow to flush (R3).
func (s *scene) trailingSuccessor() {
	old, heir, third := s.cast[leader], s.cast[firstFollower], s.cast[secondFollower]
	s.cut(old, third, time.Second)
	s.net.Reset(old.id, third.id)
	s.pass(50 * ms)
	third.slowDisk.extend(300 * ms)
	s.busy()
	s.pass(14 * ms)
	s.cut(old, heir, time.Second)
	s.omitted = s.key == nil || !old.current().call(func(n *node.Node) {
		n.Agent().Resign(s.key.TP, s.key.LeaderEpoch, cluster.Unable, nil)
	})
}

// longAbsence keeps a node down while the compacted topic moves on, until tombstones that it lacks are gone (R13).
func (s *scene) longAbsence() {
	s.crash(s.victim, nil, 2500*ms)
	for range 10 {
		s.pass(250 * ms)
		if key := compactedPlace.in(s.truth()); key != nil && key.Leader != cluster.NoNode {
			for range 3 {
				s.produceWithoutAck(s.machine(key.Leader).current(), key.TP)
			}
		}
	}
}

// strandedTail restarts a leader that has filed its marks while it alone had its tail (R9).
func (s *scene) strandedTail() {
	old := s.cast[leader]
	s.cutOff(old, 2200*ms)
	s.busy()
	s.after(2100*ms, func() { s.crash(old, pick(s.r, nil, s.powerCut()), 0) })
}

// wipeAtFloor empties a follower that the ISR cannot shed, and lets it catch up only slowly (R6).
func (s *scene) wipeAtFloor() {
	head, follower, third := s.cast[leader], s.cast[firstFollower], s.cast[secondFollower]
	s.cut(head, third, 700*ms)
	s.net.Reset(head.id, third.id)
	s.pass(50 * ms)
	s.cut(head, follower, 650*ms)
	s.omitted = !s.wipe(follower, 0)
}
