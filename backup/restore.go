package backup

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path"

	"sekali/internal/vfs"
	"sekali/store"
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
	size, err := m.Size(fs, from)
	if err != nil {
		return nil, err
	}
	if err := m.Verify(ctx, fs, from, count); err != nil {
		return nil, err
	}
	t, err := newTarget(fs, to, size, count)
	if err != nil {
		return nil, err
	}
	defer t.abandon()
	err = t.restore(ctx, m, from)
	if err == nil {
		err = t.sync()
	}
	if err == nil {
		err = store.Renew(ctx, fs, to, now, m.age(now))
	}
	if err == nil {
		err = fs.Remove(path.Join(to, store.ManifestFile))
	}
	if err == nil {
		err = fs.SyncDir(to)
	}
	if err != nil {
		return nil, fmt.Errorf("backup: %s is not finished and may be removed: %w", to, err)
	}
	return m, nil
}

func (t *target) restore(ctx context.Context, m *Manifest, from string) error {
	for _, e := range m.files {
		if err := ctx.Err(); err != nil {
			return err
		}
		f, err := t.fs.OpenFile(path.Join(from, e.name), os.O_RDONLY, 0)
		if err != nil {
			return err
		}
		s, err := t.put(e.name, &reader{f: f, count: t.count})
		if err == nil && s != e.sum {
			err = fmt.Errorf("%w: %s has changed since it was verified", ErrDamaged, e.name)
		}
		if err = errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	return nil
}
