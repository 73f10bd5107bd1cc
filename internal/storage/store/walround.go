package store

import (
	"slices"
	"time"

	"sekali/internal/storage/plog"
	"sekali/internal/storage/wal"
)

// loneLog follows a log that has the rounds to itself. If it is busy it flushes its own file, and stays with that: each
// change to the ring and back wastes its zeros ahead. While other logs are written too it uses the ring, whose flush
// is shorter than that of a file that has grown, and so delays them less.
type loneLog struct {
	key  wal.Key // of the last round's first entry
	wait int     // rounds that it must still have to itself
	busy bool
}

// flushesItself notes the parts that a round offers to the ring, and reports whether they are to stay out of it.
func (l *loneLog) flushesItself(parts []*part) bool {
	switch key := parts[0].walKey(); {
	case len(parts) > 1 || (key != l.key && l.key != (wal.Key{})):
		*l = loneLog{key: key, wait: walAloneRounds}
	case l.wait > 0:
		l.wait--
	default:
		l.key = key
		l.busy = l.busy || parts[0].round.Offered() > walAloneMax
	}
	return l.busy
}

// divide moves the parts that go through the write-ahead log from the batch to shared, and returns the ring.
func (y *syncer) divide(load roundLoad) *wal.Ring {
	r := y.s.wal.ring.Load()
	if r == nil {
		y.s.wal.flushesWithout(len(y.batch))
		return nil
	}
	u := r.Usage()
	if !u.Open {
		return nil
	}

	if y.cost.flush.count == 0 { // a heavy load may never have a small round
		y.cost.flush.add(time.Duration(y.s.wal.createTook.Load()) / createFlushes)
	}

	most := min(y.cost.limit(len(y.batch), y.workers), max(u.Size/walEntryShare, plog.StagedBytesMax))

	own := y.batch[:0]
	for _, p := range y.batch {
		if n := p.round.Offered(); n == 0 || n > most || y.bypasses(n, load) {
			own = append(own, p)
		} else {
			y.shared = append(y.shared, p)
		}
	}

	if len(y.shared) > 0 && y.lone.flushesItself(y.shared) {
		own, y.shared = append(own, y.shared[0]), y.shared[:0]
	}
	y.batch = own
	return r
}

// flushShared makes the shared parts durable in the ring and ends them. Those that it does not take stay in shared.
func (y *syncer) flushShared(r *wal.Ring) {
	done := 0
	for done < len(y.shared) {
		n := y.logSome(r, y.shared[done:])
		if n == 0 {
			break
		}
		done += n
	}
	y.shared = slices.Delete(y.shared, 0, done)
}

// logSome writes the first n parts as one round of the ring and ends them. Only their bytes are read back, so memory
// does not grow with the load.
func (y *syncer) logSome(r *wal.Ring, parts []*part) (n int) {
	parts = parts[:max(r.Fitting(len(parts), func(i int) int64 { return parts[i].round.Offered() }), 1)]
	y.each(parts, func(p *part) { p.round.Stage() })

	for _, p := range parts {
		base, pos, data := p.round.Staged()
		if data == nil {
			break
		}
		y.s.wal.own(p)
		y.entries = append(y.entries, wal.Entry{Key: p.walKey(), Base: base, Pos: pos, End: p.round.End, Data: data})
	}
	if len(y.entries) == 0 {
		return 0
	}

	began := y.s.c.Clock.Mono()
	n = y.s.wal.append(r, y.entries)
	clear(y.entries)
	y.entries = y.entries[:0]
	took := y.s.c.Clock.Mono() - began

	bytes := int64(0)
	for _, p := range parts[:n] {
		bytes += p.round.Offered()
		due := p.round.WriteDue()
		p.round.Logged(took)
		y.end(p, nil)
		if due {
			y.s.wal.behind.add(p)
		}
	}
	if n > 0 && len(y.batch) == 0 { // no file was flushed beside it
		y.cost.logged(bytes, took)
	}
	return n
}
