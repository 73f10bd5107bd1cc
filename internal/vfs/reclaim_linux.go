package vfs

import (
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"sekali/internal/clock"
)

const (
	// reclaimStep is how much of a removed file is freed at once. A smaller file is not paced.
	reclaimStep = 4 << 20
	// With a backlog of up to reclaimCalm bytes, a step is followed by a pause of reclaimRest times its duration. The
	// pause shrinks as the backlog grows beyond that, so the backlog settles at any rate of deletion.
	reclaimCalm, reclaimRest = 1 << 30, 5
	// reclaimFloor is the free space below which nothing is paced, since writers are about to need the blocks.
	reclaimFloor = 4 << 30
	// reclaimShare is the part of the process's descriptors that waiting files may hold.
	reclaimShare = 16
)

// reclaimer frees the blocks of removed files a step at a time. Freeing a gigabyte at once keeps a device that is told
// to discard busy for half a second, and every flush waits behind that.
//
// A file loses its name at once and is held by a descriptor, so nothing is left to clean up if the process ends.
type reclaimer struct {
	mu      sync.Mutex
	waiting []removed // a goroutine runs while there are any
	backlog int64     // their bytes

	pause func(time.Duration) // nil: sleep
}

type removed struct {
	f    *osFile
	size int64
}

// remove is os.Remove.
func (r *reclaimer) remove(name string) error {
	var st unix.Stat_t
	if unix.Lstat(name, &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFREG || st.Size <= reclaimStep {
		return os.Remove(name)
	}
	f, err := openOS(name, os.O_RDWR, 0)
	if err != nil {
		return os.Remove(name)
	}
	if err = os.Remove(name); err != nil || !canWait(f) || !abandoned(f) || !r.add(removed{f, st.Size}) {
		_ = f.Close() // nothing was written
	}
	return err
}

// abandoned reports whether nobody but f can see the file, which shortening it would destroy for a backup's link, a
// reader or a mapping. The kernel grants a write lease only if no process has the file open or mapped.
func abandoned(f *osFile) bool {
	var st unix.Stat_t
	if unix.Fstat(f.fd, &st) != nil || st.Nlink != 0 {
		return false
	}
	if _, err := unix.FcntlInt(uintptr(f.fd), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		return false
	}
	_, err := unix.FcntlInt(uintptr(f.fd), unix.F_SETLEASE, unix.F_UNLCK)
	return err == nil
}

// canWait reports whether the file's blocks can wait. Only ext4 and XFS qualify: on an overlay, a lease does not notice
// a mapping.
func canWait(f *osFile) bool {
	var st unix.Statfs_t
	if unix.Fstatfs(f.fd, &st) != nil {
		return false
	}
	kind, free := kindName(int64(st.Type)), float64(st.Bavail)*float64(st.Bsize) //nolint:unconvert // not on 32 bits
	return (kind == "ext4" || kind == "xfs") && free > reclaimFloor
}

func (r *reclaimer) add(file removed) bool {
	var descriptors unix.Rlimit
	r.mu.Lock()
	defer r.mu.Unlock()
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &descriptors) != nil || uint64(len(r.waiting)) >= descriptors.Cur/reclaimShare {
		return false
	}
	if r.waiting, r.backlog = append(r.waiting, file), r.backlog+file.size; len(r.waiting) == 1 {
		go r.run(file)
	}
	return true
}

func (r *reclaimer) run(file removed) {
	for more := true; more; {
		r.shorten(file)
		_ = file.f.Close() // this frees the rest
		r.mu.Lock()
		r.waiting, r.backlog = r.waiting[1:], r.backlog-file.size
		if more = len(r.waiting) > 0; more {
			file = r.waiting[0]
		}
		r.mu.Unlock()
	}
}

func (r *reclaimer) shorten(file removed) {
	c := clock.Real()
	for size := file.size; size > 0 && canWait(file.f); {
		size = (size - 1) / reclaimStep * reclaimStep
		began := c.Mono()
		if file.f.Truncate(size) != nil {
			return
		}
		r.mu.Lock()
		backlog := max(r.backlog-file.size+size, reclaimCalm)
		r.mu.Unlock()
		rest := time.Duration(float64(c.Mono()-began) * reclaimRest * reclaimCalm / float64(backlog))
		if r.pause != nil {
			r.pause(rest)
		} else {
			clock.Sleep(c, rest)
		}
	}
}
