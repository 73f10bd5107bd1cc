//go:build linux || darwin

package vfs

import (
	"errors"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// osLock is a lock that LockFile or LockShared has taken.
type osLock struct {
	file *osFile
	fs   *osFS // nil for a shared lock
	lost atomic.Bool
}

// isLost reports whether the lock's name leads to another file or to none, now or at an earlier call. It is final,
// since somebody else may have had the directory in between.
func (l *osLock) isLost() bool {
	var st unix.Stat_t
	err := retry(func() error { return unix.Stat(l.file.name, &st) })

	gone := errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOTDIR)
	replaced := err == nil && idOf(&st) != l.file.id
	if gone || replaced {
		l.lost.Store(true)
	}
	return l.lost.Load()
}

// Close ends the lock. Its holder is done with the directory then, so the file system gives up the descriptors that it
// keeps between calls: the process may live on.
func (l *osLock) Close() error {
	err := l.file.unlock()

	if l.fs != nil {
		l.fs.release()
		l.fs.reclaimer.finish()
	}
	return err
}

// unlock ends the locks on a file and closes it. Closing alone would leave them to a child process, which shares all
// open files from its fork to its exec.
func (f *osFile) unlock() error {
	if err := f.enter("unlock"); err != nil {
		return err
	}

	_, _ = lockForeign(f.fd, unix.F_UNLCK) // first, since the next holder takes it second
	err := retry(func() error { return unix.Flock(f.fd, unix.LOCK_UN) })
	if err != nil {
		err = pathErr("unlock", f.name, err)
	}

	f.leave()
	return errors.Join(err, f.Close())
}
