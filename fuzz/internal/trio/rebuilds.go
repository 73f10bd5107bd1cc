package trio

import (
	"slices"
	"sync/atomic"
	"time"

	"sekali/internal/cluster"
)

// rebuildFaults turn sekali.cluster.heal.after.ms on for the rest of the run, so later faults meet it too. A script
// that has one has four or five nodes.
var rebuildFaults = []fault{{"lost nodes", (*scene).loseNode}}

var rebuildsBegun = event("rebuilds begun")

// rebuilds is the world's part of these faults.
type rebuilds struct{ after atomic.Int64 }

func (r *rebuilds) healAfter() time.Duration { return time.Duration(r.after.Load()) }

// loseNode keeps a node down until its replicas are rebuilt, or has it return amid that. Meanwhile the controller or
// another node may go too.
func (s *scene) loseNode() {
	after := pick(s.r, ms, 300*ms, time.Second)
	s.rebuilds.after.Store(int64(after))
	if s.r.IntN(3) > 0 || !s.wipe(s.victim, healWithin) {
		s.crash(s.victim, pick(s.r, nil, nil, s.powerCut()), healWithin)
	}
	defer s.victim.down.end()
	s.newcomer().slowDisk.extend(pick(s.r, 0, after+time.Second))
	s.pass(upTo(s.r, after+time.Second))
	switch controller := s.truth().Controller(); s.r.IntN(5) {
	case 0:
		return
	case 1:
		s.crash(s.other(), pick(s.r, nil, s.powerCut()), time.Second+s.lasts)
	case 2:
		if controller != cluster.NoNode {
			s.crash(s.machine(controller), nil, s.lasts/4)
		}
	}
	for began := time.Now(); !s.failed() && s.rebuildable(); s.pass(auditEvery) {
		if s.victim.down.extend(healWithin); time.Since(began) > healWithin {
			s.failf("the replicas of node %d are not rebuilt within %v", s.victim.id, healWithin)
		}
	}
}

// rebuildable reports whether the victim has a replica, and no partition may have to wait for it.
func (s *scene) rebuildable() bool {
	v := s.truth()
	for key := range v.Partitions() {
		if key.HasReplica(s.victim.id) && (key.Leader == cluster.NoNode || slices.Contains(key.Damaged, key.Leader)) {
			return false
		}
	}
	return v.Hosted(s.victim.id) > 0
}

// compareRebuilds checks the write that begins a rebuild (R23); under world.mu.
func (w *world) compareRebuilds(before *cluster.View, old, key *cluster.Partition) {
	if !slices.ContainsFunc(key.Missing(), func(id int32) bool { return slices.Contains(old.Target(), id) }) {
		return
	}
	w.count(rebuildsBegun)
	h := w.histories[key.TP]
	replaced := slices.DeleteFunc(slices.Clone(old.Target()), func(id int32) bool {
		return slices.Contains(key.Target(), id)
	})
	if len(replaced) != 1 || before.Live(replaced[0]) || old.Leader == cluster.NoNode ||
		len(key.Target()) != len(old.Target()) {
		h.failf("a rebuild begins from %+v to %v", old, key.Target())
	}
	if down := slices.DeleteFunc(slices.Clone(old.Replicas), before.Live); len(down) > 1 {
		h.failf("a rebuild begins while the nodes %v are gone", down)
	}
}
