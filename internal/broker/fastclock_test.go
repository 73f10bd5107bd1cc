package broker

import (
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
)

// fastClock runs with the machine's clock, and skips ahead on request. Unlike under a clock.Sim, a node runs all of its
// background work.
type fastClock struct {
	real    clock.Clock
	skipped atomic.Int64

	mu    sync.Mutex
	armed map[*fastTimer]time.Duration // when each is due
}

type fastTimer struct {
	c    *fastClock
	real *time.Timer
}

func newFastClock() *fastClock {
	return &fastClock{real: clock.Real(), armed: map[*fastTimer]time.Duration{}}
}

func (c *fastClock) Wall() int64 {
	return c.real.Wall() + time.Duration(c.skipped.Load()).Milliseconds()
}

func (c *fastClock) Mono() time.Duration { return c.real.Mono() + time.Duration(c.skipped.Load()) }

func (c *fastClock) AfterFunc(d time.Duration, fn func()) clock.Timer {
	t := &fastTimer{c: c}
	t.real = time.AfterFunc(time.Hour, func() {
		c.mu.Lock()
		if c.armed[t] <= c.Mono() {
			delete(c.armed, t)
		}
		c.mu.Unlock()
		fn()
	})
	t.Reset(d)
	return t
}

func (c *fastClock) skip(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.skipped.Add(int64(d))
	for t, due := range c.armed {
		if t.real.Stop() {
			t.real.Reset(due - c.Mono())
		}
	}
}

func (t *fastTimer) Stop() bool {
	t.c.mu.Lock()
	defer t.c.mu.Unlock()
	delete(t.c.armed, t)
	return t.real.Stop()
}

func (t *fastTimer) Reset(d time.Duration) {
	t.c.mu.Lock()
	defer t.c.mu.Unlock()
	t.c.armed[t] = t.c.Mono() + d
	t.real.Reset(d)
}
