package plog

import "slices"

const (
	// intactStepBytes is about how much of a log one call of IntactUntil walks.
	intactStepBytes = 16 << 20
	intactRunsMax   = 1024
)

// IntactUntil returns an offset such that no repair has discarded records between from and it. Its work is bounded, so
// the caller asks again from there. It returns from itself at a discarded or unreadable batch, and at the high
// watermark. What it has walked is remembered: a repair runs only while the log is closed.
func (l *Log) IntactUntil(from int64) int64 {
	defer l.rep.enterRead().leaveRead()
	high, _, start := l.lim.get()
	from = max(from, start)

	var runs []offsetRange // disjoint
	known := l.intact.Load()
	if known != nil {
		runs = *known
	}
	run := offsetRange{from, from}
	if i := slices.IndexFunc(runs, func(r offsetRange) bool { return r.from <= from && from <= r.to }); i >= 0 {
		run = runs[i]
	}

	if run.to < high.offset && l.mayBeEmpty(run.to) {
		run.to = l.walkIntact(run.to, high.offset)
	}
	if !l.mayBeEmpty(run.to) {
		run.to = max(run.to, high.offset)
	}

	// Merge the run with those that it touches, and drop those below the log start. If another call has stored its
	// result meanwhile, this one is merely not remembered.
	runs = slices.DeleteFunc(slices.Clone(runs), func(r offsetRange) bool {
		touches := r.from <= run.to && run.from <= r.to
		if touches {
			run = offsetRange{min(run.from, r.from), max(run.to, r.to)}
		}
		return touches || r.to <= start
	})
	if run.from < run.to && len(runs) < intactRunsMax {
		l.intact.CompareAndSwap(known, new(append(runs, run)))
	}
	return run.to
}

// walkIntact is one step of IntactUntil, within one segment. An error only ends it: a read of that offset reports it.
func (l *Log) walkIntact(at, high int64) int64 {
	v, i, s := l.pin(at)
	if s == nil {
		return at
	}
	defer s.Unpin()

	w := l.walk(s, s.Size())
	defer w.close()
	pos, err := s.Find(at)
	if err != nil {
		return at
	}

	for stop := pos + intactStepBytes; pos < w.end; {
		if _, err := s.Verify(pos, pos+1); err != nil || pos >= stop || at >= high {
			return at
		}
		h, next, err := w.header(pos)
		if err != nil || h.GivenUp() {
			return at
		}
		at, pos = min(h.LastOffset()+1, high), next
	}
	return min(v.next(i, high), high)
}
