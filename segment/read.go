package segment

import (
	"fmt"
	"io"

	"sekali/index"
	"sekali/internal/base/chunks"
	"sekali/internal/check"
)

// Bytes returns the published bytes [from, to) as a slice of the mapping, valid until Unpin. Only while pinned. The
// first call on a sealed segment opens and maps it, which can fail. Reading the slice in Go code is for hot pages;
// a system call may be handed any. Buffered bytes are written first, which Lend and ReadAt avoid.
func (s *Segment) Bytes(from, to int64) ([]byte, error) {
	check.That(0 <= from && from <= to && to <= s.size.Load(), "I2: bytes beyond the published size")
	if from == to {
		return nil, nil
	}
	s.noteRead(from)
	h, err := s.openBelow(to, true)
	if err != nil {
		return nil, err
	}
	return h.m.Bytes()[from:to:to], nil
}

// Lend adds to a loan those of the published bytes [from, to) that are in memory. It returns where they begin, or to.
// The file has the bytes before. Only while pinned; the loan needs no pin.
func (s *Segment) Lend(l *chunks.Loan, from, to int64) (split int64) {
	check.That(0 <= from && from <= to && to <= s.size.Load(), "I2: bytes beyond the published size")
	s.noteRead(from)
	return s.tail.span.Lend(l, from, to)
}

// hotFrom is the position from which on the pages of an active segment were written to the cache a moment ago.
func (s *Segment) hotFrom() int64 { return max(s.size.Load()-hotTail, s.tail.bypassed.Load()) }

// Approach prepares Go code to read the slice [from, to) that Bytes has returned. It waits in a system call for pages
// that are not in memory, since a page fault would stop a processor of the scheduler for as long. It fills the capacity
// of borders with rising positions in that slice at which batches begin: 0, and others that only the index vouches for.
// Only while pinned.
func (s *Segment) Approach(from, to int64, borders []int64) []int64 {
	if h := s.handle.Load(); h != nil && h.m != nil && (s.sealed.Load() || from < s.hotFrom()) {
		h.m.Load(from, to-from)
	}
	borders = append(borders, 0)
	if to-from <= windowLen {
		return borders
	}
	x, err := s.finder()
	if err != nil {
		return borders
	}
	first := x.SearchPos(from)
	entries := x.SearchPos(to-1) - first
	lanes := min(cap(borders), entries+1)
	for i := 1; i < lanes; i++ {
		_, pos := x.Ref(first + i*(entries+1)/lanes)
		borders = append(borders, pos-from)
	}
	return borders
}

// ReadAt fills p from pos, from memory or with pread, bounded by the published size: io.EOF when it meets it. Only
// while pinned. For TLS, scrubbing and checksums.
func (s *Segment) ReadAt(p []byte, pos int64) (int, error) {
	s.noteRead(pos)
	n, err := (*published)(s).ReadAt(p, pos)
	if err != nil {
		return n, fmt.Errorf("segment: read %s at %d: %w", Name(s.id.Base, LogSuffix), pos, err)
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// Peek fills p with published bytes from pos on. Unlike ReadAt, it does not count as a reader for whom the segment
// keeps its end in memory. Only while pinned.
func (s *Segment) Peek(p []byte, pos int64) error {
	check.That(pos >= 0 && pos+int64(len(p)) <= s.size.Load(), "I2: bytes beyond the published size")
	if _, err := (*published)(s).ReadAt(p, pos); err != nil {
		return fmt.Errorf("segment: read %s at %d: %w", Name(s.id.Base, LogSuffix), pos, err)
	}
	return nil
}

// published reads a pinned segment wherever its bytes are.
type published Segment

// ReadAt stops at the published size without an error. io.EOF means that the file is shorter than it should be.
func (r *published) ReadAt(p []byte, pos int64) (int, error) {
	s := (*Segment)(r)
	size := s.size.Load()
	if pos >= size {
		return 0, nil
	}

	p = p[:min(int64(len(p)), size-pos)]
	filed := s.tail.span.Copy(p, pos)
	if len(filed) == 0 {
		return len(p), nil
	}

	h, err := s.open(false)
	if err != nil {
		return 0, err
	}
	if n, err := h.f.ReadAt(filed, pos); n < len(filed) {
		return n, err
	}
	return len(p), nil
}

// Aborted appends to dst the aborted transactions whose marker lies in this segment and that touch the offsets
// [from, to). done: no later segment holds one that does. Only while pinned. An error must fail the read: without the
// whole list aborted records would look committed (I11).
func (s *Segment) Aborted(dst []index.AbortedTxn, from, to int64) (out []index.AbortedTxn, done bool, err error) {
	if !s.hasAborted.Load() {
		return dst, false, nil
	}
	if a := s.aborted.Load(); a != nil {
		out, done = a.Overlap(dst, from, to)
		return out, done, nil
	}
	x, err := s.sealedIndex()
	if err != nil {
		return dst, false, err
	}
	out, done = x.Overlap(dst, from, to)
	return out, done, nil
}

// StartWrite begins to write the pages of [from, to) back and does not wait; it promises nothing. Any goroutine.
// A large write of buffered bytes is left to Sync, since it may wait for the device.
func (s *Segment) StartWrite(from, to int64) error {
	if from >= to || !s.TryPin() { // nothing, or gone
		return nil
	}
	defer s.Unpin()

	if !s.large(s.tail.unwritten()) {
		if err := s.writeBelow(to, false); err != nil {
			return err
		}
	}
	h, err := s.open(false)
	if err != nil {
		return err
	}
	return h.f.StartWriteback(from, to-from)
}

// Sync makes durable what was published before the call. Any goroutine; may overlap appends. An error is final (I15):
// every later call returns it without asking the file system again.
func (s *Segment) Sync() error {
	if !s.TryPin() {
		return nil // retired and gone
	}
	defer s.Unpin()
	s.smu.Lock() // of two flushes at once only one is told of an error
	defer s.smu.Unlock()
	if s.failed != nil {
		return s.failed
	}
	size := s.size.Load()
	if s.synced.Load() >= size {
		return nil
	}
	if err := s.writeBelow(size, true); err != nil {
		return err
	}
	h, err := s.open(false)
	if err != nil {
		return err
	}
	if err := h.f.Datasync(); err != nil {
		s.failed = fmt.Errorf("segment: sync %s: %w", Name(s.id.Base, LogSuffix), err)
		return s.failed
	}
	s.settle(size)
	return nil
}

// settle notes that size bytes are durable. A sealed segment whose bytes all are needs its descriptor no more: the LRU
// may close it. Before that it must not, for an error of write-back is told to descriptors that are open.
func (s *Segment) settle(size int64) {
	for {
		old := s.synced.Load()
		if old >= size || s.synced.CompareAndSwap(old, size) {
			break
		}
	}
	if s.sealed.Load() && s.synced.Load() == s.size.Load() {
		s.used.Store(true)
		s.o.Handles.keep(s)
	}
}
