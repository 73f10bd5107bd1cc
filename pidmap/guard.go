package pidmap

import "sync/atomic"

// guard is the pending verification of one PID: the coordinator is being asked whether its transaction includes this
// partition. There is one per PID, however many batches wait for it.
type guard struct {
	id     uint64
	lowest int32 // lowest first sequence of epoch that waits; -1 for a coordinator's write
	touch  int32
	epoch  int16
}

// guardSet holds the guards of a Map by PID. A guard mostly lives for one request, so there is seldom a second one, and
// the first needs no map.
type guardSet struct {
	n     int
	pid   int64
	first guard // id 0: none
	more  map[int64]guard
}

func (s *guardSet) get(pid int64) (g guard, ok bool) {
	if s.first.id != 0 && s.pid == pid {
		return s.first, true
	}
	if s.anyMore() {
		g, ok = s.more[pid]
	}
	return g, ok
}

// anyMore spares a look at the map.
func (s *guardSet) anyMore() bool { return s.n > 1 || s.n == 1 && s.first.id == 0 }

// put replaces the guard of a PID. Beyond guardsMax another one is forgotten, which costs its owner another question.
func (s *guardSet) put(pid int64, g guard) {
	s.remove(pid)
	if s.n >= guardsMax {
		for other := range s.more {
			s.remove(other)
			break
		}
	}
	s.n++
	switch {
	case s.first.id == 0:
		s.pid, s.first = pid, g
	case s.more == nil:
		s.more = map[int64]guard{pid: g}
	default:
		s.more[pid] = g
	}
}

func (s *guardSet) remove(pid int64) {
	if s.first.id != 0 && s.pid == pid {
		s.first = guard{}
		s.n--
	} else if _, ok := s.get(pid); ok {
		delete(s.more, pid)
		s.n--
	}
}

// mapsMade numbers the Maps of the process. A guard carries the number of its Map, so that one given out before a
// partition was reopened is never valid afterwards.
var mapsMade atomic.Uint64

// newGuards is the number below the first guard of a Map; 40 bits are the Map's to count in.
func newGuards() uint64 { return mapsMade.Add(1) << 40 }

// verified reports whether the batch holds the guard of its PID; if not, it returns the guard it may come back with.
func (m *Map) verified(b *Batch) (uint64, bool) {
	g, ok := m.guards.get(b.PID)
	if ok && b.Guard == g.id {
		return g.id, true
	}
	switch {
	case !ok:
		m.made++
		g = guard{id: m.made, lowest: b.FirstSeq, epoch: b.Epoch}
	case b.Epoch > g.epoch:
		g.epoch, g.lowest = b.Epoch, b.FirstSeq
	case b.Epoch == g.epoch && (g.lowest == noSequence || m.seq.after(b.FirstSeq, g.lowest)):
		g.lowest = b.FirstSeq
	}
	g.touch = max(m.now, tenths(b.Touch))
	m.guards.put(b.PID, g)
	return g.id, false
}

// Guard returns the guard of a PID, as Decision.Guard does. If two calls return the same, no marker and no
// transactional batch of the PID was written between them.
func (m *Map) Guard(pid int64) uint64 {
	id, _ := m.verified(&Batch{PID: pid, Epoch: -1, FirstSeq: noSequence})
	return id
}

// Void makes the guard of a PID void, as a marker does: for one that need not be written a second time. A batch
// verified before it must not open a transaction behind it.
func (m *Map) Void(pid int64) { m.guards.remove(pid) }

// Doubt says that the coordinator may not know of the transaction that a producer has open here: its next batch, also
// one that is stored, needs a guard. Without an open transaction nothing changes.
func (m *Map) Doubt(pid int64) {
	if _, e := m.lookup(pid, hash(pid)); e != nil && e.txn != 0 {
		if m.doubts == nil {
			m.doubts = map[int64]struct{}{}
		}
		m.doubts[pid] = struct{}{}
		m.guards.remove(pid)
	}
}

func (m *Map) doubted(pid int64) bool {
	_, yes := m.doubts[pid]
	return yes
}

// VoidAll makes all guards void.
func (m *Map) VoidAll() { m.guards = guardSet{} }

// overtakes reports whether a batch of lower sequence of the same PID and epoch still waits for its verification. The
// higher one must not become the first of an unknown producer before it.
func (m *Map) overtakes(b *Batch) bool {
	g, ok := m.guards.get(b.PID)
	return ok && b.FirstSeq != noSequence && g.epoch == b.Epoch && g.lowest != noSequence &&
		m.seq.after(g.lowest, b.FirstSeq)
}

// expireGuards forgets verifications that were begun as long ago as producers are kept.
func (m *Map) expireGuards() {
	expire := func(pid int64, g guard) {
		if g.id != 0 && int64(m.now)-int64(g.touch) >= int64(m.expire) {
			m.guards.remove(pid)
		}
	}
	expire(m.guards.pid, m.guards.first)
	for pid, g := range m.guards.more {
		expire(pid, g)
	}
}
