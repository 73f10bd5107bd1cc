package sekali

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"sekali/internal/backup"
	"sekali/internal/blob"
	"sekali/internal/blob/bucket"
	"sekali/internal/clock"
	"sekali/internal/tier/tierbackup"
	"sekali/internal/vfs"
)

// Restore makes a data directory of a backup that [DB.Backup] or sekali backup has written to the local directory from.
// It verifies the backup before it writes anything, and never changes it. When Restore returns nil, dir is durable and
// ready for [Open]. What an unfinished restore leaves there cannot be opened, and may be removed.
//
// dir must be missing or empty; else the error is [ErrInvalid]. The error is [ErrNotFound] if from holds no finished
// backup, [ErrStorage] if the backup is damaged, and [ErrFull] if dir has no room for it.
//
// Pass the options of Open. Only a backup with tiered topics needs them, to find the bucket. If that lacks records, the
// error is ErrNotFound, and only the command sekali restore can accept the loss. The new directory reads the bucket,
// but uploads nothing before sekali tier claim.
func Restore(ctx context.Context, from, dir string, o Options) error {
	config, err := o.config(dir)
	if err == nil {
		from, err = restoreSource(from, dir)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if err := ctx.Err(); err != nil {
		return restoreError(err)
	}

	disk, clk := vfs.OS(), clock.Real()
	source, err := tierbackup.Find(ctx, blob.NewDir(disk, from), "")
	if err != nil {
		return restoreError(err)
	}

	openTier := func() (blob.Store, error) {
		if config.Tier().URL == "" {
			return nil, nil
		}
		return bucket.Open(config.Tier().Config, disk, clk)
	}
	done, err := tierbackup.Restore(ctx, tierbackup.Options{
		From: source, FS: disk, Dir: config.Store.Dir, Now: clk.Wall(), VerifyFirst: true, OpenTier: openTier,
	})
	if err != nil {
		return restoreError(err)
	}

	for _, doubt := range done.Doubts {
		config.Log.Warn(doubt, "backup", from)
	}
	if done.Tiered {
		config.Log.Warn("the restored directory only reads its bucket until it takes it over", "dir", dir,
			"help", "sekali tier claim")
	}
	return nil
}

// restoreSource checks the two names of a restore, and returns the absolute path of the backup.
func restoreSource(from, dir string) (string, error) {
	if from == "" {
		return "", errors.New("the name of the backup's directory is empty")
	}
	if err := errors.Join(bucket.RequireLocal(from), bucket.RequireLocal(dir)); err != nil {
		return "", err
	}
	return filepath.Abs(from)
}

func restoreError(err error) error {
	switch {
	case errors.Is(err, backup.ErrTarget):
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	case errors.Is(err, tierbackup.ErrAmbiguous), errors.Is(err, tierbackup.ErrForked):
		return fmt.Errorf("%w: use the command sekali restore: %w", ErrInvalid, err)
	case errors.Is(err, tierbackup.ErrObjectsMissing):
		return fmt.Errorf("%w: only the command sekali restore can go on: %w", ErrNotFound, err)
	case errors.Is(err, backup.ErrDamaged):
		return fmt.Errorf("%w: %w", ErrStorage, err)
	case errors.Is(err, backup.ErrNone), errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: %w", ErrNotFound, err)
	case vfs.IsNoSpace(err):
		return fmt.Errorf("%w: %w", ErrFull, err)
	}
	return fmt.Errorf("sekali: restore: %w", err)
}
