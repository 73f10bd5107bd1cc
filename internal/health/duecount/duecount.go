// Package duecount counts the records of a queue that workers have or could get.
//
// The coordinator knows that of the records that a fetch has seen. The rest of a partition is its *tail*, in which a
// record may be scheduled, or blocked by an earlier one with its key. Only a read can tell, so the Counter reads the
// tails as a client, and remembers them (window.go). While it has room for that, a record costs one read.
package duecount

import (
	"context"
	"maps"
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/front/dates"
	"sekali/internal/share"
)

const (
	// Max is where a count stops, so that a large backlog is not read whole.
	Max = 100_000

	// Unknown stands for a count that is not known yet.
	Unknown = -1

	// validFor is how long a count may stand in for a later one that is still reading. It outlasts the usual intervals
	// between scrapes.
	validFor = 2 * time.Minute

	// stretchesMax is how many the windows of all queues may keep, at 32 bytes each.
	stretchesMax = 1 << 20

	// After a count whose windows did not keep all that it read, the next one waits so many times its duration.
	restFactor = 4

	readsAtOnce = 8
)

// Queue asks for one count.
type Queue struct {
	Group   string
	Ordered bool
	Unknown bool  // some partition's keys or end are
	Seen    int64 // the due records below the tails
	Tails   []Tail
}

// Tail is the records of a partition that no fetch has seen.
type Tail struct {
	dates.Ask
	HeldKeys  []share.KeyHash // as in share.DueWork
	Room      int64           // likewise
	Compacted bool            // any record may vanish, so none is remembered
}

// Counter counts for the queues of one node. Any goroutine may call it.
type Counter struct {
	source dates.Source
	clk    clock.Clock
	dueOf  func(*front.Lent) int64
	turns  chan struct{}

	mu    sync.Mutex
	known map[string]*queue // those with tails, by group
}

// queue is what a Counter keeps of one. Its times are monotonic.
type queue struct {
	windows windows // belong to the count under way

	counting chan struct{} // closed when that count ends; nil without one
	asked    time.Duration
	rests    time.Duration // no count begins before

	records int64         // the latest count, or Unknown
	began   time.Duration // of that count
}

// New returns a Counter. dueOf tells from when on a record is due.
func New(source dates.Source, clk clock.Clock, dueOf func(*front.Lent) int64) *Counter {
	return &Counter{source: source, clk: clk, dueOf: dueOf, turns: make(chan struct{}, readsAtOnce)}
}

// Count returns the count of each of a node's queues. It waits at most dates.Wait. A count that takes longer goes on,
// and the one before takes its place meanwhile.
func (c *Counter) Count(ctx context.Context, asks []Queue) []int64 {
	ctx, cancel := clock.WithTimeout(ctx, c.clk, dates.Wait)
	defer cancel()

	known, counting := c.begin(asks)
	for _, ended := range counting {
		select {
		case <-ended:
		case <-ctx.Done():
		}
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	counts := make([]int64, len(asks))
	for i, a := range asks {
		counts[i] = a.result(known[a.Group], c.clk.Mono())
	}
	return counts
}

// result takes nil for a queue without tails.
func (a *Queue) result(q *queue, now time.Duration) int64 {
	records := a.Seen
	if q != nil {
		records = q.records
	}

	outdated := q != nil && now-q.began > validFor
	if a.Unknown || outdated {
		return Unknown
	}
	return min(records, Max)
}

// begin starts the counts that need reads, and forgets the other queues. It returns the queues with tails, and the
// counts under way.
func (c *Counter) begin(asks []Queue) (known map[string]*queue, counting []<-chan struct{}) {
	now := c.clk.Mono()
	c.mu.Lock()
	defer c.mu.Unlock()

	known = map[string]*queue{}
	for _, a := range asks {
		if len(a.Tails) == 0 {
			continue
		}

		q := c.known[a.Group]
		if q == nil {
			q = &queue{records: Unknown}
		}
		known[a.Group], q.asked = q, now
	}
	c.known = maps.Clone(known)

	for _, a := range asks {
		q := known[a.Group]
		if q == nil || a.Unknown {
			continue
		}

		if q.counting == nil && now >= q.rests {
			q.counting = make(chan struct{})
			go c.count(q, a, stretchesMax/len(known))
		}
		if q.counting != nil {
			counting = append(counting, q.counting)
		}
	}
	return known, counting
}

// count lets the queue's windows keep so many stretches.
func (c *Counter) count(q *queue, ask Queue, stretches int) {
	began := c.clk.Mono()
	q.windows = q.windows.movedTo(&ask)

	t := tally{Counter: c, ordered: ask.Ordered, records: ask.Seen, patience: readMax}
	t.space = stretches - q.windows.stretches()
	for _, tail := range ask.Tails {
		t.addTail(&tail, q.windows[keyOf(&ask, &tail)])
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	q.records, q.began = t.records, began
	if now := c.clk.Mono(); t.overflowed {
		q.rests = now + restFactor*(now-began)
	}
	close(q.counting)
	q.counting = nil
}

// Forget frees the memory of the queues that nobody asks about. The Counter's owner calls it from time to time.
func (c *Counter) Forget() {
	now := c.clk.Mono()
	c.mu.Lock()
	defer c.mu.Unlock()

	maps.DeleteFunc(c.known, func(_ string, q *queue) bool { return now-q.asked > 5*validFor })
}
