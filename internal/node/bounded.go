package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"sekali/internal/clock"
	"sekali/internal/storage/store"
	"sekali/meta"
)

// boundedMeta ends each call after a timeout with an error that wraps store.ErrNoQuorum, for users of the metadata
// store that set no deadline of their own.
type boundedMeta struct {
	meta.MetadataStore
	clk     clock.Clock
	timeout time.Duration
}

func (b boundedMeta) call(parent context.Context, fn func(context.Context) error) error {
	ctx, cancel := clock.WithTimeout(parent, b.clk, b.timeout)
	defer cancel()

	// Only the end of this timeout is translated. ErrUnknown stays in the error, since the change may have been applied.
	switch err := fn(ctx); {
	case err == nil || ctx.Err() == nil || parent.Err() != nil:
		return err
	case errors.Is(err, meta.ErrUnknown):
		return fmt.Errorf("%w: %w", store.ErrNoQuorum, meta.ErrUnknown)
	}
	return store.ErrNoQuorum
}

func (b boundedMeta) Snapshot(ctx context.Context) (state *meta.State, rev meta.Rev, err error) {
	err = b.call(ctx, func(ctx context.Context) error {
		state, rev, err = b.MetadataStore.Snapshot(ctx)
		return err
	})
	return state, rev, err
}

func (b boundedMeta) Txn(ctx context.Context, conds []meta.Cond, then []meta.Op) (out meta.Outcome, err error) {
	err = b.call(ctx, func(ctx context.Context) error {
		out, err = b.MetadataStore.Txn(ctx, conds, then)
		return err
	})
	return out, err
}

func (b boundedMeta) Barrier(ctx context.Context) (rev meta.Rev, err error) {
	err = b.call(ctx, func(ctx context.Context) error {
		rev, err = b.MetadataStore.Barrier(ctx)
		return err
	})
	return rev, err
}
