package segment

import (
	"fmt"
	"runtime"

	"sekali/internal/check"
	"sekali/internal/vfs"
)

// The page cache keeps a file in pieces no larger than the writes that made them, and each piece costs the processor
// and the device. Under a heavy load a segment therefore buffers more, in memory that exists only during that load.

const (
	bulkFactor     = 4 // of the limits for one batch and for one segment
	bulkPoolFactor = 8 // of the memory for all segments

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
		s.w.buffer, s.tail.bulk = true, true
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
	t.mu.Lock()
	defer t.mu.Unlock()
	before := t.from.Load() - pos
	if t.len == 0 || before >= int64(len(p)) {
		return p
	}
	filed = p[:max(before, 0)]
	for rest, at := p[len(filed):], int(max(-before, 0)); len(rest) > 0; {
		n := copy(rest, t.blocks[at/blockLen][at%blockLen:])
		check.That(n > 0, "segment: published bytes are neither written nor buffered")
		rest, at = rest[n:], at+n
	}
	return filed
}
