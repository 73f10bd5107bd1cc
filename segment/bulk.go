package segment

import (
	"fmt"
	"runtime"

	"sekali/internal/check"
	"sekali/internal/recycle"
	"sekali/internal/vfs"
)

// The page cache keeps a file in pieces no larger than the writes that made them, and each piece costs the processor
// and the device. Under a heavy load a segment therefore buffers more, in memory that exists only during that load.

const (
	bulkFactor     = 4  // of the limits for one batch and for one segment
	directFactor   = 64 // the same for BufferDirect
	bulkPoolFactor = 8  // of the memory for all segments

	// A segment counts as followed while its last read ended within followedBytes of its end, and followedShare of its
	// size limit.
	followedBytes = 1 << 20
	followedShare = 16
)

// allocate returns the memory of a pool; under mu. Without memory each append is written at once.
func (p *Buffers) allocate() []byte {
	if p.bulk != nil {
		all, _ := vfs.OffHeap(p, p.size)
		return all
	}
	all, free := vfs.Contiguous(p.size)
	cleanup := runtime.AddCleanup(p, func(free func()) { free() }, free)
	p.free = func() { cleanup.Stop(); free() }
	return all
}

// Trim frees the memory for heavy loads if no segment uses it.
func (p *Buffers) Trim() {
	b := p.bulk
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.made && len(b.idle)*blockLen == b.size {
		b.free()
		b.made, b.idle, b.free = false, nil, nil
	}
}

// BufferBulk is Buffer(true) with the limits for a heavy load. It changes nothing while a reader follows the segment,
// since that reader would have to do the writes. Owner.
func (s *Segment) BufferBulk() {
	read := s.tail.readTo.Load()
	if s.o.Buffers != nil && (read == 0 || s.w.end-read > min(followedBytes, s.w.limit/followedShare)) {
		s.w.buffer, s.tail.factor = true, bulkFactor
	}
}

// BufferDirect lets the next appends to a recycled file wait in memory for a Sync that is about to come, and that
// writes them past the page cache. It changes nothing once the segment has had a reader, who would have to get them
// from the disk. Owner.
func (s *Segment) BufferDirect() {
	if _, recycled := s.w.f.(*recycle.File); recycled && s.o.Buffers != nil && s.tail.readTo.Load() == 0 {
		s.w.buffer, s.tail.factor = true, directFactor
	}
}

// noteRead records that a reader has come up to end.
func (t *buffered) noteRead(end int64) {
	if end > t.readTo.Load() {
		t.readTo.Store(end)
	}
}

// Peek fills p with published bytes from pos on. Unlike ReadAt, it leaves buffered appends in memory. Only while
// pinned.
func (s *Segment) Peek(p []byte, pos int64) error {
	check.That(pos >= 0 && pos+int64(len(p)) <= s.size.Load(), "I2: bytes beyond the published size")
	if p = s.tail.copyTo(p, pos); len(p) == 0 {
		return nil
	}
	h, err := s.open(false)
	if err != nil {
		return err
	}
	if n, err := h.f.ReadAt(p, pos); n < len(p) {
		return fmt.Errorf("segment: read %s at %d: %w", Name(s.id.Base, LogSuffix), pos, err)
	}
	return nil
}

// copyTo fills the buffered part of p, which stands for the bytes from pos on, and returns the part that the file has.
func (t *buffered) copyTo(p []byte, pos int64) (filed []byte) {
	t.writing.Lock()
	defer t.writing.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.out.copyTo(t.next.copyTo(p, pos), pos)
}

// copyTo fills the part of p from the run's beginning on, and returns the part before.
func (r *run) copyTo(p []byte, pos int64) (earlier []byte) {
	before := r.from - pos
	if r.len == 0 || before >= int64(len(p)) {
		return p
	}
	earlier = p[:max(before, 0)]
	for rest, at := p[len(earlier):], int(max(-before, 0)); len(rest) > 0; {
		n := copy(rest, r.blocks[at/blockLen][at%blockLen:])
		check.That(n > 0, "segment: published bytes are neither written nor buffered")
		rest, at = rest[n:], at+n
	}
	return earlier
}
