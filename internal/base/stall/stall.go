// Package stall tells a slow connection from one that stands still.
//
// It asks the system how many bytes have crossed the link. The returns of Write do not tell: a write ends when its
// bytes are in the socket's buffer, and one that waits is woken only after much of that buffer has left. Only TCP
// sockets on Linux can be asked. Any other connection never counts as moving, so its time limits are fixed.
package stall

import (
	"net"
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/vfs"
)

// Least returns how many bytes must pass within a time limit to extend it: 1 KiB a second.
func Least(limit time.Duration) int64 { return max(int64(limit.Seconds()*1024), 1) }

// Meter follows one transfer. The zero value is ready for use by one goroutine.
type Meter struct {
	begun bool
	bytes int64         // at the first look, or at the last one that found progress
	until time.Duration // how far that progress has extended the limit
}

// Moving looks at nc, and reports whether it has made progress within the last limit. Call it several times per limit.
func (m *Meter) Moving(nc net.Conn, now, limit time.Duration) bool {
	switch bytes, ok := vfs.Traffic(nc); {
	case !ok:
	case !m.begun:
		m.begun, m.bytes = true, bytes
	case bytes-m.bytes >= Least(limit):
		m.bytes, m.until = bytes, now+limit
	}
	return now < m.until
}

// looks is how often a Timer looks at its connection within a limit. A quicker transfer costs no system call.
const looks = 8

// Timer is a time limit that progress on a connection extends. Any goroutine may use it.
type Timer struct {
	clk     clock.Clock
	nc      net.Conn
	expired func()

	mu          sync.Mutex
	timer       clock.Timer
	limit, ends time.Duration // a limit of 0: stopped
	meter       Meter
}

// NewTimer returns a stopped Timer.
func NewTimer(clk clock.Clock, nc net.Conn, expired func()) *Timer {
	return &Timer{clk: clk, nc: nc, expired: expired}
}

// Reset begins a transfer.
func (t *Timer) Reset(limit time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.limit, t.ends = limit, t.clk.Mono()+limit
	t.meter = Meter{}
	if t.timer == nil {
		t.timer = t.clk.AfterFunc(limit/looks, t.look)
	} else {
		t.timer.Reset(limit / looks)
	}
}

// Stop ends the transfer.
func (t *Timer) Stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.limit = 0
	if t.timer != nil {
		t.timer.Stop()
	}
}

func (t *Timer) look() {
	if t.due() {
		t.expired()
	}
}

// due reports whether the limit has passed, and otherwise schedules the next look.
func (t *Timer) due() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.limit == 0 {
		return false
	}

	now := t.clk.Mono()
	if t.meter.Moving(t.nc, now, t.limit) {
		t.ends = t.meter.until
	}
	if now < t.ends {
		t.timer.Reset(min(t.limit/looks, t.ends-now))
	}
	return now >= t.ends
}
