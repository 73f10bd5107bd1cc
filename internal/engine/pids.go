package engine

import (
	"context"
	"fmt"

	"sekali/coord"
	"sekali/internal/clock"
	"sekali/internal/storage/store"
	"sekali/meta"
)

// pidBlocks reserves blocks of producer ids in the metadata store (coord.PIDs): the one durable counter moves before an
// id of the block is handed out, and after any start the ids go on at the counter. Owner: the Engine's
// coord.ProducerIDs.
type pidBlocks struct {
	meta meta.MetadataStore
	clk  clock.Clock
}

var _ coord.PIDs = pidBlocks{}

// Reserve moves the counter by n and returns where it stood; the move is durable before it returns. An outcome that is
// not known (meta.ErrUnknown) is an error: the ids may be reserved, and then stay unused.
func (p pidBlocks) Reserve(n int64) (int64, error) {
	first, err := store.ReservePIDs(context.Background(), p.meta, p.clk.Wall(), n)
	if err != nil {
		return 0, fmt.Errorf("engine: reserve %d producer ids: %w", n, err)
	}
	return first, nil
}

// quorumBlocks is pidBlocks on a cluster node, where the metadata store may not respond: a reservation ends at
// Cluster.Timeout, and when the engine closes.
type quorumBlocks struct{ e *Engine }

// Reserve implements coord.PIDs.
func (q quorumBlocks) Reserve(n int64) (int64, error) {
	ctx, cancel := context.WithCancel(q.e.stopping)
	defer cancel()
	defer q.e.clk.AfterFunc(q.e.cluster.Timeout, cancel).Stop()
	first, err := store.ReservePIDs(ctx, q.e.c.Meta, q.e.clk.Wall(), n)
	if err != nil && ctx.Err() != nil {
		err = store.ErrNoQuorum
	}
	if err != nil {
		return 0, fmt.Errorf("engine: reserve %d producer ids: %w", n, err)
	}
	return first, nil
}

// reportedBlocks reports the first of a series of failed reservations. Producers only hear that the coordinator is
// loading, so nothing else tells the operator of the cause, which may need a restart.
type reportedBlocks struct {
	coord.PIDs
	fault   func(what string, err error)
	failing bool
}

// Reserve implements coord.PIDs, whose calls do not overlap.
func (r *reportedBlocks) Reserve(n int64) (int64, error) {
	first, err := r.PIDs.Reserve(n)
	if err != nil && !r.failing {
		r.fault("producer ids", err)
	}

	r.failing = err != nil
	return first, err
}
