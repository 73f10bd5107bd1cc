//go:build linux || darwin

package vfs

import (
	"bytes"
	"errors"
	"io"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// osFS is the machine's file systems.
type osFS struct {
	wholeSync
	reclaimer reclaimer
}

// OS is the machine's file system. Each call returns its own; a process keeps one.
func OS() FS { return &osFS{} }

func (*osFS) OpenFile(name string, flag int, perm os.FileMode) (File, error) {
	f, err := openOS(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return f, nil
}

func openOS(name string, flag int, perm os.FileMode) (*osFile, error) {
	if badFlags(flag) {
		return nil, pathErr("open", name, unix.EINVAL)
	}
	fd, err := retryFd(func() (int, error) {
		return unix.Open(name, flag|unix.O_CLOEXEC, uint32(perm.Perm()))
	})
	if err != nil {
		return nil, pathErr("open", name, err)
	}
	var st unix.Stat_t
	if err := retry(func() error { return unix.Fstat(fd, &st) }); err != nil {
		return nil, pathErr("stat", name, errors.Join(err, unix.Close(fd)))
	}
	f := &osFile{fd: fd, name: name, dir: st.Mode&unix.S_IFMT == unix.S_IFDIR, id: idOf(&st)}
	f.opened()
	return f, nil
}

func (*osFS) Rename(from, to string) error {
	if err := retry(func() error { return unix.Rename(from, to) }); err != nil {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
	}
	return nil
}

func (o *osFS) Remove(name string) error { return o.reclaimer.remove(name) }

func (*osFS) MkdirAll(dir string, perm os.FileMode) error { return os.MkdirAll(dir, perm) }

func (*osFS) ReadDir(dir string) ([]string, error) {
	es, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	names := make([]string, len(es))
	for i, e := range es {
		names[i] = e.Name()
	}
	return names, nil
}

func (*osFS) Stat(name string) (Info, error) {
	st, err := os.Stat(name)
	if err != nil {
		return Info{}, err
	}
	if st.IsDir() {
		return Info{IsDir: true}, nil
	}
	return Info{Size: st.Size(), Changed: st.ModTime().UnixMilli()}, nil
}

func (*osFS) SyncDir(dir string) error {
	f, err := openOS(dir, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(syncDirFile(f, dir), f.Close())
}

func sameFile(fd int, name string) bool {
	var a, b unix.Stat_t
	if unix.Fstat(fd, &a) != nil || unix.Stat(name, &b) != nil {
		return false
	}
	return a.Dev == b.Dev && a.Ino == b.Ino
}

func (*osFS) otherDevice(a, b string) bool {
	var x, y unix.Stat_t
	return unix.Stat(a, &x) == nil && unix.Stat(b, &y) == nil && x.Dev != y.Dev
}

func (*osFS) Chmod(name string, perm os.FileMode) error { return os.Chmod(name, perm) }

func (o *osFS) LockFile(name string) (io.Closer, error) {
	f, err := openOS(name, os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	err = retry(func() error { return unix.Flock(f.fd, unix.LOCK_EX|unix.LOCK_NB) })
	if errors.Is(err, unix.EWOULDBLOCK) {
		return nil, errors.Join(&LockedError{Path: name, PID: holder(f)}, f.Close())
	}
	if err != nil {
		return nil, errors.Join(pathErr("flock", name, err), f.Close())
	}
	if pid, err := lockForeign(f.fd, unix.F_WRLCK); err != nil {
		return nil, errors.Join(&LockedError{Path: name, PID: pid}, f.unlock())
	}
	err = f.Truncate(0)
	if err == nil {
		_, err = f.WriteAt(strconv.AppendInt(nil, int64(os.Getpid()), 10), 0)
	}
	if err != nil && !IsNoSpace(err) { // the id is a courtesy, the lock holds on a full disk too
		return nil, errors.Join(err, f.unlock())
	}
	return &osLock{file: f, fs: o}, nil
}

// Lost reports whether the name under which a file was locked, by LockFile, leads there no more: the file or a
// directory above it was removed, moved or replaced, and another process can take the lock. It is for files of the
// operating system; a lock of any other is never lost.
func Lost(lock io.Closer) bool {
	l, ok := lock.(*osLock)
	return ok && l.isLost()
}

// LockShared keeps others from locking a file that is there, and changes nothing; several may do so at once. It is
// for files of the operating system and lasts until Close. ErrLocked: somebody holds the file, by LockFile or as Java
// does.
func LockShared(name string) (io.Closer, error) {
	f, err := openOS(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	err = retry(func() error { return unix.Flock(f.fd, unix.LOCK_SH|unix.LOCK_NB) })
	pid := 0
	if err == nil {
		pid, err = lockForeign(f.fd, unix.F_RDLCK)
	} else if errors.Is(err, unix.EWOULDBLOCK) {
		pid = holder(f)
	}
	switch {
	case errors.Is(err, unix.EAGAIN):
		return nil, errors.Join(&LockedError{Path: name, PID: pid}, f.unlock())
	case err != nil:
		return nil, errors.Join(pathErr("flock", name, err), f.Close())
	}
	return &osLock{file: f}, nil
}

// holder reads the process id that the holder of a lock file left in it, 0 if there is none.
func holder(f *osFile) int {
	var b [lockTextBytes]byte
	n, err := f.ReadAt(b[:], 0)
	if err != nil && err != io.EOF {
		return 0
	}
	pid, err := strconv.Atoi(string(bytes.TrimSpace(b[:n])))
	if err != nil {
		return 0
	}
	return pid
}

// retry runs a system call again while it is only interrupted.
func retry(call func() error) error {
	for {
		if err := call(); err != unix.EINTR {
			return err
		}
	}
}

func retryFd(call func() (int, error)) (fd int, err error) {
	err = retry(func() error {
		fd, err = call()
		return err
	})
	return fd, err
}
