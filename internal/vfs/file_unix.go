//go:build linux || darwin

package vfs

import (
	"io"
	"os"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// osFile is one descriptor. Every call holds a reference while it uses the number, and the last one out closes it,
// so a Close beside a running call can never let that call hit another file that got the same number.
type osFile struct {
	refs atomic.Int64 // calls in progress, and closing
	fd   int
	name string
	dir  bool
	id   fileID

	flushed flushState
	fence   *osLock // if set, calls fail once that is lost

	allocated bool // the last Allocate has reserved blocks
}

func (f *osFile) reserved() bool { return f.allocated }

// fileID identifies a file whatever its name.
type fileID struct{ dev, ino uint64 }

func idOf(st *unix.Stat_t) fileID { return fileID{uint64(st.Dev), st.Ino} }

const closing = 1 << 62

func (f *osFile) enter(op string) error {
	if f.fence != nil && f.fence.lost.Load() {
		return pathErr(op, f.name, ErrFenced)
	}
	for {
		n := f.refs.Load()
		if n&closing != 0 {
			return pathErr(op, f.name, os.ErrClosed)
		}
		if f.refs.CompareAndSwap(n, n+1) {
			return nil
		}
	}
}

func (f *osFile) leave() {
	if f.refs.Add(-1) == closing {
		_ = unix.Close(f.fd) // whoever needs durability has had it from Datasync
	}
}

func (f *osFile) Close() error {
	for {
		n := f.refs.Load()
		if n&closing != 0 {
			return pathErr("close", f.name, os.ErrClosed)
		}
		if !f.refs.CompareAndSwap(n, n|closing) {
			continue
		}
		if n != 0 {
			return nil
		}
		if err := unix.Close(f.fd); err != nil && err != unix.EINTR {
			return pathErr("close", f.name, err)
		}
		return nil
	}
}

func (f *osFile) ReadAt(p []byte, off int64) (n int, err error) {
	if err := f.enter("read"); err != nil {
		return 0, err
	}
	defer f.leave()
	if off < 0 {
		return 0, pathErr("read", f.name, unix.EINVAL)
	}
	for len(p) > 0 {
		k, err := unix.Pread(f.fd, p, off)
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return n, pathErr("read", f.name, err)
		}
		if k == 0 {
			return n, io.EOF
		}
		n, p, off = n+k, p[k:], off+int64(k)
	}
	return n, nil
}

func (f *osFile) WriteAt(p []byte, off int64) (n int, err error) {
	if err := f.enter("write"); err != nil {
		return 0, err
	}
	defer f.leave()
	if off < 0 {
		return 0, pathErr("write", f.name, unix.EINVAL)
	}
	for len(p) > 0 {
		k, err := unix.Pwrite(f.fd, p, off)
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return n, pathErr("write", f.name, err)
		}
		if k == 0 {
			return n, pathErr("write", f.name, io.ErrShortWrite)
		}
		n, p, off = n+k, p[k:], off+int64(k)
	}
	return n, nil
}

func (f *osFile) Size() (int64, error) {
	if err := f.enter("stat"); err != nil {
		return 0, err
	}
	defer f.leave()
	return f.size()
}

func (f *osFile) size() (int64, error) {
	if f.dir {
		return 0, nil
	}
	var st unix.Stat_t
	for {
		err := unix.Fstat(f.fd, &st)
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return 0, pathErr("stat", f.name, err)
		}
		return st.Size, nil
	}
}

func (f *osFile) Truncate(size int64) error {
	if err := f.enter("truncate"); err != nil {
		return err
	}
	defer f.leave()
	if err := retry(func() error { return unix.Ftruncate(f.fd, size) }); err != nil {
		return pathErr("truncate", f.name, err)
	}
	return nil
}

func (f *osFile) isDir() bool { return f.dir }
