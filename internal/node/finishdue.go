package node

import (
	"context"
	"time"

	"sekali/internal/clock"
	"sekali/internal/vfs"
)

const (
	// briefRun is the length below which a run may end before its timers have done what is due.
	briefRun = time.Minute

	// What FinishDue may add to a stop, for the coordinators and for the logs.
	finishCoordinators = time.Second
	finishLogs         = 3 * time.Second

	finishPause = time.Millisecond // while a journal is written
)

// Finishing reports whether FinishDue has left the work of the logs to Close.
func (n *Node) Finishing() bool { return n.finishing.Load() }

// FinishDue ends a brief run of a single node with the work that its timers would have done: that of the coordinators
// now, and that of the logs in Close. It comes before any coordinator is closed, and ends with ctx.
//
// A cluster node leaves that work to the next leader, whose settings are confirmed. Under a simulated clock nothing is
// done, since nobody would advance it to the limits.
func (n *Node) FinishDue(ctx context.Context) {
	brief := n.clk.Mono()-n.opened < briefRun
	if !brief || n.member != nil || clock.Simulated(n.clk) || vfs.Lost(n.lock) {
		return
	}
	n.finishing.Store(true)

	ctx, cancel := clock.WithTimeout(ctx, n.clk, finishCoordinators)
	defer cancel()

	n.engine.Txns().FinishDue(ctx)
	for n.engine.Groups().FinishDue(ctx) && clock.SleepUnless(n.clk, finishPause, ctx.Done()) {
	}
}
