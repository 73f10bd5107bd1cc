// Package metahook lets a test delay, cut off or fail one node's access to a metadata store.
package metahook

import (
	"context"

	"sekali/meta"
)

// Call names a method of the store.
type Call int

// The calls that Before sees.
const (
	Snapshot Call = iota
	Barrier
	Txn
	Watch
)

// Store wraps a metadata store. Its hooks may block, and only Before is required.
type Store struct {
	meta.MetadataStore

	// Before runs before each call. If it returns an error, the call fails with it and does not reach the store.
	Before func(context.Context, Call) error
	// Deliver runs before a watcher receives each change. An error drops the change and ends the watch.
	Deliver func(context.Context) error
	// HideOutcome runs after each transaction. If it returns true, the caller gets meta.ErrUnknown.
	HideOutcome func() bool
}

// BeforeTxn returns a Store whose hook sees only transactions, so that reads go on.
func BeforeTxn(m meta.MetadataStore, before func(context.Context) error) Store {
	return Store{MetadataStore: m, Before: func(ctx context.Context, call Call) error {
		if call != Txn {
			return nil
		}
		return before(ctx)
	}}
}

// Snapshot implements meta.MetadataStore.
func (s Store) Snapshot(ctx context.Context) (*meta.State, meta.Rev, error) {
	if err := s.Before(ctx, Snapshot); err != nil {
		return nil, 0, err
	}
	return s.MetadataStore.Snapshot(ctx)
}

// Barrier implements meta.MetadataStore.
func (s Store) Barrier(ctx context.Context) (meta.Rev, error) {
	if err := s.Before(ctx, Barrier); err != nil {
		return 0, err
	}
	return s.MetadataStore.Barrier(ctx)
}

// Txn implements meta.MetadataStore.
func (s Store) Txn(ctx context.Context, conds []meta.Cond, ops []meta.Op) (meta.Outcome, error) {
	if err := s.Before(ctx, Txn); err != nil {
		return meta.Outcome{}, err
	}
	out, err := s.MetadataStore.Txn(ctx, conds, ops)
	if s.HideOutcome != nil && s.HideOutcome() {
		return meta.Outcome{}, meta.ErrUnknown
	}
	return out, err
}

// Watch implements meta.MetadataStore.
func (s Store) Watch(ctx context.Context, after meta.Rev) (<-chan meta.Change, error) {
	if err := s.Before(ctx, Watch); err != nil {
		return nil, err
	}
	if s.Deliver == nil {
		return s.MetadataStore.Watch(ctx, after)
	}
	ctx, cancel := context.WithCancel(ctx)
	in, err := s.MetadataStore.Watch(ctx, after)
	if err != nil {
		cancel()
		return nil, err
	}
	out := make(chan meta.Change)
	go func() {
		defer close(out)
		defer cancel()
		for change := range in {
			if s.Deliver(ctx) != nil {
				return
			}
			select {
			case out <- change:
			case <-ctx.Done():
				return
			}
		}
	}()
	return out, nil
}
