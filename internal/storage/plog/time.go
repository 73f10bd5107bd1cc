package plog

import (
	"sekali/batch"
	"sekali/segment"
)

// OffsetForTime returns the first visible record, at or above the log start, whose timestamp is at or above ms, and
// that timestamp; -1 and -1 if there is none. The caller compares the offset with the limit of its isolation level.
// Batches that may hold it are read and, where compressed, decompressed.
func (l *Log) OffsetForTime(ms int64) (offset, time int64, err error) {
	return l.lookUp(func() (int64, int64, error) { return l.offsetForTime(ms) })
}

// lookUp runs a search by time, which takes one view, as a read.
func (l *Log) lookUp(search func() (offset, time int64, err error)) (offset, time int64, err error) {
	defer l.rep.enterRead().leaveRead()
	err = l.retryReplaced(func() error {
		offset, time, err = search()
		return err
	})
	if err != nil {
		return -1, -1, l.readFailed(err)
	}
	return offset, time, nil
}

func (l *Log) offsetForTime(ms int64) (offset, time int64, err error) {
	v, high, _, start := l.visible()
	for at := start; at < high.offset; {
		i := max(v.floor(at), 0)
		s, err := v.pin(i)
		if err != nil {
			return -1, -1, err
		}
		offset, time, err = l.findTime(s, ms, at)
		s.Unpin()

		switch {
		case err != nil, offset >= high.offset:
			return -1, -1, err
		case offset >= 0:
			return offset, time, nil
		}
		at = v.next(i, high.offset)
	}
	return -1, -1, l.Err()
}

// OffsetOfMaxTime returns the first visible record, at or above the log start, with the largest timestamp, and that
// timestamp; -1 and -1 if no record has one.
func (l *Log) OffsetOfMaxTime() (offset, time int64, err error) {
	return l.lookUp(l.offsetOfMaxTime)
}

func (l *Log) offsetOfMaxTime() (offset, time int64, err error) {
	v, high, top, start := l.visiblePeak()
	best, from := int64(-1), start
	for at := start; at < high; {
		i := max(v.floor(at), 0)
		s, err := v.pin(i)
		if err != nil {
			return -1, -1, err
		}
		ms := top.time
		if v.next(i, high+1) <= high { // all of it is visible, and compaction may have changed it since top was noted
			ms, _ = s.MaxTime()
		}
		if ms == unknownTime || s.ID().Base < start && ms > best {
			ms, err = l.maxTimeFrom(s, at, high)
		}
		if ms > best {
			best, from = ms, at
		}
		at = v.next(i, high)
		s.Unpin()
		if err != nil {
			return -1, -1, err
		}
	}
	if best < 0 {
		return -1, -1, l.Err()
	}

	s, err := v.pin(max(v.floor(from), 0))
	if err != nil {
		return -1, -1, err
	}
	defer s.Unpin()
	return l.findTime(s, best, from)
}

// visiblePeak is the view, the high watermark, the largest timestamp of its segment below it, and the log start, of one
// moment.
func (l *Log) visiblePeak() (v *view, high int64, top peak, start int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.view.Load(), l.lim.high.Load(), l.top, l.lim.start.Load()
}

// maxTimeFrom is the largest timestamp of the records in [start, high) of a pinned segment that begins below start, -1
// for none: the segment's own maximum may belong to a record that was deleted.
func (l *Log) maxTimeFrom(s *segment.Segment, start, high int64) (best int64, err error) {
	best = -1
	pos, err := s.Find(start)
	if err != nil {
		return best, err
	}
	w := l.walk(s, s.Size())
	defer w.close()
	for pos < w.end {
		if _, err := s.Verify(pos, pos+1); err != nil {
			return best, err
		}
		h, next, err := w.header(pos)
		if err != nil {
			return best, err
		}
		if h.BaseOffset() >= high {
			break
		}
		ms := h.MaxTime()
		switch {
		case h.Count() == 0: // compaction keeps the time of the batch it has emptied
			ms = -1
		case h.BaseOffset() < start:
			ms, err = l.maxTimeIn(s, pos, next, start)
		}
		if err != nil {
			return best, err
		}
		best = max(best, ms)
		pos = next
	}
	return best, nil
}

// maxTimeIn is the largest timestamp of the records at or above start in the batch [pos, next).
func (l *Log) maxTimeIn(s *segment.Segment, pos, next, start int64) (best int64, err error) {
	best = -1
	b := l.o.Shared.pool.Get(int(next - pos))
	defer l.o.Shared.pool.Put(b)
	if _, err := s.ReadAt(b, pos); err != nil {
		return best, err
	}
	err = batch.View(b).Times(func(offset, ms int64) bool {
		if offset >= start {
			best = max(best, ms)
		}
		return true
	})
	return best, err
}
