package plog

import "sekali/batch"

// BatchIdentity tells batches at one offset apart without relying on their leader epochs, which no checksum covers.
type BatchIdentity struct {
	First, Next int64
	CRC         uint32
}

// IdentifyBatch returns the identity of the batch of a replica that holds an offset. It reads only the header, unless
// verify is set. ok is false if the batch is deleted, may be compacted, cannot be read or fails the verification.
func IdentifyBatch(l *Log, offset int64, verify bool) (id BatchIdentity, ok bool) {
	defer l.rep.enterRead().leaveRead()
	if offset < l.DenseFrom() || offset >= l.end.Load() {
		return id, false
	}

	_, _, s := l.pin(offset)
	if s == nil {
		return id, false
	}
	defer s.Unpin()

	pos, err := s.Find(offset)
	if err != nil {
		return id, false
	}

	w := l.walk(s, s.Size())
	defer w.close()
	h, next, err := w.header(pos)
	if err == nil && verify { // Segment.Verify trusts what it has written or verified before
		h = make(batch.View, next-pos)
		if _, err = s.ReadAt(h, pos); err == nil {
			_, err = h.Validate(batch.Limits{})
		}
	}
	if err != nil {
		return id, false
	}

	id = BatchIdentity{First: h.BaseOffset(), Next: h.LastOffset() + 1, CRC: h.CRC()}
	return id, id.First <= offset && offset < id.Next && offset >= l.DenseFrom()
}
