package trio

import (
	"errors"
	"slices"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

const twoBadDisks = "flushes ignored by two disks"

var rollbackFaults = []fault{
	{"restored snapshots", (*scene).rollBack},
	{"restored tails", (*scene).restoreTail},
	{twoBadDisks, (*scene).ignoreFlushes},
}

// rollBack has a node return with an earlier state of its disk, from a snapshot or for ignored flushes (R15).
func (s *scene) rollBack() {
	if s.r.IntN(3) == 0 {
		s.crash(s.other(), nil, s.lasts)
		s.pass(100 * ms)
	}
	snapshot := s.snapshot(s.victim)
	s.busy()
	s.pass(30*ms + upTo(s.r, s.lasts))
	s.restore(s.victim, snapshot, s.r.IntN(4) > 0)
}

// restoreTail brings back an uncommitted tail that a deposed leader has cut (R16).
func (s *scene) restoreTail() {
	old := s.cast[leader]
	s.cutOff(old, 150*ms)
	s.busy()
	s.pass(60 * ms)
	snapshot := s.snapshot(old)
	for _, m := range s.cast[1:] {
		s.net.Reset(old.id, m.id)
	}
	s.crash(s.cast[secondFollower], nil, time.Second)
	s.fence(old)
	s.pass(700*ms + upTo(s.r, 300*ms))
	s.restore(old, snapshot, true)
}

// ignoreFlushes kills all nodes or cuts their power. Two lose what they had flushed, and start first (R21).
func (s *scene) ignoreFlushes() {
	pair := []*machine{s.victim, s.other()}
	disks := []*vfs.Mem{s.snapshot(pair[0]), s.snapshot(pair[1])}
	s.busy()
	s.pass(30*ms + upTo(s.r, 300*ms))
	// One in-sync copy has to stay whole, and a write that is on its way could take that one out of the ISR.
	s.omitted = s.metaWrites.Load() > 0 || slices.Contains(disks, nil) || !s.spare(pair[0]) || !s.spare(pair[1])
	for p := range s.truth().Partitions() {
		s.omitted = s.omitted || len(p.ISR) < 3 && p.InISR(pair[0].id) && p.InISR(pair[1].id)
	}
	if s.omitted {
		return
	}
	for _, m := range s.machines {
		plan := s.powerCut()
		if s.r.IntN(2) == 0 {
			plan = nil
		}
		if s.crash(m, plan, 0); !slices.Contains(pair, m) {
			m.down.extend(3*time.Second + s.lasts)
		}
	}
	s.trace.printf("nodes %d and %d lose what they had flushed", pair[0].id, pair[1].id)
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, m := range pair {
		m.disk, m.restored = disks[i], true
	}
}

// snapshot copies a disk while the nodes are at rest. It leaves out the file by which a start would notice an old copy
// and stop.
func (s *scene) snapshot(m *machine) *vfs.Mem {
	s.pass(0)
	s.mu.Lock()
	defer s.mu.Unlock()
	to := m.disk.Snapshot()
	if err := errors.Join(vfs.IgnoreMissing(to.Remove("/data/"+store.IncarnationsFile)), to.SyncAll("/")); err != nil {
		s.failf("the disk of node %d cannot be copied: %v", m.id, err)
	}
	if m.blank {
		return nil
	}
	return to
}

// restore kills a node, or all, and replaces its disk; unless another disk is bad already or this one has a last copy.
func (s *scene) restore(m *machine, snapshot *vfs.Mem, all bool) {
	if s.omitted = snapshot == nil || !s.spare(m); s.omitted {
		return
	}
	for _, other := range s.machines {
		if all && other != m {
			s.crash(other, nil, upTo(s.r, s.lasts))
		}
	}
	s.crash(m, nil, 0)
	s.trace.printf("node %d gets an earlier state of its disk", m.id)
	s.mu.Lock()
	defer s.mu.Unlock()
	m.disk, m.restored = snapshot, true
}

// spare reports whether the cluster can do without what a machine's disk holds.
func (s *scene) spare(m *machine) bool {
	for p := range s.truth().Partitions() {
		if len(p.ISR) == 1 && p.InISR(m.id) {
			return false
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return !slices.ContainsFunc(s.machines, func(o *machine) bool { return o != m && (o.blank || o.restored) })
}

// mayLack reports whether a restored disk may lack committed records of a partition without breaking a rule; under
// world.mu.
func (m *machine) mayLack(key *cluster.Partition) bool {
	truth := m.w.views[len(m.w.views)-1]
	return m.restored && (m.proc.dead() || truth.Node(m.id).Incarnation != m.proc.incarnation || !truth.Proven(key, m.id))
}

// noteProven counts a restored disk as good again when all its in-sync copies are proven; under world.mu.
func (m *machine) noteProven(truth *cluster.View) {
	for key := range truth.Partitions() {
		if key.InISR(m.id) && m.mayLack(key) {
			return
		}
	}
	m.restored = false
}

// checkHistories requires that an ISR member is told to truncate only under a stored history of its leader (R16).
func (w *world) checkHistories(to int32, r *peer.Replication) {
	for _, d := range r.Diverged {
		state, rev, err := w.meta.Snapshot(w.ctx)
		if err != nil {
			return
		}
		v := cluster.NewView(state, rev)
		if key := v.Partition(d.TP); key != nil && v.Verifies() && key.LeaderEpoch == d.Epoch && key.InISR(to) &&
			key.History().Epoch != d.Epoch {
			w.failf("the leader of epoch %d has node %d truncate before its history is stored", d.Epoch, to)
		}
	}
}
