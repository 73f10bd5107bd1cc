package backup

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"os"
	"path"
	"syscall"

	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// Files that are written and not flushed are kept open up to this many and this many bytes: their flushes then share
// the work of the file system.
const (
	openMax  = 64
	dirtyMax = 256 << 20
	pieceLen = 256 << 10 // bytes read at a time
)

// target is a directory that is being filled. While it is, it holds a manifest that is none.
type target struct {
	fs    vfs.FS
	dir   string
	count func(bytes int64) // progress

	dirs  map[string]bool
	open  []vfs.File
	dirty int64
	piece []byte
}

// Vacant returns nil if a directory is missing or empty, so that it can be written to; ErrTarget else. A file system's
// own lost+found does not count.
func Vacant(fs vfs.FS, dir string) error {
	names, err := fs.ReadDir(dir)
	if err != nil && !errors.Is(err, iofs.ErrNotExist) {
		return fmt.Errorf("backup: %w", err)
	}
	for _, name := range names {
		if name != "lost+found" {
			return fmt.Errorf("backup: %s: %w, it holds %s", dir, ErrTarget, name)
		}
	}
	return nil
}

// newTarget takes a directory that is vacant; need is how many bytes will come, about.
func newTarget(fs vfs.FS, dir string, need int64, count func(int64)) (*target, error) {
	if err := Vacant(fs, dir); err != nil {
		return nil, err
	}
	if err := makePrivate(fs, dir); err != nil {
		return nil, fmt.Errorf("backup: %w", err)
	}
	if _, usable, err := fs.Free(dir); err == nil && usable < need {
		return nil, fmt.Errorf("backup: %d bytes are to be written to %s, where %d are free: %w", need, dir, usable,
			syscall.ENOSPC)
	}
	if err := vfs.WriteFileAtomic(fs, dir, store.ManifestFile, []byte(unfinished)); err != nil {
		return nil, fmt.Errorf("backup: %w", err)
	}
	return &target{fs: fs, dir: dir, count: count, dirs: map[string]bool{}, piece: make([]byte, pieceLen)}, nil
}

// makePrivate leaves a directory that is open to its owner alone, whether it was there or not.
func makePrivate(fs vfs.FS, dir string) error {
	there, err := vfs.Exists(fs, dir)
	if err != nil {
		return err
	}
	if !there {
		return vfs.MkdirAllSync(fs, dir, 0o700)
	}
	if err := fs.Chmod(dir, 0o700); err != nil {
		return fmt.Errorf("%w; it cannot be closed to other users: name a new directory inside it", err)
	}
	return nil
}

// put writes a new file and returns the checksum of what it wrote. It is durable after sync.
func (t *target) put(name string, content io.Reader) (sum, error) {
	hash := sha256.New()
	err := t.write(name, io.TeeReader(content, hash))
	return sum(hash.Sum(nil)), err
}

// write is put for content that verifies itself.
func (t *target) write(name string, content io.Reader) error {
	full := path.Join(t.dir, name)
	if dir := path.Dir(full); !t.dirs[dir] {
		if err := t.fs.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		for inner := path.Dir(name); inner != "."; inner = path.Dir(inner) {
			t.dirs[path.Join(t.dir, inner)] = true
		}
		t.dirs[dir] = true
	}
	f, err := t.fs.OpenFile(full, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	t.open = append(t.open, f)
	pos := int64(0)
	for err == nil {
		n := 0
		for n < len(t.piece) && err == nil { // whole pieces, whatever the source gives at a time
			var k int
			k, err = content.Read(t.piece[n:])
			n += k
		}
		if _, werr := f.WriteAt(t.piece[:n], pos); werr != nil {
			return werr
		}
		pos += int64(n)
		t.count(int64(n))
	}
	if !errors.Is(err, io.EOF) {
		return err
	}
	if err = f.StartWriteback(0, pos); err != nil {
		return err
	}
	if t.dirty += pos; len(t.open) >= openMax || t.dirty >= dirtyMax {
		err = t.flush()
	}
	return err
}

// flush makes the files that are open durable, and closes them.
func (t *target) flush() error {
	var errs []error
	for _, f := range t.open {
		errs = append(errs, f.Datasync(), f.Close())
	}
	t.open, t.dirty = t.open[:0], 0
	return errors.Join(errs...)
}

// sync returns when everything that was put is durable, under its name.
func (t *target) sync() error {
	if err := t.flush(); err != nil {
		return err
	}
	for dir := range t.dirs {
		if err := t.fs.SyncDir(dir); err != nil {
			return err
		}
	}
	return t.fs.SyncDir(t.dir)
}

// abandon closes what an error has left open. The directory stays unfinished.
func (t *target) abandon() {
	for _, f := range t.open {
		_ = f.Close() // nothing of it is counted on
	}
	t.open = nil
}
