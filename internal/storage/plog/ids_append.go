package plog

import (
	"errors"
	"slices"

	"sekali/batch"
	"sekali/internal/storage/idmap"
)

// rewritesMax is how often a batch is rewritten for a verdict that has changed by the time the id lock is held again.
const rewritesMax = 3

// errAgain: the locks were given back, and the batch has to be judged again.
var errAgain = errors.New("plog: judge again")

// idAppend is one Append to a log with a window.
type idAppend struct {
	l   *Log
	in  AppendIn
	out AppendOut
	ids *idmap.Batch

	inRuns runHits
	listed bool // the directory's feature was asked for

	lost    []int32  // the records that without lacks
	without AppendIn // the batch as it is to be stored
	tries   int
	damaged bool // an original cannot be read
	whole   bool // a duplicate by sequence number whose original lost no record
}

// appendWithIDs is Append for a log that had a window a moment ago; no lock is held.
func (l *Log) appendWithIDs(in AppendIn) (AppendOut, error) {
	a := idAppend{l: l, in: in, ids: in.IDs}
	defer func() {
		if a.ids != in.IDs {
			a.ids.Release()
		}
	}()

	for {
		d := l.ids.state.Load()
		if d == nil {
			return l.Append(in)
		}
		if a.ids == nil || a.ids.Header != d.header {
			ids, err := idmap.Stored(in.Batch, d.header)
			if err != nil {
				return l.nothing(), err
			}
			a.ids = ids
		}

		a.try(d)
		if !errors.Is(a.out.Err, errAgain) {
			return a.out, a.out.Err
		}
	}
}

// try judges the batch and writes it. The ids are looked up before Log.mu is taken, but the producer map has the first
// word: a retry is acknowledged whatever its ids say.
func (a *idAppend) try(d *dedup) {
	l, c := a.l, d.cfg.Load()
	a.out = l.nothing()
	a.inRuns.search(d, a.ids.IDs)
	now, touch := l.wall(), l.touch()

	a.inRuns.lock(d, a.ids.IDs)
	verdict := d.judge(a.in.Batch, a.ids, &a.inRuns, c, now)
	if errors.Is(verdict.err, errIDsUnlisted) && !a.listed {
		d.mu.Unlock()
		l.listIDFeature()
		a.listed, a.out.Err = true, errAgain
		return
	}

	a.out.Err = l.lockForWrite()
	if a.out.Err != nil {
		d.mu.Unlock()
		return
	}

	wrote := a.write(d, &verdict, touch)
	l.unlockWithIDs(d, func() {
		if wrote {
			enterIDs(d.table, a.in.Batch, verdict.fresh, a.out.Base, idmap.StampAt(now))
		}
		if wrote && len(verdict.fresh) > 0 {
			l.ids.accepted()
		}
		if wrote && verdict.shrinkTo > 0 {
			d.group.Forgotten.Add(int64(d.table.Shrink(verdict.shrinkTo, d.due(now))))
		}
	})

	switch {
	case wrote:
		l.announce(&a.in)
		if verdict.lose != nil {
			d.report(&a.out, a.ids.IDs, verdict.originals)
			d.group.countDrops(len(verdict.lose), a.out.Drops.Conflicts())
		}
	case errors.Is(a.out.Err, errAgain):
		a.prepare(&verdict)
	default:
		l.settle(&a.out)
		if a.out.Duplicate {
			a.retried(d)
		}
	}
}

// write stores the batch if the producer map and the verdict allow it; under the id lock and mu.
func (a *idAppend) write(d *dedup, verdict *idVerdict, touch int64) bool {
	l, out := a.l, &a.out
	next := l.end.Load()
	if l.ids.state.Load() != d {
		out.Err, verdict.lose = errAgain, nil
		return false
	}

	var p pending
	if !l.screen(&a.in, &p, out, next, touch) {
		a.whole = out.Duplicate && l.pids.Check(&p.b).Stamp.CRC != 0 // a batch that lost records is noted with CRC 0
		return false
	}

	// The batch is rewritten with no lock held, so the verdict may name other duplicates by now.
	stale := verdict.lose != nil && !slices.Equal(verdict.lose, a.lost)
	if stale && (a.damaged || a.tries >= rewritesMax) {
		*verdict = rejectIDs(IDPending, ErrIDPending)
	}

	in := &a.in
	switch {
	case verdict.err != nil:
		d.group.Rejected[verdict.why].Add(1)
		l.rejectedIDs(verdict.err)
		out.Err = verdict.err
		if verdict.why == IDInvalid || verdict.why == IDConflict {
			return false // for good: the producer goes on with its next batch
		}
		l.refused(&p, out)
		return false
	case len(verdict.lose) < int(in.Batch.Count()) && in.misplaced(next, out):
		return false
	case stale:
		out.Err = errAgain
		return false
	case verdict.lose != nil:
		in, p.v = &a.without, a.without.Batch
		p.b.CRC = 0
		if int64(len(p.v)) > l.cfg.SegmentBytes { // compressed again, it may have grown
			out.Err = ErrTooLarge
			return false
		}
		l.foreignEnd.Store(next + int64(p.v.LastOffsetDelta()) + 1)
	}

	l.place(in, out, next)
	out.Err = l.write(&p)
	if out.Err != nil {
		l.refused(&p, out)
	}
	return out.Err == nil
}

// prepare does the slow part of dropping duplicates, with no lock held. A duplicate of a damaged record is neither
// dropped nor stored, because the damage may yet be healed or given up.
func (a *idAppend) prepare(verdict *idVerdict) {
	if verdict.lose == nil {
		return
	}

	a.tries++
	forgot, err := verifyOriginals(verdict.originals)
	a.damaged = err != nil
	if !a.damaged && !forgot {
		a.rewrite(verdict.lose)
	}
}

// rewrite makes the batch without some records. The others keep their offsets, and the header its sequence numbers.
func (a *idAppend) rewrite(lose []int32) {
	a.lost, a.without = lose, a.in
	b, err := a.in.Batch.Rewrite(nil, func(r batch.Record) bool {
		if len(lose) == 0 || r.OffsetDelta != lose[0] {
			return true
		}
		lose = lose[1:]
		return false
	}, -1)
	if err != nil {
		a.out.Err = err
		return
	}

	v := batch.View(b)
	a.without.Batch = v
	if v.Count() > 0 {
		a.without.Checked = batch.Checked{MaxTime: v.MaxTime()} // Rewrite has set it; the log needs no more
	}
}

// retried gives a duplicate by sequence number the response that its original got. After the window an id may have
// been stored again; that copy is not named unless it is safe.
func (a *idAppend) retried(d *dedup) {
	if !a.whole && len(a.ids.IDs) > 0 {
		var originals []original
		a.inRuns.lock(d, a.ids.IDs)
		peers, err := d.witnesses(nil, &a.inRuns)
		if err == nil {
			originals, _ = d.lookUp(peers, a.in.Batch, a.ids.IDs, &a.inRuns, a.out.Last+1)
		}
		d.mu.Unlock()

		if err != nil {
			d.group.Rejected[IDUnavailable].Add(1)
			a.out = a.l.nothing()
			a.out.Err = err
			return
		}
		d.report(&a.out, a.ids.IDs, originals)
	}
	d.group.BySequence.Add(int64(a.in.Batch.Count()))
}

// enterIDs puts the ids of a batch that is stored at a base offset into a table.
func enterIDs(t *idmap.Table, v batch.View, ids []idmap.ID, base int64, when idmap.Stamp) {
	if pid, epoch := v.Producer(); pid >= 0 && v.Attrs().Transactional() {
		t.AddPending(ids, base, idmap.Producer{PID: pid, Epoch: epoch})
	} else {
		t.Add(ids, base, when)
	}
}
