package replica

import (
	"sync"
	"sync/atomic"

	"sekali/internal/clock"
)

// watchdogLooks is how often the watchdog looks within Timers.SlowFlush. A process that was merely suspended has moved
// on by the second look.
const watchdogLooks = 4

// watchdog notices a disk whose writes hang. They hold up the manager's goroutine itself, while the node's heartbeats
// go on.
type watchdog struct {
	edges atomic.Int64 // beginnings and ends of passes: odd during one
	armed atomic.Bool

	mu    sync.Mutex
	timer clock.Timer
	seen  int64 // edges at the last look
	stuck int   // looks since they changed
}

// watchedPass is pass under the watchdog, whose timer runs only while there are passes.
func (m *Manager) watchedPass() {
	d := &m.watchdog
	d.edges.Add(1)
	if !d.armed.Load() {
		d.mu.Lock()
		m.armWatchdog()
		d.mu.Unlock()
	}

	m.pass()
	d.edges.Add(1)
}

// armWatchdog is called under watchdog.mu.
func (m *Manager) armWatchdog() {
	m.watchdog.armed.Store(true)
	if m.watchdog.timer != nil {
		m.watchdog.timer.Stop()
	}
	m.watchdog.timer = m.cfg.Clock.AfterFunc(m.cfg.Timers.SlowFlush/watchdogLooks, m.look)
}

// look is the watchdog's timer. It counts for how many looks one pass has lasted, and reports a disk that holds it up.
func (m *Manager) look() {
	d := &m.watchdog
	d.mu.Lock()
	defer d.mu.Unlock()

	d.armed.Store(false) // before the edges are read: a pass that begins later arms it
	edges := d.edges.Load()
	d.stuck++
	if edges != d.seen {
		d.seen, d.stuck = edges, 0
	}
	if edges%2 == 0 || m.stopped() {
		return
	}

	m.armWatchdog()
	if d.stuck > 0 {
		m.cfg.Agent.SuspectDisks() // early, so that the other disks have been timed when this one is judged
	}
	if d.stuck >= watchdogLooks {
		m.cfg.Agent.WriteHangs()
	}
}

func (d *watchdog) stop() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.timer != nil {
		d.timer.Stop()
	}
}
