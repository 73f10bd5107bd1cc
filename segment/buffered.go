package segment

import (
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"sekali/internal/recycle"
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
	size int
	bulk *Buffers // for heavy loads; nil in that one itself

	mu   sync.Mutex
	made bool     // the first use allocates the memory
	free func()   // of the memory for heavy loads
	idle [][]byte // the last is used first, so that few pages are touched
}

// NewBuffers returns Buffers that hold at most size bytes, and eight times as many more for heavy loads.
func NewBuffers(size int) *Buffers {
	size -= size % blockLen
	return &Buffers{size: size, bulk: &Buffers{size: size * bulkPoolFactor}}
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

	factor int          // of the owner: of the limits for the next appends. Above 1 they take blocks of Buffers.bulk
	readTo atomic.Int64 // about the furthest that a reader has come
	direct atomic.Bool  // the last append was buffered for a direct write

	writing sync.Mutex // held over a write, during which appends go on; before mu
	out     run        // that is being written, or whose write has failed

	mu   sync.Mutex
	next run // follows out
}

// run is consecutive buffered bytes.
type run struct {
	from   int64
	blocks [][]byte // all but the last are full
	len    int
	pool   *Buffers // of the blocks
}

// Buffer says whether the next appends may stay in memory. Owner.
func (s *Segment) Buffer(on bool) { s.w.buffer, s.tail.factor = on && s.o.Buffers != nil, 1 }

// mayBuffer reports whether an append of n bytes at the end may stay in memory. Owner.
func (s *Segment) mayBuffer(n int) bool {
	w := &s.w
	return w.buffer && w.firm && !w.torn && !w.exact && w.end > 0 && w.end+int64(n) <= w.reserved
}

// keepInMemory adds v to the buffered bytes, which it writes first if there is no room. Without kept, none are left.
// Owner.
func (s *Segment) keepInMemory(v []byte) (kept bool, err error) {
	if s.tail.add(s.o.Buffers, s.w.end, v) {
		return true, nil
	}
	if err := s.WriteBuffered(); err != nil {
		return false, err
	}
	return s.tail.add(s.o.Buffers, s.w.end, v), nil
}

// add copies v, which belongs at pos, if there is room for it.
func (t *buffered) add(pool *Buffers, pos int64, v []byte) (ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := &t.next
	if r.len > 0 {
		pool = r.pool
	} else if t.factor > 1 {
		pool = pool.bulk
	}
	size := r.len + len(v)
	if len(v) > t.factor*bufferedBatchMax || size > t.factor*bufferedMax {
		return false
	}
	if more := (size+blockLen-1)/blockLen - len(r.blocks); more > 0 {
		if r.blocks, ok = pool.take(r.blocks, more); !ok {
			return false
		}
	}
	if r.len == 0 {
		r.from, r.pool = pos, pool
		t.from.CompareAndSwap(0, pos)
	}
	for i := r.len / blockLen; len(v) > 0; i++ {
		n := min(len(v), blockLen-len(r.blocks[i]))
		r.blocks[i], v = append(r.blocks[i], v[:n]...), v[n:]
	}
	r.len = size
	t.direct.Store(t.factor == directFactor)
	return true
}

// release gives the memory back.
func (r *run) release() {
	if r.len > 0 {
		r.pool.put(r.blocks)
		r.blocks, r.len = r.blocks[:0], 0
	}
}

// WriteBuffered writes what was published before the call and is still in memory. Owner, or while pinned. After an
// error the bytes stay in memory, and the call may be repeated.
func (s *Segment) WriteBuffered() error { return s.writeBelow(s.size.Load(), false) }

// writeBelow makes the file hold the published bytes below end. What a failed write leaves in the file is a part of
// them, so nothing has to be cut.
func (s *Segment) writeBelow(end int64, direct bool) error {
	t := &s.tail
	if !t.lacks(end) {
		return nil
	}
	t.writing.Lock()
	defer t.writing.Unlock()
	for f := s.handle.Load().f; t.lacks(end); t.written() {
		if t.out.len == 0 {
			t.mu.Lock()
			t.out, t.next = t.next, t.out
			t.mu.Unlock()
		}
		if f, ok := f.(*recycle.File); ok && direct && f.AppendDirect(t.out.blocks, t.out.from) {
			continue
		}
		n, err := f.WritevAt(t.out.blocks, t.out.from)
		if err == nil && n != t.out.len {
			err = io.ErrShortWrite
		}
		if err != nil {
			return fmt.Errorf("segment: write %s at %d: %w", Name(s.id.Base, LogSuffix), t.out.from, err)
		}
	}
	return nil
}

// lacks reports whether some bytes below end are buffered.
func (t *buffered) lacks(end int64) bool {
	from := t.from.Load()
	return from != 0 && from < end
}

// written follows the write of out; under writing.
func (t *buffered) written() {
	t.out.release()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.next.len > 0 {
		t.from.Store(t.next.from)
	} else {
		t.from.Store(0)
	}
}

// openBelow is open for a caller that uses the file's bytes below end, a size that was published before the call.
func (s *Segment) openBelow(end int64, mapped bool) (*handle, error) {
	if err := s.writeBelow(end, false); err != nil {
		return nil, err
	}
	return s.open(mapped)
}
