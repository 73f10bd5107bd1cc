package front

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
)

// sharedBytesMax is the largest call that shares a batch. A larger one is better encoded beside the others, and not
// under their lock.
const sharedBytesMax = 8 << 10

// lanes lets concurrent appends to a partition share a batch. One batch is under way in each lane, and the calls that
// arrive meanwhile encode their records into the next.
type lanes struct {
	mu   sync.Mutex
	last map[lane]*group
}

// lane keeps callers apart, since rights and quotas are theirs, and calls with ids from others, since an id can hold up
// or fail its batch.
type lane struct {
	as        Identity
	topic     string
	partition int32
	ids       bool
}

// group is the calls that share a batch. Its first call starts the sender.
type group struct {
	part
	lane   lane
	to     *route
	before *group // whose turn comes first

	// Under lanes.mu until sent is set.
	sent    bool
	waiting int             // calls whose context has not ended; always under lanes.mu
	left    []seat          // the calls that have left in time
	ctx     context.Context // of the first call
	noWait  bool            // likewise
	cancel  context.CancelFunc

	inside  atomic.Int32 // the calls that have not returned, and the sender
	over    atomic.Bool
	writing atomic.Bool   // see appending.writing
	done    chan struct{} // closed when the part has its outcome
	freed   chan struct{} // closed when the next group may go
}

// seat is where the records of a call lie in the batch of its group.
type seat struct{ first, count int32 }

// appendShared is Append for an ordinary call. With false it has stored nothing, and the call is to be planned.
func (c Caller) appendShared(ctx context.Context, topic string, records []Record, o *AppendOptions) (
	_ []Result, _ *Error, ok bool,
) {
	to := c.c.cachedRoute(topic)
	if to == nil || c.c.ended(ctx) != nil {
		return nil, nil, false
	}
	all, ok := to.fit(records, o)
	if !ok {
		return nil, nil, false
	}

	lanes := &c.c.lanes
	g, own, first := lanes.enter(ctx, c, to, records, &all, o.NoWait)
	defer lanes.exit(g)

	switch {
	case first && ctx.Done() == nil:
		c.sendGroup(g)
	case first:
		go c.sendGroup(g) // it goes on for the others when this call leaves
	}

	if !awaitClosed(ctx, g.done) {
		if results, err := c.leaveGroup(ctx, g, own); err != nil {
			return results, err.about(records), true
		}
	}
	if g.needsOwnAttempts() {
		return nil, nil, false
	}

	results, err := make([]Result, own.count), g.failure()
	g.fill(results, topic, g.moved(own), nil, err)
	return results, err, true
}

// awaitClosed reports whether done is closed, once it is or ctx has ended.
func awaitClosed(ctx context.Context, done <-chan struct{}) bool {
	if ctx.Done() == nil {
		<-done // much cheaper than a select
		return true
	}

	select {
	case <-done:
		return true
	case <-ctx.Done():
		return isDone(done)
	}
}

func isDone(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}

// enter encodes a call into the last group of its lane, or into a new one of which it is the first.
func (l *lanes) enter(ctx context.Context, c Caller, to *route, records []Record, all *portion, noWait bool) (
	g *group, own seat, first bool,
) {
	key, now := lane{c.as, to.Name, all.partition, all.ids}, c.c.clk.Wall()
	shares := all.bound <= sharedBytesMax
	if shares {
		l.mu.Lock()
		defer l.mu.Unlock()
		g = l.last[key]
	}

	first = g == nil || g.sent || g.to.Dedup != to.Dedup || !g.open.takes(to, all)
	if first {
		g = &group{lane: key, to: to, before: g, done: make(chan struct{}), freed: make(chan struct{})}
		g.partition = key.partition
		g.inside.Store(1)
	}
	if first && shares {
		l.last[key] = g
	}

	if g.open.calls == 0 {
		g.ctx, g.noWait = ctx, noWait
	}
	g.waiting++
	g.inside.Add(1)
	return g, seat{g.add(to, records, all, now), all.count}, first
}

// exit lets the next group go once all calls of this one have returned. They are likely to come again, and if they
// are let in first, all share one flush and do not take turns in two halves.
func (l *lanes) exit(g *group) {
	if g.inside.Add(-1) == 0 {
		l.free(g)
	}
}

func (l *lanes) free(g *group) {
	if g.over.Swap(true) {
		return
	}

	l.mu.Lock()
	if l.last[g.lane] == g {
		delete(l.last, g.lane)
	}
	l.mu.Unlock()
	close(g.freed)
}

// sendGroup waits for the group's turn, and stores its batch.
func (c Caller) sendGroup(g *group) {
	lanes := &c.c.lanes
	defer lanes.exit(g)
	defer close(g.done)
	defer g.release()

	if g.before != nil {
		<-g.before.freed
		g.before = nil
	}

	// A lone call is sent under its own context and keeps its own errors. A shared batch ends with its last call.
	lanes.mu.Lock()
	g.sent = true
	ctx, shared := g.ctx, g.open.calls > 1
	if shared {
		ctx, g.cancel = context.WithCancel(context.Background())
		defer g.cancel()
	}
	lanes.mu.Unlock()

	g.closeGaps()
	if g.open.count == 0 {
		return
	}

	a := c.sendingOpen(g.to, &g.part)
	a.o.NoWait, a.writing = g.noWait, &g.writing
	a.stumbled = func(err *Error, uncertain bool) (giveUp bool) {
		// A batch that may be stored keeps the lane, so that later calls do not overtake it, unless it waits for an id:
		// the transaction that has the id may itself wait for the lane.
		if !uncertain || err.is(ErrPending) {
			lanes.free(g)
		}
		return shared && !uncertain
	}
	if err := a.store(ctx); err != nil {
		g.err = err
	}
	g.hideRejection()
}

// closeGaps takes the records of the calls that have left out of the batch.
func (g *group) closeGaps() {
	if len(g.left) == 0 {
		return
	}

	slices.SortFunc(g.left, func(a, b seat) int { return int(a.first - b.first) })
	rest, gaps := openBatch{calls: g.open.calls}, g.left
	g.open.deal(func(n int32) *openBatch {
		for len(gaps) > 0 && n >= gaps[0].first+gaps[0].count {
			gaps = gaps[1:]
		}
		if len(gaps) > 0 && n >= gaps[0].first {
			return nil
		}
		return &rest
	})

	g.release()
	g.open = rest
}

// moved returns where a call's records lie in the batch that was sent.
func (g *group) moved(own seat) seat {
	sent := own
	for _, gap := range g.left {
		if gap.first < own.first {
			sent.first -= gap.count
		}
	}
	return sent
}

// leaveGroup returns the outcome of a call whose context has ended, or nil if the group has its own after all.
func (c Caller) leaveGroup(ctx context.Context, g *group, own seat) ([]Result, *Error) {
	ended := &Error{Kind: ErrUnavailable, Cause: ctx.Err()}
	switch sent, shared := c.c.lanes.vacate(g, own); {
	case !sent:
		ended.Message = "an earlier append to the partition is not acknowledged yet"
		return nil, ended
	case !shared && !g.writing.Load(): // its sender has the same context, and ends with a more exact error
		<-g.done
		return nil, nil
	}

	gone := part{partition: g.lane.partition, err: ended, uncertain: true}
	results, err := make([]Result, own.count), gone.failure()
	gone.fill(results, g.lane.topic, own, nil, err)
	return results, err
}

// vacate takes a call out of its group, unless that has been sent.
func (l *lanes) vacate(g *group, own seat) (sent, shared bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	g.waiting--
	switch {
	case g.sent && g.waiting == 0 && g.cancel != nil:
		g.cancel()
	case g.sent: // its records cannot be taken back
	case g.waiting == 0: // or calls that time out during an outage would pile up
		g.release()
		g.open, g.left = openBatch{}, nil
	default:
		g.left = append(g.left, own)
	}
	return g.sent, g.cancel != nil
}
