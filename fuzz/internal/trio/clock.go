package trio

import (
	"time"

	"sekali/internal/clock"
)

// processClock is the bubble's time as one process has it: its timers wait while it is paused, its wall time is
// skewed, and its commit rounds take time.
//
// A round cannot sleep in its flush. It holds a mutex then, and time stands still in a bubble while any goroutine waits
// for one. So it sleeps just before; what was appended stays unflushed for as long.
type processClock struct {
	clock.Clock
	p    *process
	skew int64
}

func (c *processClock) Wall() int64 { return c.Clock.Wall() + c.skew }

func (c *processClock) BeforeRound() { c.p.sleep(c.p.flushTime()) }

func (c *processClock) AfterFunc(d time.Duration, fn func()) clock.Timer {
	return c.Clock.AfterFunc(d, func() {
		c.p.awake()
		fn()
	})
}
