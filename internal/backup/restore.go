package backup

import (
	"context"
	"errors"
	"fmt"
	"path"

	"sekali/internal/base/retention"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

// Restore makes a data directory of the backup, in a directory that is missing or empty, and verifies each file on the
// way. The directory can be served only when Restore has returned nil, and begins a life of its own (store.Renew).
// now is wall milliseconds, and count is told of the bytes written. amend may change the directory when its files are
// durable, before it can be served.
func (s *Source) Restore(ctx context.Context, fs vfs.FS, to string, now int64, count func(int64), amend func() error,
) error {
	t, err := newTarget(fs, to, s.Size, count)
	if err != nil {
		return err
	}
	defer t.abandon()
	err = s.Files(ctx, func(string) bool { return true }, t.write)
	if err == nil {
		err = t.sync()
	}
	if err == nil {
		err = amend()
	}
	if err == nil {
		err = store.Renew(ctx, fs, to, now, s.Manifest.age(now))
	}
	if err == nil {
		err = markRestored(ctx, fs, to)
	}
	if err == nil {
		err = fs.Remove(path.Join(to, store.ManifestFile))
	}
	if err == nil {
		err = fs.SyncDir(to)
	}
	if err != nil {
		return fmt.Errorf("backup: %s is not finished and may be removed: %w", to, err)
	}
	return nil
}

// markRestored makes the first start check its settings against those that the metadata has recorded.
func markRestored(ctx context.Context, fs vfs.FS, dir string) error {
	m, closer, err := meta.Open(dir, fs, nil)
	if err != nil {
		return err
	}
	_, err = m.Txn(ctx, nil, []meta.Op{{Key: retention.RestoredKey, Value: []byte("1")}})
	return errors.Join(err, closer.Close())
}
