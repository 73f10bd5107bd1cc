// Package chunks keeps the ends of files in memory. A Span holds consecutive bytes of one file, in chunks of a Pool
// that all files share. A byte has the same place in its chunk as in a file cut into pieces of Len bytes, so whole
// blocks can go from a chunk to the device without a copy. Readers copy from a Span, or take a Loan of its chunks.
//
// The package does no I/O, and does not know which bytes the file has: its user drops only those.
package chunks

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"sekali/internal/vfs"
)

const (
	// Len is the size of a chunk.
	Len = 16 << 10

	// slabLen is how much memory is taken from the system at once: a huge page.
	slabLen = 2 << 20
)

// Pool is a bounded amount of memory outside the Go heap. It takes that from the system as it is needed. Any goroutine
// may use it.
type Pool struct {
	size  int
	spans atomic.Int64 // that hold chunks

	mu    sync.Mutex
	idle  int    // chunks, also of slabs that have no memory yet
	slabs []slab // the first are used first, so that the last ones empty when the load falls
}

type slab struct {
	size int      // in chunks
	idle []*chunk // the last is used first
	free func()   // nil while the slab has no memory
	used bool     // since the last Trim
}

type chunk struct {
	b     []byte
	pool  *Pool
	slab  *slab
	users atomic.Int32 // its span, and loans
}

// NewPool returns a pool of at most size bytes.
func NewPool(size int) *Pool {
	p := &Pool{size: size / Len * Len, idle: size / Len}
	for rest := p.idle; rest > 0; rest -= slabLen / Len {
		p.slabs = append(p.slabs, slab{size: min(rest, slabLen/Len)})
	}
	return p
}

// Size returns the most bytes that the pool holds.
func (p *Pool) Size() int { return p.size }

// Spans returns the number of spans that hold chunks.
func (p *Pool) Spans() int { return int(p.spans.Load()) }

// Usage returns the bytes of the chunks in use, and those that the pool has taken from the system.
func (p *Pool) Usage() (used, taken int) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for i := range p.slabs {
		if s := &p.slabs[i]; s.free != nil {
			taken += s.size * Len
		}
	}
	return p.size - p.idle*Len, taken
}

// take appends n chunks to dst, or none if there are fewer.
func (p *Pool) take(dst []*chunk, n int) (all []*chunk, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n > p.idle {
		return dst, false
	}
	p.idle -= n

	// The count above guarantees enough idle chunks, so the loop ends before the slabs do.
	for i := 0; n > 0; i++ {
		s := &p.slabs[i]
		if s.free == nil {
			p.allocate(s)
		}
		for ; n > 0 && len(s.idle) > 0; n-- {
			c := s.idle[len(s.idle)-1]
			s.idle = s.idle[:len(s.idle)-1]
			s.used = true
			c.users.Store(1)
			dst = append(dst, c)
		}
	}
	return dst, true
}

// allocate gives a slab its memory; under mu. The first has ordinary pages, of which a light load touches few.
func (p *Pool) allocate(s *slab) {
	get := vfs.Contiguous
	if s == &p.slabs[0] {
		get = vfs.Sparse
	}
	memory, free := get(s.size * Len)
	cleanup := runtime.AddCleanup(p, func(free func()) { free() }, free) // the collector does not free this memory
	s.free = func() {
		cleanup.Stop()
		free()
	}

	// The idle list is used from its end. Filling it backwards hands the chunks out in the order of their addresses.
	all := make([]chunk, s.size)
	for i := range slices.Backward(all) {
		c := &all[i]
		c.b = memory[i*Len:][:Len:Len]
		c.pool, c.slab = p, s
		s.idle = append(s.idle, c)
	}
}

// release ends one use of each chunk. It goes backwards, so that neighbours are neighbours again in their next span.
func release(all []*chunk) {
	for _, c := range slices.Backward(all) {
		if c.users.Add(-1) == 0 {
			c.pool.put(c)
		}
	}
	clear(all)
}

func (p *Pool) put(c *chunk) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c.slab.idle = append(c.slab.idle, c)
	p.idle++
}

// Trim returns to the system the slabs that nobody has used since the last call.
func (p *Pool) Trim() {
	p.mu.Lock()
	defer p.mu.Unlock()

	for i := range p.slabs {
		s := &p.slabs[i]
		if len(s.idle) == s.size && !s.used {
			s.free()
			s.idle, s.free = nil, nil
		}
		s.used = false
	}
}
