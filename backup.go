package sekali

import (
	"context"
	"errors"
	"fmt"
)

// Backup copies the data directory of [Open] into dir, while other calls go on. It returns nil when the whole backup is
// durable. The backup has every record that was acknowledged before the call, and each transaction whole or not at all.
// It cannot be opened as it is: [Restore], or the command sekali restore, makes a data directory of it.
//
// For the old records of a tiered topic it refers to the bucket. If that lacks some, the error is [ErrNotFound]; the
// backup is finished all the same, and worth keeping.
//
// dir must be a local directory outside the data directory, and missing or empty; else the error is [ErrInvalid]. What
// an unfinished backup leaves there is never taken for a whole one, and may be removed. While another backup runs or a
// partition is offline, the error is [ErrRejected]. Without space for it, the error is [ErrFull].
//
// After [Connect] the error matches ErrRejected and [errors.ErrUnsupported], since a daemon gives its files to no
// network client. Run sekali backup on its machine.
func (db *DB) Backup(ctx context.Context, dir string) error {
	if db.backup == nil {
		return fmt.Errorf("%w: %w: a daemon gives backups only on its own machine; run sekali backup there",
			ErrRejected, errors.ErrUnsupported)
	}
	return db.backup(ctx, dir)
}
