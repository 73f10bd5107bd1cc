package tierread

import (
	"context"
	"sync"
	"time"

	"github.com/dgraph-io/ristretto/v2"

	"sekali/internal/clock"
	"sekali/internal/tier/tierformat"
)

// Config is what New needs.
type Config struct {
	Context    context.Context // of all downloads, which outlive the reads that start them
	Bucket     tierformat.Getter
	Clock      clock.Clock
	CacheBytes int64
	Readers    int          // downloads at a time
	Go         func(func()) // runs a download; nil: the read does, and there are no goroutines
	Failed     func(error)  // optional: told of each download that fails

	IsLoss func(error) bool // optional: which failures are whole.ErrDamaged
}

// Reader is the cache of one node. Any goroutine may use it.
//
// ristretto may reject or drop any value, and does so with most that have not been read yet. So downloads first stay in
// queues of the reader's own, and ristretto keeps the popular ones among those that leave them.
type Reader struct {
	c                      Config
	chunkBytes, tableBytes int64

	mu                         sync.Mutex
	entries                    map[string]*entry // those of all queues
	queuedTables, queuedChunks queue
	loading, failed            queue
	tables                     queue              // manifests, indexes and splits
	unread, spent              queue              // chunks, before and after they are read to their end or abandoned
	displaceFrom               time.Duration      // when the next unread chunk may be displaced
	waiters                    int                // of all entries
	alarmed                    bool               // a timer waits for the end of a lease
	hidden                     map[position]int64 // where a read goes on that found nothing but batches to hide

	popular *ristretto.Cache[string, *entry] // under mu; nil, which keeps nothing, without Go and after Close
}

// New makes no request.
func New(c Config) (r *Reader, err error) {
	c.Readers = max(c.Readers, 1)
	// The shares leave a quarter for evicted chunks, which take memory until the next garbage collection.
	sixteenth := max(c.CacheBytes/16, 1)
	r = &Reader{c: c, chunkBytes: 9 * sixteenth, tableBytes: sixteenth, entries: map[string]*entry{}}
	if c.Go != nil {
		r.popular, err = ristretto.NewCache(&ristretto.Config[string, *entry]{
			NumCounters: 1 << 16, MaxCost: 2 * sixteenth, BufferItems: 64, IgnoreInternalCost: true,
		})
	}
	return r, err
}

// Bytes returns how much the cache holds or is downloading.
func (r *Reader) Bytes() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.loading.bytes + r.tables.bytes + r.unread.bytes + r.spent.bytes +
		r.popular.MaxCost() - r.popular.RemainingCost()
}

// Close ends the goroutines of the cache. Downloads end with Config.Context.
func (r *Reader) Close() {
	r.mu.Lock()
	defer r.unlock()
	r.popular.Close()
	r.popular = nil
}

// depth returns how many chunks to read ahead. Many readers keep the bucket busy with fewer, and must share the memory.
func (r *Reader) depth() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.queuedChunks.bytes+r.loading.bytes+r.unread.bytes > r.chunkBytes/4 {
		return chunksAhead / 2
	}
	return chunksAhead
}

// peek returns the value of an item if it is in memory.
func (r *Reader) peek(name string) any {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.find(name)
	if e == nil || !e.ready() {
		return nil
	}
	return e.value
}

// await returns the value of an entry.
func await[T any](ctx context.Context, e *entry) (value T, err error) {
	if !e.ready() {
		e.countWaiter(1)
		defer e.countWaiter(-1)
	}

	select {
	case <-e.done.Done():
	case <-ctx.Done():
	}
	if !e.ready() {
		return value, ctx.Err()
	}
	value, _ = e.value.(T)
	return value, e.err
}

// try returns the value of an entry if its download has succeeded.
func try[T any](e *entry) (value T, ok bool) {
	if e != nil && e.ready() {
		value, ok = e.value.(T)
	}
	return value, ok
}
