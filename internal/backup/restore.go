package backup

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path"

	"sekali/internal/base/retention"
	"sekali/internal/blob"
	"sekali/internal/storage/store"
	"sekali/internal/tier/stored"
	"sekali/internal/vfs"
	"sekali/meta"
)

// Size is the bytes of all files of a backup.
func (m *Manifest) Size(fs vfs.FS, dir string) (n int64, err error) {
	for _, e := range m.files {
		st, err := fs.Stat(path.Join(dir, e.name))
		if err != nil {
			return 0, fmt.Errorf("backup: %w: %w", ErrDamaged, err)
		}
		n += st.Size
	}
	return n, nil
}

// Verify reads every file of a backup and returns an error that is ErrDamaged if one of them is not what the manifest
// says; it names up to ten of them. count is told of the bytes read.
func (m *Manifest) Verify(ctx context.Context, fs vfs.FS, dir string, count func(bytes int64)) error {
	var errs []error
	piece := make([]byte, pieceLen)
	for _, e := range m.files {
		if err := ctx.Err(); err != nil {
			return err
		}
		s, err := checksum(fs, path.Join(dir, e.name), piece, count)
		if err == nil && s != e.sum {
			err = errors.New("its checksum is another")
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", e.name, err))
		}
		if len(errs) == damagedMax {
			errs = append(errs, errors.New("and perhaps more"))
			break
		}
	}
	if len(errs) > 0 {
		return fmt.Errorf("backup: %s: %w:\n%w", dir, ErrDamaged, errors.Join(errs...))
	}
	return nil
}

// damagedMax is how many damaged files an error names.
const damagedMax = 10

func checksum(fs vfs.FS, name string, piece []byte, count func(int64)) (s sum, err error) {
	f, err := fs.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return s, err
	}
	hash := sha256.New()
	_, err = io.CopyBuffer(hash, &reader{f: f, count: count}, piece)
	return sum(hash.Sum(nil)), errors.Join(err, f.Close())
}

// reader reads a file from its beginning.
type reader struct {
	f     vfs.File
	pos   int64
	count func(int64)
}

// Read implements io.Reader.
func (r *reader) Read(p []byte) (int, error) {
	n, err := r.f.ReadAt(p, r.pos)
	r.pos += int64(n)
	r.count(int64(n))
	return n, err
}

// Restore makes a data directory of a backup, in a directory that is missing or empty. Everything is verified before
// anything is written, and again on the way. The new directory can be served when Restore has returned nil, and not
// before: it begins a life of its own (store.Renew). now is wall milliseconds; count is told of bytes read and written,
// three times the size of the backup in all.
func Restore(ctx context.Context, fs vfs.FS, from, to string, now int64, count func(bytes int64)) (*Manifest, error) {
	if err := Vacant(fs, to); err != nil {
		return nil, err
	}
	m, err := ReadManifest(fs, from)
	if err != nil {
		return nil, err
	}
	s, err := Location{Bucket: blob.NewDir(fs, from), Serial: true}.Open(ctx)
	if err != nil {
		return nil, err
	}
	if err := m.Verify(ctx, fs, from, count); err != nil {
		return nil, err
	}
	err = s.Restore(ctx, fs, to, now, func(n int64) { count(2 * n) }, func() error {
		if state, _, err := meta.Read(to, fs); err == nil && stored.InUse(state) {
			return errors.New("the backup has tiered topics, for which only sekali restore finds the bucket")
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return m, nil
}

// Restore is like the function of that name, but verifies only on the way, and counts each byte once. amend may change
// the directory when its files are durable, before it can be served.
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
