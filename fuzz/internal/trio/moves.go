package trio

import (
	"slices"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/node"
)

// moveFaults reassign the step's partition. A script that has one mostly has a fourth or fifth node.
var moveFaults = []fault{
	{"reassignments", func(s *scene) { s.reassign(s.newTarget()) }},
	{"deaths amid a reassignment", (*scene).deathAmidMove},
	{"cancellations", (*scene).cancelMove},
	{"cancellations at the floor", (*scene).cancelAtFloor},
	{"returning replicas", (*scene).returningReplica},
}

var (
	movesFinished  = event("reassignments finished")
	movesCancelled = event("reassignments cancelled")
)

// newTarget draws two or three replicas. It prefers nodes that have no copy.
func (s *scene) newTarget() []int32 {
	var ids []int32
	for _, m := range slices.Backward(s.cast) {
		ids = append(ids, m.id)
	}
	s.r.Shuffle(len(ids)-1, func(i, j int) { ids[i+1], ids[j+1] = ids[j+1], ids[i+1] })
	ids = ids[:pick(s.r, 2, 3, 3, 3)]
	s.r.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	return ids
}

// reassign asks any node that serves for other replicas; nil cancels. It does not wait for the response.
func (s *scene) reassign(target []int32) {
	if s.omitted = s.key == nil; s.omitted {
		return
	}
	first, r := s.r.IntN(len(s.machines)), []cluster.Reassignment{{TP: s.key.TP, Replicas: target}}
	if ids := s.truth().Topic(idTopic); ids != nil && ids.ID == s.key.TP.Topic { // it moves as a whole
		other := cluster.TP{Topic: ids.ID, Partition: 1 - s.key.TP.Partition}
		r = append(r, cluster.Reassignment{TP: other, Replicas: target})
	}
	s.client(func() {
		for i := range s.machines {
			p := s.machines[(first+i)%len(s.machines)].current()
			if p.call(func(n *node.Node) { p.tracef("reassignment to %v: %v", target, n.Reassign(r)) }) {
				return
			}
		}
	})
}

// newcomer is the machine that newTarget always names; it has no copy if any has none.
func (s *scene) newcomer() *machine { return s.cast[len(s.cast)-1] }

// deathAmidMove ends the source, the target or both while a copy is made, or just after.
func (s *scene) deathAmidMove() {
	s.reassign(s.newTarget())
	for _, m := range pick(s.r, s.cast[:1], []*machine{s.newcomer()}, []*machine{s.newcomer(), s.cast[leader]}) {
		s.pass(upTo(s.r, pick(s.r, 20*ms, 80*ms)))
		if s.r.IntN(5) > 0 || !s.wipe(m, s.lasts/4) {
			s.crash(m, pick(s.r, nil, s.powerCut()), upTo(s.r, s.lasts))
		}
	}
}

// cancelMove cancels or replaces a reassignment, which may be held up, and may end its source or target then.
func (s *scene) cancelMove() {
	if s.r.IntN(3) > 0 {
		s.cut(s.cast[leader], s.newcomer(), s.lasts/2)
	}
	s.reassign(s.newTarget())
	s.pass(10*ms + upTo(s.r, s.lasts/2))
	s.reassign(pick(s.r, nil, nil, s.newTarget()))
	if s.pass(upTo(s.r, 10*ms)); s.r.IntN(2) == 0 {
		s.crash(pick(s.r, s.cast[leader], s.newcomer()), pick(s.r, nil, s.powerCut()), s.lasts)
	}
}

// cancelAtFloor cancels a reassignment when commits count on a replica that it has added.
func (s *scene) cancelAtFloor() {
	follower, third := s.cast[firstFollower], s.cast[secondFollower]
	s.crash(third, nil, time.Second)
	s.pass(50 * ms)
	s.reassign([]int32{third.id, s.newcomer().id}) // it waits for the third
	s.pass(200 * ms)
	s.crash(follower, nil, 500*ms)
	s.pass(100 * ms)
	s.reassign(nil)
}

// returningReplica takes a copy from a follower and gives it one again, while it or its leader sees neither (R6).
func (s *scene) returningReplica() {
	head, follower, third := s.cast[leader], s.cast[firstFollower], s.cast[secondFollower]
	s.reassign([]int32{head.id, third.id})
	pick(s.r, head, follower, third).viewHeld.extend(upTo(s.r, 200*ms))
	s.pass(10*ms + upTo(s.r, 100*ms))
	s.reassign([]int32{head.id, follower.id, third.id})
}

// compareReplicaLists counts the ends of reassignments; under world.mu.
func (w *world) compareReplicaLists(old, key *cluster.Partition) {
	switch {
	case !old.Reassigning() || key.Reassigning():
	case slices.Equal(key.Replicas, old.Origin):
		w.count(movesCancelled)
	default:
		w.count(movesFinished)
	}
}

// hosts returns the machines that a key names as replicas.
func (w *world) hosts(key *cluster.Partition) []*machine {
	return slices.DeleteFunc(slices.Clone(w.machines), func(m *machine) bool {
		return !slices.Contains(key.Replicas, m.id)
	})
}
