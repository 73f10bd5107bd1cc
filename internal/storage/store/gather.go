package store

import (
	"runtime"
	"slices"
	"time"

	"sekali/internal/clock"
)

// gather lets appends that are about to come join the round. It never spins, and under a simulated clock never waits.
func (y *syncer) gather() {
	if clock.Simulated(y.s.c.Clock) {
		return
	}

	y.turn.Lock()
	want := slices.Min(y.crowds[:])
	usual, most := y.usual, y.most
	y.turn.Unlock()

	if want > 1 {
		// The goroutines that the last round woke wait for this processor, which a flush would keep from them.
		runtime.Gosched()
	}
	if limit := min(usual/gatherShare, gatherMax); want > 1 && limit >= gatherLeast {
		// About as many appenders as each of the last rounds had, so that half a crowd does not miss a slow flush. A lone
		// writer is no crowd, even if it appends to several logs in turn.
		for until := y.s.c.Clock.Mono() + limit; y.s.load.Waiting.Load() < want &&
			y.s.load.Bytes.Load() < gatherBytesMax && y.s.c.Clock.Mono() < until; {
			y.nap(gatherNap)
		}
	}

	// Wait for the appends that Expect has announced.
	coming := y.expected.Load()
	if y.arrived.Load() >= coming {
		return
	}

	// awaited is stored before arrived is read again, so the last arrival is either seen below or signals.
	y.awaited.Store(coming)
	defer y.awaited.Store(0)
	until := y.s.c.Clock.Mono() + most
	defer y.s.c.Clock.AfterFunc(most, y.signal).Stop()
	for y.arrived.Load() < coming && y.s.c.Clock.Mono() < until {
		<-y.came
	}
}

// timeFlush moves the usual flush time: down at once and up slowly. Stalls and waits for a processor are thus left out,
// and only a slow device makes gather sleep.
func (y *syncer) timeFlush(took time.Duration) {
	y.usual = min(took, y.usual+(took-y.usual)>>flushRiseShift)
}

func (y *syncer) signal() {
	select {
	case y.came <- struct{}{}:
	default:
	}
}

// Expect announces appends that follow each other within microseconds, so that they share a commit round: one that has
// not begun waits for them, 2 ms at the most. Every Expect is followed by one Arrived, from any goroutine, when the
// appends were made or will not be.
func (s *Store) Expect() { s.sync.expected.Add(1) }

// Arrived ends an Expect.
func (s *Store) Arrived() {
	if y := s.sync; y.arrived.Add(1) == y.awaited.Load() {
		y.signal()
	}
}
