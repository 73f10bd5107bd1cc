package store

import "sekali/internal/wal"

// loneLog follows a log that has the rounds to itself. If it is busy it flushes its own file, and stays with that: each
// change to the ring and back wastes its zeros ahead. While other logs are written too it uses the ring, whose flush
// is shorter than that of a file that has grown, and so delays them less.
type loneLog struct {
	key  wal.Key // of the last round's first entry
	wait int     // rounds that it must still have to itself
	busy bool
}

// flushesItself notes the entries of a round, and reports whether they are to stay out of the ring.
func (l *loneLog) flushesItself(entries []wal.Entry) bool {
	switch first := &entries[0]; {
	case len(entries) > 1 || first.Key != l.key && l.key != (wal.Key{}):
		*l = loneLog{key: first.Key, wait: walAloneRounds}
	case l.wait > 0:
		l.wait--
	default:
		l.key, l.busy = first.Key, l.busy || len(first.Data) > walAloneMax
	}
	return l.busy
}

// divide moves the parts that go through the write-ahead log from the batch to shared, and returns the ring.
func (y *syncer) divide() *wal.Ring {
	r := y.s.wal.ring.Load()
	if r == nil || !r.Usage().Open {
		return nil
	}
	own := y.batch[:0]
	for _, p := range y.batch {
		base, pos, data := p.round.Staged()
		if data == nil {
			own = append(own, p)
			continue
		}
		y.shared = append(y.shared, p)
		y.entries = append(y.entries, wal.Entry{Key: p.walKey(), Base: base, Pos: pos, End: p.round.End, Data: data})
	}
	if len(y.shared) > 0 && y.lone.flushesItself(y.entries) {
		own, y.shared, y.entries = append(own, y.shared[0]), y.shared[:0], y.entries[:0]
	}
	y.batch = own
	return r
}

// flushShared makes the shared parts durable in the ring and ends them. Those that it does not take stay in shared.
func (y *syncer) flushShared(r *wal.Ring) {
	for _, p := range y.shared {
		y.s.wal.own(p)
	}
	done := 0
	for done < len(y.shared) {
		began := y.s.c.Clock.Mono()
		n := y.s.wal.append(r, y.entries[done:])
		if n == 0 {
			break
		}
		took := y.s.c.Clock.Mono() - began
		for _, p := range y.shared[done : done+n] {
			p.round.Logged(took)
			y.end(p, nil)
		}
		done += n
	}
	clear(y.entries)
	rest := copy(y.shared, y.shared[done:])
	clear(y.shared[rest:])
	y.shared, y.entries = y.shared[:rest], y.entries[:0]
}
