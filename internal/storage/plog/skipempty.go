package plog

import (
	"sekali/batch"
	"sekali/pidmap"
)

// offsetRange is the offsets [from, to).
type offsetRange struct{ from, to int64 }

// mayBeEmpty reports whether a batch at or above offset may lack records. Compaction marks what it has changed; a
// repair does not, but it runs only while the log is closed. Call it with the segment pinned: compaction sets its mark
// before it publishes a segment.
func (l *Log) mayBeEmpty(offset int64) bool {
	return offset < l.holes.Load() || offset < l.foreignEnd.Load()
}

// collectRecords is collect for ReadIn.SkipEmpty. It remembers the run of empty batches nearest to the end of the log,
// where idle consumers wait, so that their polls do not walk it again.
func (l *Log) collectRecords(v *view, in *ReadIn, limit spot, out *Fetch) (upto int64, err error) {
	known := &v.emptyRun
	switch {
	case in.skipsAborted():
		known = &v.abortedRun
	case in.SkipMarkers:
		known = &v.markerRun
	case in.SkipSeals:
		known = &v.sealedRun
	}
	run, from := known.Load(), in.From
	if run != nil && run.from <= from && from < run.to {
		from = run.to
	}

	if from < limit.offset {
		if upto, err = l.collect(v, in, from, limit, out); err != nil {
			return 0, err
		}
	}

	if out.skipped > from && (run == nil || out.skipped >= run.to) {
		known.CompareAndSwap(run, &offsetRange{in.From, out.skipped})
	}
	out.Aborted = out.Aborted[:0] // their batches and markers were left out
	out.OnlyEmpty = out.Size == 0 && !out.More
	return upto, nil
}

// takeRecords adds the batches of a stretch that have a record at or above in.From, at most left bytes of them (n).
// upto is an exclusive end of what was added. The chain runs over the batches that are left out too.
func (l *Log) takeRecords(at *stretch, left int64, in *ReadIn, out *Fetch) (n, upto int64, err error) {
	w := l.walk(at.s, at.to)
	defer w.close()
	hider := NewHider(in, out.Aborted)
	kept := stretch{span: span{at.s, at.pos, at.pos}} // adjacent batches, not yet added
	flush := func() error {
		if kept.pos == kept.to {
			return nil
		}
		n += kept.to - kept.pos
		return l.add(&kept, in, out)
	}

	for upto = at.follows; kept.to < at.to && !out.More; {
		nothing := out.Size == 0 && kept.pos == kept.to
		h, next, holds, err := l.holdsRecord(&w, kept.to, in.From)
		switch {
		case damaged(err) && !nothing:
			out.More = true // the next read reports it
		case err != nil:
			return n, 0, err
		case !at.step(h):
			return n, 0, errChain
		case !holds, in.SkipSeals && headsSeal(h), in.SkipMarkers && hider.Hides(h):
			if nothing {
				out.skipped = h.LastOffset() + 1
			}
			if err := flush(); err != nil {
				return n, 0, err
			}
			kept.pos, kept.to = next, next
		case n+next-kept.pos > left && (!nothing || !in.AtLeast1):
			out.More, upto = true, h.BaseOffset()
		default:
			kept.to = next
		}
	}

	if !out.More && !at.endsAt(at.follows) {
		return n, 0, errChain
	}
	err = flush()
	return n, upto, err
}

// holdsRecord verifies the batch at pos and reports whether it has a record at or above offset from, which is at most
// its last offset. h and next are those of walker.header.
func (l *Log) holdsRecord(w *walker, pos, from int64) (h batch.View, next int64, holds bool, err error) {
	if _, err = w.s.Verify(pos, pos+1); err != nil {
		return nil, 0, false, err
	}
	if h, next, err = w.header(pos); err != nil {
		return nil, 0, false, err
	}
	if count := int64(h.Count()); count == 0 || count > from-h.BaseOffset() {
		return h, next, count > 0, nil
	}

	// So few records are left that all of them may be below from.
	b := w.pool.Get(int(next - pos))
	defer w.pool.Put(b)
	if _, err = w.s.ReadAt(b, pos); err != nil {
		return nil, 0, false, err
	}
	unreadable := batch.View(b).Times(func(offset, _ int64) bool {
		holds = offset >= from
		return !holds
	})
	return h, next, holds || unreadable != nil, nil // what cannot be read here is served as it is stored
}

// headsSeal is IsSeal by the header alone. No transaction has the producer id of a seal.
func headsSeal(h batch.View) bool {
	pid, _ := h.Producer()
	return pid == pidmap.SealPID && h.Attrs().Control()
}
