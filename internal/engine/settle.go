package engine

import (
	"context"
	"fmt"
)

// Settle returns when every transaction that is open in a partition of a single node is known to its coordinator, or
// has been ended. It fails if a journal could not be read.
func (e *Engine) Settle(ctx context.Context) error {
	if !e.loaded.Load() {
		return nil
	}

	settled := make(chan struct{})
	e.txns.Reconcile(e.openTxns(), e.stillOpen, func() { close(settled) })
	select {
	case <-settled:
	case <-ctx.Done():
		return fmt.Errorf("engine: reconciling open transactions: %w", context.Cause(ctx))
	}

	if left := e.Unloaded(); len(left) > 0 {
		return fmt.Errorf("engine: the journal %s cannot be read", left[0])
	}
	return nil
}
