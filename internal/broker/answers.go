package broker

import (
	"context"
	"sync/atomic"
	"time"

	"sekali/internal/base/buf"
	"sekali/internal/clock"
)

// answers bounds the memory of answers that tell what the node has, whose size does not follow from the request: many
// clients that ask and do not listen would hold as many of them. A request of such a kind is read when there is room
// for an answer as large as the largest one of its kind so far, in the order of asking; the room is free again when the
// answer has left. Nobody who holds a part waits for another client, and while others wait the time to take an answer
// is short. Owner: the Server; any goroutine may call it.
type answers struct {
	all     *buf.Pool
	largest map[int16]*atomic.Int64 // bytes, by key; the keys never change
}

func newAnswers(bytes int64, routes map[int16]route) *answers {
	a := &answers{all: buf.New(bytes), largest: map[int16]*atomic.Int64{}}
	for key, r := range routes {
		if !r.is(largeResponse) {
			continue
		}
		a.largest[key] = new(atomic.Int64)
		a.largest[key].Store(answerLeast)
	}
	return a
}

// wanted reports that somebody waits for room.
func (a *answers) wanted() bool { return a.all.Usage().Waiting > 0 }

// listing is the bounded answer that one connection has under way, which is one at a time at the most (answerParts).
// The reader begins it; any goroutine may end it, any number of times.
type listing struct {
	of      *answers
	largest *atomic.Int64 // of the kind that was begun last
	n       atomic.Int64  // charged
	ends    atomic.Int64  // when the peer has to have taken it if others wait, monotonic; 0: there is none
}

// begin charges the answer to a request of that key, if it is of a bounded kind. The error is the cause of ctx.
func (l *listing) begin(ctx context.Context, key int16, clk clock.Clock) error {
	largest := l.of.largest[key]
	if largest == nil {
		return nil
	}
	return l.reserve(ctx, largest, clk)
}

// reserve charges an answer as large as the largest of its kind. A handler may call it if begin has charged nothing.
func (l *listing) reserve(ctx context.Context, largest *atomic.Int64, clk clock.Clock) error {
	n, err := l.of.all.Acquire(ctx, largest.Load())
	if err != nil {
		return err
	}
	l.largest = largest
	l.n.Store(n)
	l.ends.Store(int64(clk.Mono() + overGrace + time.Duration(n/overRate)*time.Second))
	return nil
}

// made notes how large the answer became.
func (l *listing) made(size int) {
	if l.n.Load() == 0 {
		return
	}
	for was := l.largest.Load(); int64(size) > was && !l.largest.CompareAndSwap(was, int64(size)); {
		was = l.largest.Load()
	}
}

// end gives back what is charged.
func (l *listing) end() {
	if n := l.n.Swap(0); n > 0 {
		l.ends.Store(0)
		l.of.all.Release(n)
	}
}
