package plog

import "sekali/batch"

// Offered is the number of bytes that a write-ahead log may take in the place of Datasync; 0: the round needs Datasync.
func (r *Round) Offered() int64 {
	if !r.offered {
		return 0
	}
	return r.size - r.from
}

// Stage reads the offered bytes for Staged, from the segment's memory or its file, so that a caller can do that for
// many rounds at once. The system may have dropped pages whose write-back failed, and only a flush reports that (I15),
// so batches that came from the file are verified. If that fails, the round offers nothing more.
func (r *Round) Stage() {
	n := int(r.Offered())
	if n == 0 || r.staged != nil {
		return
	}

	s := newStage(n)
	s.b = s.b[:n]
	err := r.seg.Peek(s.b, r.from)
	fromFile := r.seg.Buffered() > r.from // asked afterwards, since memory may be freed at any time
	if err != nil || (fromFile && !holdsOffsets(s.b, r.first, r.End)) {
		s.free()
		r.offered = false
		return
	}
	r.staged = s
}

// holdsOffsets reports whether b consists of undamaged batches with exactly the offsets [next, end).
func holdsOffsets(b []byte, next, end int64) bool {
	for len(b) > 0 {
		v, rest, err := batch.Next(b)
		if err == nil {
			_, err = v.Validate(batch.Limits{Stored: true})
		}
		if err != nil || v.BaseOffset() != next {
			return false
		}
		b, next = rest, v.LastOffset()+1
	}
	return next == end
}
