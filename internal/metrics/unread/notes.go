package unread

import (
	"context"
	"time"

	"sekali/internal/clock"
	"sekali/meta"
	"sekali/store"
)

const (
	notesWait = 2 * time.Second // for the metadata

	// A transaction takes no further key once it has so many keys, or so many bytes.
	notesKeysMax  = 100
	notesBytesMax = 256 << 10
)

// notes is the metadata, in which a coordinator leaves its successors what the logs cannot tell after a deletion.
type notes struct {
	meta store.TierMeta // for its Txn, which works on a full disk
	clk  clock.Clock
}

// state returns the metadata as this node has it, or nil. It may wait for the store's lock.
func (n notes) state() *meta.State {
	if shared, _ := n.meta.Store.State(); shared != nil {
		return shared
	}

	own, _, _ := n.meta.MetadataStore.Snapshot(context.Background())
	return own
}

// write applies operations in order, and returns how many are known to be stored.
func (n notes) write(ctx context.Context, ops []meta.Op) (stored int) {
	if len(ops) == 0 {
		return 0
	}
	ctx, cancel := clock.WithTimeout(ctx, n.clk, notesWait)
	defer cancel()

	for stored < len(ops) {
		end, size := stored, 0
		for end < len(ops) && end-stored < notesKeysMax && size < notesBytesMax {
			size += len(ops[end].Value)
			end++
		}

		if _, err := n.meta.Txn(ctx, nil, ops[stored:end]); err != nil {
			break
		}
		stored = end
	}
	return stored
}
