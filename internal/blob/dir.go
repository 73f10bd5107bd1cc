package blob

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
	"sync/atomic"

	"sekali/internal/vfs"
)

const (
	// partialDir holds the files of objects that are still being written.
	partialDir = ".partial"
	// abandonedAfter is how many milliseconds a partial file stays unchanged before it is removed. Should its writer be
	// alive after all, its Put fails.
	abandonedAfter = 10 * 60 * 1000
	pieceLen       = 1 << 20
	// moveAttempts bounds the race with a Delete that removes the directory of the new object as empty.
	moveAttempts = 8
)

// Dir is a Store with a file for each object. Several processes may share it.
type Dir struct {
	fs   vfs.FS
	root string
	puts atomic.Int64
}

// NewDir returns the store at root. The first Put creates the directory, open to its owner alone.
func NewDir(fsys vfs.FS, root string) *Dir { return &Dir{fs: fsys, root: path.Clean(root)} }

// String implements Store.
func (d *Dir) String() string { return "file://" + d.root }

// Put implements Store.
func (d *Dir) Put(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	if err := cmp.Or(CheckName(name), ctx.Err()); err != nil {
		return err
	}

	f, partial, err := d.createPartial(name)
	if err != nil {
		return err
	}
	d.removeAbandoned(partial)

	err = errors.Join(fill(ctx, f, body, size), f.Close())
	if err == nil {
		err = d.move(partial, name)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("%s/%s: %w", d, name, err), vfs.IgnoreMissing(d.fs.Remove(partial)))
	}

	// Whoever created the directories on the way may not have flushed them yet.
	for dir := name; dir != "."; {
		dir = path.Dir(dir)
		if err := d.fs.SyncDir(path.Join(d.root, dir)); err != nil {
			return err
		}
	}
	return d.fs.SyncDir(path.Dir(partial))
}

func (d *Dir) createPartial(name string) (vfs.File, string, error) {
	dir := path.Join(d.root, partialDir)
	if err := d.create(dir); err != nil {
		return nil, "", err
	}

	for {
		partial := fmt.Sprintf("%s/%.12x-%d", dir, sha256.Sum256([]byte(name)), d.puts.Add(1))
		f, err := d.fs.OpenFile(partial, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
		if !errors.Is(err, fs.ErrExist) {
			return f, partial, err
		}
	}
}

// create makes the root durable before the directory of partial files appears, which thus vouches for it.
func (d *Dir) create(partials string) error {
	if there, err := vfs.Exists(d.fs, partials); there || err != nil {
		return err
	}
	if err := vfs.MkdirAllSync(d.fs, d.root, 0o700); err != nil {
		return err
	}

	// A parent that we may not read was set up by somebody else.
	if err := d.fs.SyncDir(path.Dir(d.root)); err != nil && !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return vfs.MkdirAllSync(d.fs, partials, 0o700)
}

// removeAbandoned removes what crashed writers left. The fresh file gives the time by the file system's own clock. What
// fails is tried again by the next Put.
func (d *Dir) removeAbandoned(fresh string) {
	dir := path.Dir(fresh)
	names, _ := d.fs.ReadDir(dir)
	now, _ := d.fs.Stat(fresh)
	for _, name := range names {
		if info, err := d.fs.Stat(path.Join(dir, name)); err == nil && info.Changed < now.Changed-abandonedAfter {
			_ = d.fs.Remove(path.Join(dir, name))
		}
	}
}

func fill(ctx context.Context, f vfs.File, body io.ReaderAt, size int64) error {
	piece := make([]byte, min(size, pieceLen))
	for pos := int64(0); pos < size; pos += pieceLen {
		piece = piece[:min(size-pos, pieceLen)]
		if err := cmp.Or(ctx.Err(), readFull(body, piece, pos)); err != nil {
			return err
		}
		if _, err := f.WriteAt(piece, pos); err != nil {
			return err
		}
		// One large flush at the end would stall the flushes of logs on the same disk.
		if err := f.StartWriteback(pos, int64(len(piece))); err != nil {
			return err
		}
	}
	return f.Datasync()
}

func readFull(r io.ReaderAt, b []byte, off int64) error {
	n, err := r.ReadAt(b, off)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if n < len(b) {
		return io.ErrUnexpectedEOF
	}
	return nil
}

func (d *Dir) move(partial, name string) (err error) {
	to := path.Join(d.root, name)
	for range moveAttempts {
		err = d.fs.MkdirAll(path.Dir(to), 0o700)
		if err == nil {
			err = d.fs.Rename(partial, to)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return err
}

// Get implements Store.
func (d *Dir) Get(ctx context.Context, name string, off, n int64) ([]byte, error) {
	if err := cmp.Or(CheckName(name), ctx.Err()); err != nil {
		return nil, err
	}

	f, err := d.fs.OpenFile(path.Join(d.root, name), os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s/%s: %w", d, name, ErrNotFound)
	}
	if err != nil {
		return nil, err
	}

	b, err := readRange(f, off, n)
	err = errors.Join(err, f.Close())
	if err != nil {
		return nil, fmt.Errorf("%s/%s: %w", d, name, err)
	}
	return b, nil
}

func readRange(f vfs.File, off, n int64) ([]byte, error) {
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if off < 0 || off > size || n > size-off {
		return nil, io.ErrUnexpectedEOF
	}
	if n < 0 {
		n = size - off
	}

	b := make([]byte, n)
	return b, readFull(f, b, off)
}

// List implements Store. A missing directory is an empty store.
func (d *Dir) List(ctx context.Context, prefix string) ([]Object, error) {
	return Collect(ctx, d, prefix)
}

// Walk implements Store.
func (d *Dir) Walk(ctx context.Context, prefix string, visit func(Object) error) error {
	dir, _ := path.Split(prefix)
	if dir != "" {
		if err := CheckName(dir[:len(dir)-1]); err != nil {
			return err
		}
	}
	return d.walk(ctx, dir, prefix, visit)
}

// walk visits the objects below dir, which is empty or ends with a slash. What vanishes meanwhile is left out.
func (d *Dir) walk(ctx context.Context, dir, prefix string, visit func(Object) error) error {
	names, err := d.fs.ReadDir(path.Join(d.root, dir))
	if err := cmp.Or(ctx.Err(), vfs.IgnoreMissing(err)); err != nil {
		return err
	}

	for _, name := range names {
		name = dir + name
		if !strings.HasPrefix(name, prefix) || name == partialDir || name == "lost+found" {
			continue
		}

		info, err := d.fs.Stat(path.Join(d.root, name))
		switch {
		case err != nil:
			err = vfs.IgnoreMissing(err)
		case info.IsDir:
			err = d.walk(ctx, name+"/", prefix, visit)
		default:
			err = visit(Object{name, info.Size})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Delete implements Store. It also removes the directories that become empty, except for those at the top, which an
// operator may have replaced with links.
func (d *Dir) Delete(ctx context.Context, name string) error {
	if err := cmp.Or(CheckName(name), ctx.Err()); err != nil {
		return err
	}
	if err := d.fs.Remove(path.Join(d.root, name)); err != nil {
		return vfs.IgnoreMissing(err)
	}

	dir := path.Dir(name)
	for strings.Contains(dir, "/") && d.removeEmpty(path.Join(d.root, dir)) {
		dir = path.Dir(dir)
	}
	return vfs.IgnoreMissing(d.fs.SyncDir(path.Join(d.root, dir)))
}

// removeEmpty looks first, since Remove would take a link to a directory whatever that holds.
func (d *Dir) removeEmpty(dir string) bool {
	names, err := d.fs.ReadDir(dir)
	return err == nil && len(names) == 0 && d.fs.Remove(dir) == nil
}
