//go:build linux || darwin

package vfs

import (
	"io"
	"os"
	"sync/atomic"
)

// fencedFS is osFS for as long as its lock is not lost.
type fencedFS struct {
	osFS
	lock atomic.Pointer[osLock] // nil before LockFile
}

// Fenced is OS for the holder of one lock. Once that is Lost, nothing can be opened, changed or flushed any more, and
// open files can only be closed; the error is ErrFenced. So the holder can stop in order without harming the
// directory's next owner.
//
// Each call that takes a name looks at the lock first. Calls on open files do not, since they must be fast: they fail
// from the moment that another call, or Lost, has noticed the loss.
func Fenced() FS { return &fencedFS{} }

// FencedOff reports whether a file system is Fenced and its lock is Lost.
func FencedOff(fsys FS) bool {
	f, ok := fsys.(*fencedFS)
	if !ok {
		return false
	}

	lock := f.lock.Load()
	return lock != nil && lock.isLost()
}

func (f *fencedFS) LockFile(name string) (io.Closer, error) {
	lock, err := f.osFS.LockFile(name)
	if err == nil {
		f.lock.Store(lock.(*osLock))
	}
	return lock, err
}

// guard makes a call unless the lock is lost.
func (f *fencedFS) guard(op, name string, call func() error) error {
	if FencedOff(f) {
		return pathErr(op, name, ErrFenced)
	}
	return call()
}

func (f *fencedFS) OpenFile(name string, flag int, perm os.FileMode) (File, error) {
	if FencedOff(f) {
		return nil, pathErr("open", name, ErrFenced)
	}

	file, err := openOS(name, flag, perm)
	if err != nil {
		return nil, err
	}
	file.fence = f.lock.Load()
	return file, nil
}

func (f *fencedFS) Rename(from, to string) error {
	return f.guard("rename", from, func() error { return f.osFS.Rename(from, to) })
}

func (f *fencedFS) Remove(name string) error {
	return f.guard("remove", name, func() error { return f.osFS.Remove(name) })
}

func (f *fencedFS) MkdirAll(dir string, perm os.FileMode) error {
	return f.guard("mkdir", dir, func() error { return f.osFS.MkdirAll(dir, perm) })
}

func (f *fencedFS) Chmod(name string, perm os.FileMode) error {
	return f.guard("chmod", name, func() error { return f.osFS.Chmod(name, perm) })
}

func (f *fencedFS) SyncDir(dir string) error {
	return f.guard("syncdir", dir, func() error { return f.osFS.SyncDir(dir) })
}

func (f *fencedFS) SyncAll(dir string) error {
	return f.guard("syncall", dir, func() error { return f.osFS.SyncAll(dir) })
}
