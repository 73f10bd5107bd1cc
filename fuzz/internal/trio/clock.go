package trio

import (
	"runtime"
	"strings"
	"sync"
	"time"

	"sekali/internal/clock"
)

// processClock is the bubble's time as one process has it: its timers wait while it is paused, its wall time is
// skewed, and its commit rounds take time.
//
// A round cannot sleep in its flush. It holds a mutex then, and time stands still in a bubble while any goroutine waits
// for one. So it sleeps just before, where the store reads the clock to gather appends; what was appended stays
// unflushed for as long.
type processClock struct {
	clock.Clock
	p    *process
	skew int64
}

func (c *processClock) Wall() int64 { return c.Clock.Wall() + c.skew }

func (c *processClock) Mono() time.Duration {
	var pc [1]uintptr
	if runtime.Callers(2, pc[:]); gathers(pc[0]) {
		c.p.sleep(c.p.flushTime() / 2) // it reads the clock twice
	}
	return c.Clock.Mono()
}

func (c *processClock) AfterFunc(d time.Duration, fn func()) clock.Timer {
	return c.Clock.AfterFunc(d, func() {
		c.p.awake()
		fn()
	})
}

var callSites sync.Map // whether a program counter lies in the store's gathering

func gathers(pc uintptr) bool {
	is, known := callSites.Load(pc)
	if !known {
		frame, _ := runtime.CallersFrames([]uintptr{pc}).Next()
		is = strings.HasSuffix(frame.Function, "store.(*syncer).gather")
		callSites.Store(pc, is)
	}
	return is.(bool)
}
