package trio

import (
	"context"
	"fmt"
	"time"

	"sekali/internal/testkit/metahook"
	"sekali/meta"
)

// metaAccess is one process's way to the metadata store, with the faults of its machine.
type metaAccess struct {
	meta.MetadataStore
	p *process
}

func (p *process) metadata() meta.MetadataStore {
	a := metaAccess{p.w.meta, p}
	return metahook.Store{MetadataStore: a, Before: a.before, Deliver: a.deliver}
}

// reach waits until the process may use the store.
func (a metaAccess) reach(ctx context.Context) error {
	for {
		a.p.awake()
		left := max(a.p.metaCut.left(), a.p.w.noQuorum.left())
		if err := a.wait(ctx, left); err != nil || left == 0 {
			return err
		}
	}
}

func (a metaAccess) wait(ctx context.Context, d time.Duration) error {
	if d > 0 {
		timer := time.NewTimer(d)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-ctx.Done():
		case <-a.p.ctx.Done():
		}
	}
	if a.p.dead() {
		return meta.ErrClosed
	}
	return ctx.Err()
}

// Txn sends a transaction on its way. It arrives even if its caller has given up or died by then.
func (a metaAccess) Txn(ctx context.Context, conds []meta.Cond, ops []meta.Op) (meta.Outcome, error) {
	w, done := a.p.w, make(chan struct{})
	var out meta.Outcome
	var err error
	w.metaWrites.Add(1)
	w.running.Go(func() {
		defer close(done)
		defer w.metaWrites.Add(-1)
		w.sleep(upTo(w.rand, 3*ms) + a.p.txnsHeld.left() + upTo(w.rand, a.p.txnsHeld.left()/8))
		out, err = a.MetadataStore.Txn(context.Background(), conds, ops)
		if out.Applied && (ctx.Err() != nil || a.p.dead()) {
			w.count(lateTransactions)
		}
	})
	select {
	case <-done:
	case <-ctx.Done():
		return meta.Outcome{}, fmt.Errorf("%w: %w", meta.ErrUnknown, ctx.Err())
	case <-a.p.ctx.Done():
		return meta.Outcome{}, meta.ErrUnknown
	}
	if a.p.awake(); a.p.outcomesHidden.left() > 0 {
		w.count(hiddenOutcomes)
		return meta.Outcome{}, meta.ErrUnknown
	}
	return out, err
}

func (a metaAccess) before(ctx context.Context, call metahook.Call) error {
	err := a.reach(ctx)
	if err == nil && call == metahook.Watch && a.p.compacted.Swap(false) {
		a.p.w.count(reloads)
		return meta.ErrCompacted
	}
	return err
}

// deliver holds a change until the process may have it. A compaction ends the watch, and fails the next one.
func (a metaAccess) deliver(ctx context.Context) error {
	lag := upTo(a.p.w.rand, 2*ms) + a.p.viewHeld.left()
	if a.wait(ctx, lag) != nil || a.reach(ctx) != nil || a.p.compacted.Load() {
		return meta.ErrClosed
	}
	return nil
}
