package sekali

import (
	"context"

	"sekali/internal/front"
)

// Trim deletes the records of one partition below an offset for good, whether or not a group has read them, and
// forgets their message ids. It returns when the new start is durable, on a cluster when it is replicated; the files go
// later. An offset at or below the start deletes nothing, and neither does -1. To delete all records, pass the
// [Bounds.Stable] of each partition.
//
// Nothing is deleted if the offset lies beyond the end, which is [ErrOutOfRange], or beyond the first record of an open
// transaction, which is [ErrRejected]. So is a topic that is only compacted, or that a mirror owns. If the topic is
// deleted during the call, the error is [ErrNotFound], and a new topic of that name keeps its records. After
// [ErrUnknownOutcome], repeat the call. With ACLs it needs Delete on the topic. For a protected topic the error is
// [ErrProtected].
func (db *DB) Trim(ctx context.Context, before Position) error {
	return db.caller.Trim(ctx, front.Position(before))
}
