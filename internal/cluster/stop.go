package cluster

import (
	"context"

	"sekali/internal/clock"
)

// stage is how far a node has come with an orderly stop.
type stage int

const (
	running stage = iota
	draining
	leaving
)

// Drain makes the controller move this node's leaderships and take it out of the ISRs, and returns when nothing more
// can be moved. The node goes on serving meanwhile. Without a majority it returns ErrNoQuorum instead of waiting.
func (a *Agent) Drain(ctx context.Context) error {
	return a.stop(ctx, draining, func(v *View, n *Node) bool { return n.Draining && drained(v, n.ID) })
}

// Leave fences this node for the rest of the process, so that nobody has to find out that it has stopped.
func (a *Agent) Leave(ctx context.Context) error {
	return a.stop(ctx, leaving, func(*View, *Node) bool { return false })
}

// drained reports whether the controller has nothing left to take from a draining node.
func drained(v *View, id int32) bool {
	for p := range v.Partitions() {
		if p.InISR(id) && reconcile(v, p, p.Floor, false) != nil {
			return false
		}
	}
	return true
}

// stop waits until this process is not live, or done holds.
func (a *Agent) stop(ctx context.Context, to stage, done func(*View, *Node) bool) error {
	a.mu.Lock()
	a.stopping = max(a.stopping, to)
	a.mu.Unlock()
	a.wakeMember.send()

	finished := func(v *View) bool {
		n := v.Node(a.cfg.ID)
		return n == nil || n.Epoch != a.Epoch() || !n.Live || done(v, n)
	}
	for { // the wait is cut into heartbeats, to notice that the majority is lost
		step, cancel := clock.WithTimeout(ctx, a.cfg.Clock, a.cfg.Timers.Heartbeat)
		err := a.await(step, finished)
		cancel()

		a.mu.Lock()
		quorum := a.detector.hearsMajority(a.now()) && a.detector.reachesMeta(a.now())
		a.mu.Unlock()

		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case a.ctx.Err() != nil:
			return context.Cause(a.ctx)
		case !quorum:
			return ErrNoQuorum
		}
	}
}
