package broker

import (
	"context"
	"time"

	"sekali/internal/clock"
)

const (
	// orphansWait bounds EndOrphans, since a full disk or an offline partition may keep an abort from completing.
	orphansWait = 5 * time.Second
	orphansPoll = time.Millisecond
)

// EndOrphans waits until a single node has aborted the transactions that the writers in its last process have left
// open. The node does that by itself soon after its start; this is for a program that reads at once.
func (s *Server) EndOrphans(ctx context.Context) {
	ctx, cancel := clock.WithTimeout(ctx, s.clk, orphansWait)
	defer cancel()

	for s.engine.Txns().EndOrphans(ctx) {
		clock.SleepUnless(s.clk, orphansPoll, ctx.Done())
		if ctx.Err() != nil {
			return
		}
	}
}
