package node

import (
	"context"
	"errors"
	"io"
	"time"

	"sekali/internal/clock"
)

// settleMax bounds the reconciliation, which does not end while a write that it needs fails.
const settleMax = time.Minute

// Settle opens a single node, lets its reconciliation end, and closes it cleanly but for the lock, which it returns.
// No timer runs meanwhile, so nothing expires or is deleted. It fails if a partition is offline.
func Settle(ctx context.Context, c Config) (lock io.Closer, err error) {
	c.Store.Clean.Off = true
	n := newNode(c)
	n.settling = true

	err = n.assemble(ctx)
	if err == nil {
		settling, cancel := clock.WithTimeout(ctx, n.clk, settleMax)
		err = n.engine.Settle(settling)
		cancel()
	}

	lock, n.lock = n.lock, nil // so that Close does not release it
	err = errors.Join(err, n.Close(ctx))
	if err != nil && lock != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, err
}
