package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"syscall"
)

const flagsKnown = os.O_RDONLY | os.O_RDWR | os.O_CREATE | os.O_EXCL | os.O_TRUNC

// badFlags is common to all implementations, so that they refuse the same.
func badFlags(flag int) bool {
	return flag&^flagsKnown != 0 || flag&os.O_TRUNC != 0 && flag&os.O_RDWR == 0 ||
		flag&os.O_EXCL != 0 && flag&os.O_CREATE == 0
}

// ReadFile reads a whole file. One above 1 GiB is refused with io.ErrShortBuffer.
func ReadFile(fsys FS, name string) ([]byte, error) { return ReadFileMax(fsys, name, readFileMax) }

// ReadFileMax is ReadFile with another limit, in whole MiB, for files that are known to be small.
func ReadFileMax(fsys FS, name string, limit int64) ([]byte, error) {
	f, err := fsys.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	b, err := readAll(f, name, limit)
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	return b, nil
}

// tooLargeError is an io.ErrShortBuffer that names the limit.
type tooLargeError struct{ size, limit int64 }

func (e tooLargeError) Error() string {
	return fmt.Sprintf("the file has %d bytes, more than the limit of %d MiB; check that it is the right file", e.size,
		e.limit>>20)
}

func (tooLargeError) Unwrap() error { return io.ErrShortBuffer }

func readAll(f File, name string, limit int64) ([]byte, error) {
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if size > limit {
		return nil, pathErr("read", name, tooLargeError{size, limit})
	}
	b := make([]byte, size)
	n, err := f.ReadAt(b, 0)
	if err != nil && err != io.EOF {
		return nil, err
	}
	return b[:n], nil
}

// WriteFileAtomic replaces dir/name by data, or leaves what was there: temporary file name.tmp, sync, rename, sync
// of the directory. When it returns nil the new content is durable; after an error either is there, also after a
// crash. One caller at a time per name.
func WriteFileAtomic(fsys FS, dir, name string, data []byte) error {
	to := path.Join(dir, name)
	tmp := to + ".tmp"
	if err := writeSynced(fsys, tmp, data); err != nil {
		return errors.Join(err, IgnoreMissing(fsys.Remove(tmp)))
	}
	if err := fsys.Rename(tmp, to); err != nil {
		return errors.Join(err, IgnoreMissing(fsys.Remove(tmp)))
	}
	return fsys.SyncDir(dir)
}

func writeSynced(fsys FS, name string, data []byte) error {
	f, err := fsys.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, 0)
	if err == nil {
		err = f.Datasync()
	}
	return errors.Join(err, f.Close())
}

// Exists reports whether something bears the name. Only "does not exist" is false; another error is returned.
func Exists(fsys FS, name string) (bool, error) {
	_, err := fsys.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// MkdirAllSync makes dir and the missing directories above it and syncs every directory that got a new entry, so that
// they are there after a crash.
func MkdirAllSync(fsys FS, dir string, perm os.FileMode) error {
	var parents []string
	for d := path.Clean(dir); ; d = path.Dir(d) {
		ok, err := Exists(fsys, d)
		if err != nil {
			return err
		}
		if ok || d == path.Dir(d) {
			break
		}
		parents = append(parents, path.Dir(d))
	}
	if err := fsys.MkdirAll(dir, perm); err != nil {
		return err
	}
	for i := len(parents) - 1; i >= 0; i-- {
		if err := fsys.SyncDir(parents[i]); err != nil {
			return err
		}
	}
	return nil
}

// RemoveAll removes a file, or a directory with all it holds; a missing name is no error. Of a symbolic link it removes
// only the link, and a mount point is an error: neither is entered. Nothing is synced.
func RemoveAll(fsys FS, name string) error {
	if name != "" {
		name = path.Clean(name) // "link/" names the link's target
	}
	// Only a real directory fails with "not empty", which is an fs.ErrExist.
	if err := fsys.Remove(name); !errors.Is(err, fs.ErrExist) {
		return IgnoreMissing(err)
	}
	names, err := fsys.ReadDir(name)
	if err != nil {
		return IgnoreMissing(err)
	}
	for _, n := range names {
		if err := RemoveAll(fsys, path.Join(name, n)); err != nil {
			return err
		}
	}
	return IgnoreMissing(fsys.Remove(name))
}

// syncDirFile is SyncDir of an open directory; a file is refused.
func syncDirFile(f File, name string) error {
	if !isDir(f) {
		return pathErr("syncdir", name, syscall.ENOTDIR)
	}
	return f.Datasync()
}

func isDir(f File) bool {
	d, ok := f.(interface{ isDir() bool })
	return ok && d.isDir()
}

func (f *memFile) isDir() bool { return f.n.dir }

// walker is an FS that may lack a trustworthy flush of a whole file system.
type walker interface{ Walks() bool }

// SyncAllWalks reports whether SyncAll flushes file by file, as it must on Linux before 5.17 and in the portable
// implementation. It is as safe then, but slower than flushing the few files that a caller has written.
func SyncAllWalks(fsys FS) bool {
	w, ok := fsys.(walker)
	return ok && w.Walks()
}

// IgnoreMissing is err, or nil if err says that a file does not exist.
func IgnoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
