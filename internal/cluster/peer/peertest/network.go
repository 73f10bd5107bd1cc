// Package peertest is a peer.Net in memory, with scripted faults. Messages pass as encoded frames. It takes its time
// from a clock.Clock and blocks only on channels and briefly on a mutex, so it runs in a testing/synctest bubble.
package peertest

import (
	"sync"
	"time"

	"sekali/internal/base/buf"
	"sekali/internal/clock"
	"sekali/internal/cluster/peer"
)

// Timers of the simulated links.
const (
	Silence = 2 * time.Second       // a link breaks after so long without passing both ways
	Redial  = 10 * time.Millisecond // a broken link returns no sooner
)

// Network joins any number of nodes. Its methods may be called from any goroutine; all but Close from a Handler too.
type Network struct {
	clock clock.Clock
	pool  *buf.Pool
	wg    sync.WaitGroup

	mu     sync.Mutex
	nodes  map[int32]*Node // the latest incarnation of each id
	links  []*link
	routes map[[2]int32]*route
	filter func(from, to int32, m peer.Message) time.Duration
	timer  clock.Timer
	wakeAt time.Duration // of the timer; never if it is not armed
	closed bool
}

// New makes a network without nodes. It must be closed.
func New(c clock.Clock) *Network {
	return &Network{
		clock: c, pool: buf.New(16 << 20), nodes: map[int32]*Node{}, routes: map[[2]int32]*route{}, wakeAt: never,
	}
}

// change applies fn and then all that follows from it.
func (w *Network) change(fn func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	fn()
	w.settle()
}

// Start returns a new incarnation of a node. The one before ends as by PowerOff.
func (w *Network) Start(id int32) *Node {
	n := &Node{w: w, id: id, known: map[int32]*Node{}, inboxes: map[int32]*inbox{}}
	w.change(func() {
		if old := w.nodes[id]; old != nil {
			old.end(off)
		} else {
			w.addLinks(id)
		}
		w.nodes[id] = n
	})
	return n
}

// Kill ends a node as kill -9 does: peers that can reach its machine learn at once that it is gone.
func (w *Network) Kill(id int32) { w.change(func() { w.nodes[id].end(killed) }) }

// PowerOff ends a node silently: its links break after Silence, and it is reported gone when its next incarnation is
// reached.
func (w *Network) PowerOff(id int32) { w.change(func() { w.nodes[id].end(off) }) }

// Cut drops what goes from one node to another. As over TCP, frames of the link are held and arrive if the cut heals
// before the link breaks. Heartbeats are lost, in that direction only.
func (w *Network) Cut(from, to int32) { w.change(func() { w.route(from, to).cut = true }) }

// Heal undoes Cut.
func (w *Network) Heal(from, to int32) { w.change(func() { w.route(from, to).cut = false }) }

// Isolate cuts a node from all others that were started, both ways.
func (w *Network) Isolate(id int32) {
	w.change(func() {
		for other := range w.nodes {
			w.route(id, other).cut, w.route(other, id).cut = true, true
		}
	})
}

// HealAll undoes every Cut and Isolate. Delays stay.
func (w *Network) HealAll() {
	w.change(func() {
		for _, r := range w.routes {
			r.cut = false
		}
	})
}

// Delay sets how long messages sent from now on take from one node to another. Their order is kept.
func (w *Network) Delay(from, to int32, d time.Duration) {
	w.change(func() { w.route(from, to).delay = d })
}

// Reset breaks the link between two nodes and loses what is in flight.
func (w *Network) Reset(a, b int32) {
	w.change(func() {
		if l := w.link(a, b); l != nil {
			w.breakLink(l)
			w.route(a, b).beats, w.route(b, a).beats = nil, nil
		}
	})
}

// Filter shows fn every message as it is sent, in the sender's goroutine, and delays the message by the result; later
// ones on its connection wait behind it. fn must not keep m. A nil fn removes the filter.
func (w *Network) Filter(fn func(from, to int32, m peer.Message) time.Duration) {
	w.change(func() { w.filter = fn })
}

// Close ends all nodes and waits for the Handlers that are running.
func (w *Network) Close() {
	w.change(func() {
		w.closed = true
		if w.timer != nil {
			w.timer.Stop()
		}
		for _, n := range w.nodes {
			n.end(off)
		}
	})
	w.wg.Wait()
}
