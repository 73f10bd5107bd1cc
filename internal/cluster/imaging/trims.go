package imaging

import (
	"fmt"
	"sync"
	"sync/atomic"

	"sekali/internal/clock"
)

// An application trims its input once the outputs are written. A backup whose log start is newer than its image of the
// outputs would have neither. So trims wait from before the first image until the metadata is read, which has the log
// starts of tiered partitions. One that is already under way does no harm: its outputs are older than every image.

// TrimGate makes a node's trims wait for backups. The zero value is open. Any goroutine may use it.
type TrimGate struct {
	passed atomic.Int64

	mu     sync.Mutex
	holds  int
	opened chan struct{} // closed when the last hold ends
}

// Hold closes the gate until release is called, which may happen more than once.
func (g *TrimGate) Hold() (release func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.holds == 0 {
		g.opened = make(chan struct{})
	}
	g.holds++

	return sync.OnceFunc(func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.holds--
		if g.holds == 0 {
			close(g.opened)
		}
	})
}

// Pass returns once the gate has been open.
func (g *TrimGate) Pass() {
	g.mu.Lock()
	opened := g.opened
	g.mu.Unlock()

	if opened != nil {
		<-opened
	}
	g.passed.Add(1)
}

// trimHold is a session's hold on the TrimGate. The zero value holds nothing.
type trimHold struct {
	gate   *TrimGate
	passed int64 // before the hold
	timer  clock.Timer
	resume func()
}

// holdTrims closes the gate for holdMax at most.
func (n *session) holdTrims() {
	n.trims.end()

	gate := n.s.c.Trims
	n.trims = trimHold{gate: gate, passed: gate.passed.Load(), resume: gate.Hold()}
	n.trims.timer = n.s.c.Clock.AfterFunc(holdMax, n.trims.resume)
}

// release ends the hold, and fails if it has run out and let a trim pass.
func (h trimHold) release() error {
	if ranOut := h.end(); ranOut && h.gate.passed.Load() != h.passed {
		return fmt.Errorf("its images took more than %v, and a topic was trimmed meanwhile", holdMax)
	}
	return nil
}

func (h trimHold) end() (ranOut bool) {
	if h.gate == nil {
		return false
	}

	defer h.resume()
	return !h.timer.Stop()
}
