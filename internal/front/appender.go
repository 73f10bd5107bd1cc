package front

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
)

// callMemory and queuedMemory are what a queued call, and each of its records, take beyond their bytes.
const callMemory, queuedMemory = 512, 192

// Appender queues appends to a topic and stores them in their order. One bundle is under way at a time, and nothing is
// sent after a failure, so that no partition gets a gap. It has a goroutine only while calls are queued.
type Appender struct {
	caller   Caller
	ctx      context.Context
	topic    string
	bytesMax int

	mu     sync.Mutex
	queue  []*Pending // those under way first
	bytes  int
	route  *route        // of the last call; nil while none is queued
	failed *Error        // of the first call that failed; ErrUnknownOutcome if any is
	freed  chan struct{} // closed when calls have left the queue; nil while nobody waits for that
}

// Pending is a queued call. Results and Err are those of Caller.Append, and are set before Done is closed.
type Pending struct {
	Done    chan struct{}
	Results []Result
	Err     error

	call   *appending
	memory int
}

// Appender returns an Appender that sends until ctx ends, and queues about bytesMax.
func (c Caller) Appender(ctx context.Context, topic string, bytesMax int) *Appender {
	return &Appender{caller: c, ctx: ctx, topic: topic, bytesMax: bytesMax}
}

// Append queues records, and waits only for room. It takes the slice and the headers, and copies their bytes. After an
// error nothing is queued.
func (q *Appender) Append(ctx context.Context, records []Record) (*Pending, error) {
	a, err := q.plan(ctx, records)
	if err != nil {
		return nil, err
	}
	a.own()
	p := &Pending{Done: make(chan struct{}), call: a, memory: a.mergedBytes() + callMemory}
	for i := range records {
		p.memory += queuedMemory + headerMemory*len(records[i].Headers)
	}
	for {
		freed, err := q.push(p)
		if err != nil {
			return nil, err
		} else if freed == nil {
			return p, nil
		}
		select {
		case <-freed:
		case <-ctx.Done():
			return nil, &Error{Kind: ErrFull, Message: "the queue of appends is full", Cause: ctx.Err()}
		}
	}
}

// plan is Caller.plan. An outage takes the topic's route away, and the queue then goes on filling by the last one.
func (q *Appender) plan(ctx context.Context, records []Record) (*appending, *Error) {
	if q.caller.c.cachedRoute(q.topic) == nil {
		q.mu.Lock()
		to := q.route
		q.mu.Unlock()
		a := &appending{Caller: q.caller, topic: q.topic, records: records}
		if to != nil && q.caller.c.ended(ctx) == nil && checkRecords(q.topic, records, &a.o) == nil && a.divide(to) == nil {
			return a, nil
		}
	}
	return q.caller.plan(ctx, q.topic, records, AppendOptions{})
}

// push queues a call, or returns what to wait for.
func (q *Appender) push(p *Pending) (<-chan struct{}, *Error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.failed != nil:
		return nil, q.failed.behind()
	case len(q.queue) == 0:
		go q.drain()
	case q.bytes+p.memory > q.bytesMax:
		if q.freed == nil {
			q.freed = make(chan struct{})
		}
		return q.freed, nil
	}
	q.queue, q.bytes, q.route = append(q.queue, p), q.bytes+p.memory, p.call.to
	return nil, nil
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

func (q *Appender) drain() {
	q.mu.Lock()
	queued, failed := q.queue, q.failed
	q.mu.Unlock()
	for len(queued) > 0 {
		var b bundle
		for len(b.calls) < len(queued) && b.add(queued[len(b.calls)].call) {
			continue
		}
		var all *appending
		if failed == nil && len(b.calls) > 1 {
			all = b.merge()
			_ = all.store(q.ctx) // its calls find that nothing was sent
		}
		for _, p := range queued[:len(b.calls)] {
			if all != nil {
				p.call.absorb(all)
			}
			if failed != nil {
				p.call.abandon(failed.behind())
			} else if err := p.call.store(q.ctx); err != nil {
				p.call.abandon(err)
			}
			results, err := p.call.finish()
			p.call.records = nil // the results may lie in the call
			p.Results, p.Err, p.call = results, err.orNil(), nil
			if failed = cmp.Or(failed, err); p.unknown() && !failed.is(ErrUnknownOutcome) {
				failed = failed.unknown("the results of the calls tell which records may be stored")
			}
		}
		queued = q.pop(len(b.calls), failed)
	}
}

// pop ends the first n calls, and returns the others.
func (q *Appender) pop(n int, failed *Error) []*Pending {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, p := range q.queue[:n] {
		q.bytes -= p.memory
		close(p.Done)
	}
	if q.queue, q.failed = slices.Delete(q.queue, 0, n), failed; q.freed != nil {
		close(q.freed)
		q.freed = nil
	}
	if len(q.queue) == 0 {
		q.route = nil
	}
	return q.queue
}

// abandon fails the parts that are still to be sent.
func (a *appending) abandon(err *Error) {
	a.makeResults()
	for _, p := range a.parts {
		if !p.done {
			p.err = err
		}
	}
}

func (p *Pending) unknown() bool {
	return slices.ContainsFunc(p.Results, func(r Result) bool { return errors.Is(r.Err, ErrUnknownOutcome) })
}

// Wait returns when the call has its outcome. If ctx ends first, the call goes on.
func (p *Pending) Wait(ctx context.Context) ([]Result, error) {
	select {
	case <-p.Done:
	case <-ctx.Done():
	}
	select {
	case <-p.Done:
		return p.Results, p.Err
	default:
		return nil, &Error{Kind: ErrUnknownOutcome, Message: "the append is still queued; wait again, and do not repeat it",
			Cause: ctx.Err()}
	}
}

// Flush waits for the calls that are queued, and returns the first failure of any call so far.
func (q *Appender) Flush(ctx context.Context) error {
	var last *Pending
	q.mu.Lock()
	if n := len(q.queue); n > 0 {
		last = q.queue[n-1]
	}
	q.mu.Unlock()
	if last != nil {
		if results, err := last.Wait(ctx); results == nil {
			return err
		}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.failed.orNil()
}
