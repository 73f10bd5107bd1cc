package vfs

import (
	"errors"
	"time"

	"golang.org/x/sys/unix"
)

func (*osFS) Kind(dir string) (string, error) {
	var st unix.Statfs_t
	if err := retry(func() error { return unix.Statfs(dir, &st) }); err != nil {
		return "", pathErr("statfs", dir, err)
	}
	return kindName(int64(st.Type)), nil
}

func (*osFS) Free(dir string) (total, usable int64, err error) {
	var st unix.Statfs_t
	if err := retry(func() error { return unix.Statfs(dir, &st) }); err != nil {
		return 0, 0, pathErr("statfs", dir, err)
	}
	return int64(st.Blocks) * st.Frsize, int64(st.Bavail) * st.Frsize, nil
}

// lockForeign takes the kind of lock that programs in Java take, on the whole of an open file: shared or not. flock and
// that one do not see each other, and Apache Kafka locks its data directory with the latter. It lasts until the
// descriptor is closed. The error is unix.EAGAIN if another process has the file, then with its id where it is known.
func lockForeign(fd int, kind int16) (pid int, err error) {
	lock := unix.Flock_t{Type: kind}
	err = retry(func() error { return unix.FcntlFlock(uintptr(fd), unix.F_OFD_SETLK, &lock) })
	if !errors.Is(err, unix.EAGAIN) && !errors.Is(err, unix.EACCES) {
		return 0, nil // a file system without such locks: nobody can have one
	}
	if unix.FcntlFlock(uintptr(fd), unix.F_OFD_GETLK, &lock) == nil && lock.Type != unix.F_UNLCK {
		pid = max(int(lock.Pid), 0)
	}
	return pid, unix.EAGAIN
}

// Nap sleeps in the kernel. Unlike time.Sleep, which takes a millisecond in an idle process, it is exact to some tens
// of microseconds. It occupies its thread meanwhile.
func Nap(d time.Duration) {
	left := unix.NsecToTimespec(d.Nanoseconds())
	_ = retry(func() error { return unix.Nanosleep(&left, &left) }) // fails only for a negative time
}
