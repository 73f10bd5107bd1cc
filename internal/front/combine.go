package front

import (
	"context"
	"runtime"
	"slices"
	"sync"
)

// combinedBytesMax is the largest call that is combined. A larger one costs more to copy than its request does, and
// is better encoded beside the others.
const combinedBytesMax = 8 << 10

// Combiner lets concurrent small appends to a partition share a batch. One batch is under way for each partition, and
// the calls that arrive meanwhile form the next. If a batch fails and is surely not stored, each of its calls goes on
// alone, so that none gets the error, or waits for the id, of another.
type Combiner struct {
	Caller Caller

	mu    sync.Mutex
	lanes map[lane][]*flight // has a key while a batch is under way; the flights wait behind that
}

// lane keeps calls with ids apart, since an id can hold up or fail its batch.
type lane struct {
	topic     string
	partition int32
	ids       bool
}

// flight is the calls that share a batch.
type flight struct {
	bundle
	waiting int                // calls whose context has not ended
	cancel  context.CancelFunc // set when it is sent
	sent    *appending         // set before done is closed
	done    chan struct{}
}

// Append is Caller.Append without options.
func (c *Combiner) Append(ctx context.Context, topic string, records []Record) ([]Result, error) {
	a, err := c.Caller.plan(ctx, topic, records, AppendOptions{})
	if err != nil || len(records) == 0 {
		return nil, err.orNil()
	}
	if len(a.parts) > 1 || a.parts[0].bytes > combinedBytesMax {
		return a.complete(ctx)
	}
	key := lane{topic, a.parts[0].partition, a.parts[0].ids}
	f := c.join(key, a)
	if f == nil {
		t := turn{c: c, key: key}
		defer t.end()
		a.stumbled = t.stumbled
		return a.complete(ctx)
	}
	select {
	case <-f.done:
	case <-ctx.Done():
	}
	select {
	case <-f.done:
		a.absorb(f.sent)
		return a.complete(ctx)
	default:
	}
	failed := &Error{Kind: ErrUnavailable, Cause: ctx.Err()}
	if !c.leave(f, a) {
		failed.Message = "an earlier append to the partition is not acknowledged yet"
		return nil, failed.about(records)
	}
	// The flight may still read a, so the outcome is made apart from it.
	gone := appending{topic: topic, records: records, results: make([]Result, len(records)),
		parts: []*part{{partition: key.partition, indexes: a.parts[0].indexes, uncertain: true, err: failed}}}
	results, err := gone.finish()
	return results, err
}

// join adds a call to the last flight of its lane. If the lane is free, the call takes it, and there is no flight.
func (c *Combiner) join(key lane, a *appending) *flight {
	c.mu.Lock()
	defer c.mu.Unlock()
	flights, busy := c.lanes[key]
	if !busy {
		if c.lanes == nil {
			c.lanes = map[lane][]*flight{}
		}
		c.lanes[key] = nil
		return nil
	}
	a.own() // the call may return while its batch is still being sent
	if len(flights) == 0 || !flights[len(flights)-1].add(a) {
		flights = append(flights, &flight{done: make(chan struct{})})
		flights[len(flights)-1].add(a)
		c.lanes[key] = flights
	}
	f := flights[len(flights)-1]
	f.waiting++
	return f
}

// leave takes a call out of its flight, and reports whether it was too late for that.
func (c *Combiner) leave(f *flight, a *appending) (sent bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if f.waiting--; f.cancel == nil {
		f.remove(a)
	} else if f.waiting == 0 {
		f.cancel()
	}
	return f.cancel != nil
}

// turn is the time for which a call or a flight has its lane.
type turn struct {
	c            *Combiner
	key          lane
	shared, over bool
}

// stumbled frees the lane after a failed attempt. A batch that may be stored keeps it, so that later calls do not
// overtake it, unless it waits for an id: the transaction that has the id may itself wait for the lane.
func (t *turn) stumbled(err *Error, uncertain bool) (giveUp bool) {
	if !uncertain || err.is(ErrPending) {
		t.end()
	}
	return t.shared && !uncertain
}

func (t *turn) end() {
	if t.over {
		return
	}
	t.over = true
	t.c.mu.Lock()
	defer t.c.mu.Unlock()
	if len(t.c.lanes[t.key]) == 0 {
		delete(t.c.lanes, t.key)
	} else {
		go t.c.drain(t.key)
	}
}

func (c *Combiner) drain(key lane) {
	t := &turn{c: c, key: key, shared: true}
	for !t.over {
		// The calls that have just returned are likely to come again. If they are let in first, all share one flush, and
		// do not take turns in two halves.
		runtime.Gosched()
		ctx, cancel := context.WithCancel(context.Background())
		f := c.next(key, cancel)
		if f == nil {
			cancel()
			return
		}
		f.sent = f.merge()
		f.sent.stumbled = t.stumbled
		_ = f.sent.store(ctx) // its calls find that nothing was sent
		cancel()
		close(f.done)
	}
}

// next takes the first flight that still has calls, or frees the lane.
func (c *Combiner) next(key lane, cancel context.CancelFunc) *flight {
	c.mu.Lock()
	defer c.mu.Unlock()
	flights := c.lanes[key]
	i := slices.IndexFunc(flights, func(f *flight) bool { return f.waiting > 0 })
	if i < 0 {
		delete(c.lanes, key)
		return nil
	}
	f := flights[i]
	f.cancel, c.lanes[key] = cancel, slices.Delete(flights, 0, i+1)
	return f
}
