//go:build darwin || (linux && sekali_portable)

package vfs

import (
	"errors"
	"fmt"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// wholeSync is empty: SyncAll keeps nothing from call to call.
type wholeSync struct{}

func (*wholeSync) release() {}

// Walks implements walker.
func (*osFS) Walks() bool { return true }

// SyncAll hands every file to the drive, then has the drive empty its cache once.
func (o *osFS) SyncAll(dir string) error { return errors.Join(flushTree(dir), o.SyncDir(dir)) }

// A system may report a failed write-back to one flush only, but every File that was open at the time must learn of
// it: else the error that SyncAll or a second descriptor received would let the owner's Datasync succeed. So failures
// are recorded by file. The lock is held over the flush, or another could succeed before the failure is recorded.
var flushLogs [flushLogCount]flushLog

const flushLogCount = 251

type flushLog struct {
	mu     sync.Mutex
	failed map[fileID]*error // the latest failure of a file; each has its own address
}

// flushState is the latest failure that a File has reported, or that came before it was opened. Under flushLog.mu.
type flushState struct{ known *error }

func (f *osFile) flushLog() *flushLog { return &flushLogs[f.id.ino%flushLogCount] }

func (f *osFile) opened() {
	log := f.flushLog()
	log.mu.Lock()
	defer log.mu.Unlock()
	f.flushed.known = log.failed[f.id]
}

func (f *osFile) Datasync() error { return f.flush(fullSync) }

// writeOut is the flush of one file during flushTree; the data may still be in the drive's cache afterwards.
func (f *osFile) writeOut() error { return f.flush(unix.Fsync) }

func (f *osFile) flush(call func(fd int) error) error {
	if err := f.enter("sync"); err != nil {
		return err
	}
	defer f.leave()

	log := f.flushLog()
	log.mu.Lock()
	defer log.mu.Unlock()
	if err := retry(func() error { return call(f.fd) }); err != nil {
		if log.failed == nil {
			log.failed = map[fileID]*error{}
		}
		log.failed[f.id] = new(pathErr("sync", f.name, err))
	}

	latest := log.failed[f.id]
	if latest == f.flushed.known {
		return nil
	}
	f.flushed.known = latest
	return *latest
}

func (f *osFile) WritevAt(bufs [][]byte, off int64) (n int, err error) {
	if len(bufs) == 0 {
		return f.WriteAt(nil, off)
	}
	for _, b := range bufs {
		k, err := f.WriteAt(b, off+int64(n))
		n += k
		if err != nil {
			return n, err
		}
	}
	return n, nil
}

// Allocate reserves nothing, as on a file system that cannot: the write itself meets a full disk.
func (f *osFile) Allocate(size int64) error {
	if err := f.checkRange("allocate", 0, size); err != nil || size == 0 {
		return err
	}

	mode, err := f.accessMode()
	if err == nil && mode == unix.O_RDONLY {
		err = unix.EBADF
	}
	if err != nil {
		return pathErr("allocate", f.name, err)
	}
	return nil
}

func (f *osFile) accessMode() (int, error) {
	if err := f.enter("allocate"); err != nil {
		return 0, err
	}
	defer f.leave()
	flags, err := unix.FcntlInt(uintptr(f.fd), unix.F_GETFL, 0)
	return flags & unix.O_ACCMODE, err
}

// StartWriteback leaves the work to Datasync.
func (f *osFile) StartWriteback(off, n int64) error {
	if n == 0 || f.dir {
		off, n = 0, 0
	}
	return f.checkRange("writeback", off, n)
}

var errNoUncache = fmt.Errorf("%w: %w", ErrCached, errors.ErrUnsupported)

// Uncache cannot drop a page and says so: whoever distrusts the cache must replace the file with a flushed copy.
func (f *osFile) Uncache(off, n int64) error {
	if err := f.checkRange("uncache", off, n); err != nil {
		return err
	}
	size, err := f.Size()
	if err != nil || off&^(pageSize-1) >= size {
		return err
	}
	return pathErr("uncache", f.name, errNoUncache)
}

// checkRange rejects a closed file and a negative range.
func (f *osFile) checkRange(op string, off, n int64) error {
	switch {
	case f.refs.Load()&closing != 0:
		return pathErr(op, f.name, os.ErrClosed)
	case off < 0 || n < 0:
		return pathErr(op, f.name, unix.EINVAL)
	}
	return nil
}

// loadOS leaves the pages to their faults.
func loadOS([]byte) {}

// residentOS cannot tell, so it promises nothing.
func residentOS([]byte) bool { return false }
