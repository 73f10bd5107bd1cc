package front

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
)

// flyingMax is how many bundles the own node is given before the first is flushed. It is the number of a producer's
// batches that a log remembers, so each can still be recognised when it is sent again.
const flyingMax = 5

// Appender queues appends to a topic and stores them in their order. Nothing is sent after a failure, so that no
// partition gets a gap. It has a goroutine only while calls are queued.
type Appender struct {
	caller   Caller
	ctx      context.Context
	topic    string
	bytesMax int

	// route is the topic's last known one; nil while nothing is queued. An outage takes the client's away, and the queue
	// goes on filling by this one.
	route atomic.Pointer[route]

	mu      sync.Mutex
	queue   []*bundle // those under way first
	open    *bundle   // the last, while calls may join it
	bytes   int
	dates   dates
	failed  *Error        // of the first call that failed; ErrUnknownOutcome if any is
	dropped int64         // its share of drains.dropped
	freed   chan struct{} // closed when a bundle has left the queue; nil while nobody waits for that
}

// Appender returns an Appender that sends until ctx ends, and queues about bytesMax.
func (c Caller) Appender(ctx context.Context, topic string, bytesMax int) *Appender {
	return &Appender{caller: c, ctx: ctx, topic: topic, bytesMax: bytesMax}
}

// Append queues records, and waits only for room. It keeps nothing of them. After an error nothing is queued.
func (q *Appender) Append(ctx context.Context, records []Record) (Pending, error) {
	if err := q.caller.c.ended(ctx); err != nil {
		return Pending{}, err.about(records)
	}

	to := q.route.Load()
	if to == nil {
		to = q.caller.c.cachedRoute(q.topic)
	}
	if to != nil {
		if all, ok := to.fit(records, new(AppendOptions)); ok {
			return q.push(ctx, to, records, []portion{all})
		}
	}

	a, err := q.plan(ctx, slices.Clone(records)) // the copy lets the usual call keep its records on the stack
	if err != nil {
		return Pending{}, err
	}
	return q.push(ctx, a.to, records, a.portions())
}

// plan is Caller.plan, which during an outage goes by the last route.
func (q *Appender) plan(ctx context.Context, records []Record) (*appending, *Error) {
	if to := q.route.Load(); to != nil && q.caller.c.cachedRoute(q.topic) == nil {
		a := &appending{Caller: q.caller, topic: q.topic, records: records}
		if checkRecords(q.topic, records, &a.o) == nil && a.divide(to) == nil {
			return a, nil
		}
	}
	return q.caller.plan(ctx, q.topic, records, AppendOptions{})
}

// portions are the parts of a call that was planned without Split.
func (a *appending) portions() []portion {
	all := make([]portion, len(a.parts))
	for i, p := range a.parts {
		all[i] = portion{partition: p.partition, indexes: p.indexes, count: p.count(), ids: p.ids}
		for _, n := range p.indexes {
			all[i].bound += a.to.bound(&a.records[n])
		}
	}
	return all
}

// push encodes a call into the last bundle, or into a new one.
func (q *Appender) push(ctx context.Context, to *route, records []Record, portions []portion) (Pending, error) {
	bound := 0
	for i := range portions {
		bound += portions[i].bound
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	if err := q.awaitRoom(ctx, bound); err != nil {
		return Pending{}, err
	}

	if len(q.queue) == 0 {
		q.route.Store(to)
		q.caller.c.drains.begin()
		go q.drain()
	}
	if q.open == nil || !q.open.takes(to, portions) {
		q.open = newBundle(to, q.open)
		q.queue = append(q.queue, q.open)
	}

	before := q.open.memory
	call := q.open.add(records, portions, q.dates.now(q.caller.c.clk))
	q.bytes += q.open.memory - before
	return call, nil
}

// dates reads the wall clock at most once a millisecond, since the monotonic clock alone is read in half the time.
type dates struct {
	wall int64
	due  time.Duration // monotonic: when wall has to be read again
}

func (d *dates) now(clk clock.Clock) int64 {
	if mono := clk.Mono(); mono >= d.due {
		d.wall, d.due = clk.Wall(), mono+time.Millisecond
	}
	return d.wall
}

// awaitRoom is called under mu, which it gives up while it waits.
func (q *Appender) awaitRoom(ctx context.Context, bytes int) *Error {
	for {
		switch {
		case q.failed != nil:
			return q.failed.behind()
		case q.ctx.Err() != nil:
			return &Error{Kind: ErrRejected, Message: "not queued, because the Appender's context has ended",
				Cause: q.ctx.Err()}
		case len(q.queue) == 0 || q.bytes+bytes <= q.bytesMax:
			return nil
		}

		if q.freed == nil {
			q.freed = make(chan struct{})
		}
		freed := q.freed
		q.mu.Unlock()
		room := awaitClosed(ctx, freed)
		q.mu.Lock()
		if !room {
			return &Error{Kind: ErrFull, Message: "the queue of appends is full", Cause: ctx.Err()}
		}
	}
}

// behind is the error of a call that is not sent because an earlier one has failed with e. It does not match e's kind,
// which speaks of other records.
func (e *Error) behind() *Error {
	later := errorf(ErrRejected, "not sent, because an earlier append has failed; Flush returns its error")
	for _, cause := range []error{ErrClosed, context.Canceled, context.DeadlineExceeded} {
		if errors.Is(e, cause) {
			later.Cause = cause
		}
	}
	return later
}

// drain stores the bundles until the queue is empty.
func (q *Appender) drain() {
	defer q.caller.c.drains.end()
	for more := true; more; {
		// The route is kept fresh, because calls are queued by it during an outage.
		if to, _, err := q.caller.route(q.ctx, q.topic); err == nil {
			q.route.Store(to)
		}
		more = q.send(q.take())
	}
}

// take returns the next bundles. One that calls can still join waits while there are others.
func (q *Appender) take() (bundles []*bundle, failed *Error) {
	q.mu.Lock()
	defer q.mu.Unlock()

	n := len(q.queue)
	if q.open != nil && n > 1 {
		n--
	} else {
		q.open = nil
	}
	return slices.Clone(q.queue[:min(n, flyingMax)]), q.failed
}

// send gives bundles their outcome, one after the other, and reports whether others are queued.
func (q *Appender) send(bundles []*bundle, failed *Error) (more bool) {
	s := bundleSender{Caller: q.caller, ctx: q.ctx, failed: failed}
	s.begin(bundles)
	defer s.end()

	for _, b := range bundles {
		s.store(b)
		more = q.pop(s.failed, s.dropped)
	}
	return more
}

// pop ends the first bundle, and reports whether there are others.
func (q *Appender) pop(failed *Error, dropped int64) (more bool) {
	q.mu.Lock()
	defer q.mu.Unlock()

	b := q.queue[0]
	q.queue = slices.Delete(q.queue, 0, 1)
	q.bytes -= b.memory
	q.failed = failed
	q.dropped += dropped
	q.caller.c.drains.dropped.Add(dropped)
	close(b.done)

	if q.freed != nil {
		close(q.freed)
		q.freed = nil
	}
	if len(q.queue) == 0 {
		q.route.Store(nil)
	}
	return len(q.queue) > 0
}

// Flush waits for the calls that are queued, and returns the first failure of any call so far.
func (q *Appender) Flush(ctx context.Context) error {
	var last *bundle
	q.mu.Lock()
	if n := len(q.queue); n > 0 {
		last = q.queue[n-1]
	}
	q.mu.Unlock()

	if last != nil && !awaitClosed(ctx, last.done) {
		return stillQueued(ctx)
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	q.caller.c.drains.dropped.Add(-q.dropped) // the caller knows of them now
	q.dropped = 0
	return q.failed.orNil()
}

// drains knows the Appenders that have calls queued, and counts the records for Dropped.
type drains struct {
	running sync.RWMutex // each drain holds it for reading
	dropped atomic.Int64
}

func (d *drains) begin() { d.running.RLock() }
func (d *drains) end()   { d.running.RUnlock() }

// Dropped returns how many queued records have failed because the client or their Appender's context has ended, and no
// Flush has reported that. It is called after Close, and waits until all queued records have their outcome.
func (c *Client) Dropped() int64 {
	c.drains.running.Lock()
	defer c.drains.running.Unlock()
	return c.drains.dropped.Load()
}
