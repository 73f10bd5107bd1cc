// Package notes keeps in the metadata what the logs cannot tell after a deletion.
package notes

import (
	"context"
	"time"

	"sekali/internal/clock"
	"sekali/internal/storage/store"
	"sekali/meta"
)

const (
	// Wait bounds a call to the metadata.
	Wait = 2 * time.Second

	// A transaction takes no further key once it has so many keys, or so many bytes.
	keysMax  = 100
	bytesMax = 256 << 10
)

// Store is the metadata, in which a node leaves notes for its successors.
type Store struct {
	Meta  store.TierMeta // for its Txn, which works on a full disk
	Clock clock.Clock
}

// State returns the metadata as this node has it, or nil. It may wait for the store's lock.
func (n Store) State() *meta.State {
	if shared, _ := n.Meta.Store.State(); shared != nil {
		return shared
	}

	own, _, _ := n.Meta.MetadataStore.Snapshot(context.Background())
	return own
}

// Write applies operations in order, and returns how many are known to be stored.
func (n Store) Write(ctx context.Context, ops []meta.Op) (stored int) {
	if len(ops) == 0 {
		return 0
	}
	ctx, cancel := clock.WithTimeout(ctx, n.Clock, Wait)
	defer cancel()

	for stored < len(ops) {
		end, size := stored, 0
		for end < len(ops) && end-stored < keysMax && size < bytesMax {
			size += len(ops[end].Value)
			end++
		}

		if _, err := n.Meta.Txn(ctx, nil, ops[stored:end]); err != nil {
			break
		}
		stored = end
	}
	return stored
}
