package segment

import (
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
)

// A write call costs several times as much as copying a small batch. Where something else makes appends durable, an
// active segment may therefore keep its last ones in memory and write them together. They count as published: whatever
// reads, flushes or cuts the file writes them first. Only bytes whose blocks are reserved are kept so: a full
// disk must not reject a batch that was acknowledged.

const (
	blockLen         = 4 << 10
	bufferedBatchMax = 16 << 10 // a larger batch is written at once
	bufferedMax      = 64 << 10 // of one segment
)

// Buffers is the memory that active segments share for appends that are not written yet.
type Buffers struct {
	size   int
	factor int      // of bufferedBatchMax and bufferedMax
	bulk   *Buffers // for heavy loads; nil in that one itself

	mu   sync.Mutex
	made bool     // the first use allocates the memory
	free func()   // of the memory for heavy loads
	idle [][]byte // the last is used first, so that few pages are touched
}

// NewBuffers returns Buffers that hold at most size bytes, and eight times as many more for Segment.BufferBulk.
func NewBuffers(size int) *Buffers {
	size -= size % blockLen
	return &Buffers{size: size, factor: 1, bulk: &Buffers{size: size * bulkPoolFactor, factor: bulkFactor}}
}

// take appends n empty blocks to dst, or none if there are fewer.
func (p *Buffers) take(dst [][]byte, n int) (blocks [][]byte, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.made && p.size > 0 {
		for b := range slices.Chunk(p.allocate(), blockLen) {
			p.idle = append(p.idle, b[:0])
		}
		p.made = true
	}
	rest := len(p.idle) - n
	if rest < 0 {
		return dst, false
	}
	dst, p.idle = append(dst, p.idle[rest:]...), p.idle[:rest]
	return dst, true
}

func (p *Buffers) put(blocks [][]byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, b := range blocks {
		p.idle = append(p.idle, b[:0])
	}
}

// buffered is the end of a segment that its file lacks.
type buffered struct {
	from atomic.Int64 // its position, which is above 0; 0 if there is none. Stored under mu

	bulk   bool         // of the owner: the next blocks come from Buffers.bulk
	readTo atomic.Int64 // about the furthest that a reader has come

	mu     sync.Mutex
	blocks [][]byte // all but the last are full
	len    int
	pool   *Buffers // of the blocks
}

// Buffer says whether the next appends may stay in memory. Owner.
func (s *Segment) Buffer(on bool) { s.w.buffer, s.tail.bulk = on && s.o.Buffers != nil, false }

// mayBuffer reports whether an append of n bytes at the end may stay in memory. Owner.
func (s *Segment) mayBuffer(n int) bool {
	w := &s.w
	return w.buffer && w.firm && !w.torn && !w.exact && w.end > 0 && w.end+int64(n) <= w.reserved
}

// keepInMemory adds v to the buffered bytes, which it writes first if there is no room. Without kept, none are left.
// Owner.
func (s *Segment) keepInMemory(v []byte) (kept bool, err error) {
	s.tail.mu.Lock()
	defer s.tail.mu.Unlock()
	if s.tail.add(s.o.Buffers, s.w.end, v) {
		return true, nil
	}
	if err := s.writeTail(); err != nil {
		return false, err
	}
	return s.tail.add(s.o.Buffers, s.w.end, v), nil
}

// add copies v, which belongs at pos, if there is room for it; under mu.
func (t *buffered) add(pool *Buffers, pos int64, v []byte) (ok bool) {
	if t.len > 0 {
		pool = t.pool
	} else if t.bulk {
		pool = pool.bulk
	}
	size := t.len + len(v)
	if len(v) > pool.factor*bufferedBatchMax || size > pool.factor*bufferedMax {
		return false
	}
	if more := (size+blockLen-1)/blockLen - len(t.blocks); more > 0 {
		if t.blocks, ok = pool.take(t.blocks, more); !ok {
			return false
		}
	}
	if t.len == 0 {
		t.pool = pool
		t.from.Store(pos)
	}
	for i := t.len / blockLen; len(v) > 0; i++ {
		n := min(len(v), blockLen-len(t.blocks[i]))
		t.blocks[i], v = append(t.blocks[i], v[:n]...), v[n:]
	}
	t.len = size
	return true
}

// release gives the memory back; under mu, or after the last pin.
func (t *buffered) release() {
	if t.len > 0 {
		t.pool.put(t.blocks)
		t.blocks, t.len = t.blocks[:0], 0
		t.from.Store(0)
	}
}

// WriteBuffered writes what was published before the call and is still in memory. Owner, or while pinned. After an
// error the bytes stay in memory, and the call may be repeated.
func (s *Segment) WriteBuffered() error { return s.writeBelow(s.size.Load()) }

// writeBelow makes the file hold the published bytes below end.
func (s *Segment) writeBelow(end int64) error {
	if from := s.tail.from.Load(); from == 0 || from >= end {
		return nil
	}
	s.tail.mu.Lock()
	defer s.tail.mu.Unlock()
	return s.writeTail()
}

// writeTail writes the buffered bytes; under their lock. What a failed write leaves in the file is a part of them, so
// nothing has to be cut.
func (s *Segment) writeTail() error {
	t := &s.tail
	if t.len == 0 {
		return nil
	}
	n, err := s.handle.Load().f.WritevAt(t.blocks, t.from.Load())
	if err == nil && n != t.len {
		err = io.ErrShortWrite
	}
	if err != nil {
		return fmt.Errorf("segment: write %s at %d: %w", Name(s.id.Base, LogSuffix), t.from.Load(), err)
	}
	t.release()
	return nil
}

// openBelow is open for a caller that uses the file's bytes below end, a size that was published before the call.
func (s *Segment) openBelow(end int64, mapped bool) (*handle, error) {
	if err := s.writeBelow(end); err != nil {
		return nil, err
	}
	return s.open(mapped)
}
