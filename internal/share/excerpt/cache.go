package excerpt

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"sekali/internal/clock"
)

// A Cache has at most so many batches and bytes, and none for longer than keepFor.
const (
	sourcesMax = 512
	bytesMax   = 32 << 20
	keepFor    = 5 * time.Second
)

// Reading says how a batch was read. Only a take that would read it in the same way may use it: under another leader
// epoch its offsets may have other records, and under read_uncommitted it may be of an aborted transaction.
type Reading struct {
	Topic            [16]byte
	Partition, Epoch int32
	Committed        bool
}

// Cache has the batches that a node's queues are working through. Any goroutine may call it.
type Cache struct {
	clk clock.Clock

	mu      sync.Mutex
	entries []entry // oldest first; a timer empties them
	bytes   int
}

type entry struct {
	reading Reading
	*Source
}

// NewCache returns an empty Cache, which needs no closing.
func NewCache(clk clock.Clock) *Cache { return &Cache{clk: clk} }

// Find returns the batch that has an offset, or nil.
func (c *Cache) Find(r Reading, offset int64) *Source {
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, e := range slices.Backward(c.entries) {
		if e.First <= offset && offset <= e.Last && e.reading == r {
			return e.Source
		}
	}
	return nil
}

// Keep adds a batch.
func (c *Cache) Keep(r Reading, s *Source) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if len(c.entries) == 0 {
		c.clk.AfterFunc(keepFor, c.empty)
	}

	// Partitions are served in turn. If the oldest batch went, one too many would evict each just before its next use.
	c.bytes += s.weight()
	for len(c.entries) > 0 && (len(c.entries) >= sourcesMax || c.bytes > bytesMax) {
		i := rand.IntN(len(c.entries))
		c.bytes -= c.entries[i].weight()
		c.entries = slices.Delete(c.entries, i, i+1)
	}
	c.entries = append(c.entries, entry{r, s})
}

func (c *Cache) empty() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries, c.bytes = nil, 0
}
