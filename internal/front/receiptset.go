package front

// ReceiptSet collects receipts of one Queue, in any order, for as long as they fit one request. Receipts of neighboring
// offsets and the same delivery count share a span, so thousands can fit.
type ReceiptSet struct {
	queue  Queue
	counts map[int64]int16 // by offset; a delivery count is never 0
	spans  int
}

// NewReceiptSet returns an empty set.
func NewReceiptSet(q Queue) *ReceiptSet { return &ReceiptSet{queue: q, counts: map[int64]int16{}} }

// Fits reports whether the set with r would still need only one request.
func (s *ReceiptSet) Fits(r Receipt) bool {
	switch {
	case r.Queue != s.queue: // the queue was reset, or the topic created again
		return false
	case s.counts[r.Offset] != 0: // the worker has lost a lock, and got the record again
		return false
	default:
		return s.spans < spansMax || s.neighbors(r) > 0
	}
}

// Add needs a receipt that fits.
func (s *ReceiptSet) Add(r Receipt) {
	s.spans += 1 - s.neighbors(r)
	s.counts[r.Offset] = r.Count
}

// neighbors is the number of spans that r would join.
func (s *ReceiptSet) neighbors(r Receipt) (n int) {
	if s.counts[r.Offset-1] == r.Count {
		n++
	}
	if s.counts[r.Offset+1] == r.Count {
		n++
	}
	return n
}
