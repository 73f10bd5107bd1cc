package plog

import (
	"errors"
	"slices"

	"sekali/segment"
)

// ErrNotDamaged means that a stretch is not in Log.Damage: it was restored, cut or deleted meanwhile.
var ErrNotDamaged = errors.New("plog: the damaged stretch is gone")

// Damage lists the stretches that were found damaged, in order. It does no I/O.
func (l *Log) Damage() (all []*segment.DamageError) {
	for _, s := range l.view.Load().segs {
		all = append(all, s.Damage()...)
	}
	return all
}

// Restore runs write, which may put the original bytes of a damaged stretch back into its file, while nothing cuts,
// replaces or removes that file. Appends and reads go on; no reader is given a byte of the stretch. Without write the
// stretch is verified again, and what is whole by now is served. Errors: ErrNotDamaged, those of write and of Log.Err.
func (l *Log) Restore(e *segment.DamageError, write func() error) error {
	l.chore.Lock()
	defer l.chore.Unlock()
	if err := l.Err(); err != nil {
		return err
	}

	segs := l.view.Load().segs
	i := slices.IndexFunc(segs, func(s *segment.Segment) bool { return slices.Contains(s.Damage(), e) })
	switch {
	case i < 0:
		return ErrNotDamaged
	case write != nil:
		return segs[i].Patch(write)
	}

	pinned(segs[i])
	defer segs[i].Unpin()
	err := segs[i].Reverify(e)
	if err == nil && !l.Damaged() && mistimed(l, segs[i], e) { // with other damage left it might not open again
		l.Fail("index", errMistimed)
	}
	return err
}

var errMistimed = errors.New("plog: the time index has the timestamp of a damaged batch; reopening the log rebuilds it")

// mistimed reports whether a segment's largest timestamp contradicts a stretch that is whole again. Open takes the
// timestamps behind the last index entry from headers that it has not verified.
func mistimed(l *Log, s *segment.Segment, e *segment.DamageError) bool {
	ms, holder := s.MaxTime()
	w := l.walk(s, s.Size())
	defer w.close()

	for pos := e.Pos; pos < e.To; {
		h, next, err := w.header(pos)
		if err != nil {
			return false
		}
		later := h.Count() > 0 && h.MaxTime() > ms
		holderDiffers := h.LastOffset() == holder && h.MaxTime() != ms
		if later || holderDiffers {
			return true
		}
		pos = next
	}
	return false
}

// Fail takes the log offline for a fault in its files that the caller has met.
func (l *Log) Fail(op string, err error) { _ = l.fail(op, err) }
