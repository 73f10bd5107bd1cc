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
)

// reclaimer frees the blocks of removed files a step at a time. Freeing a gigabyte at once keeps a device that is told
// to discard busy for half a second, and every flush waits behind that.
//
// A file loses its name at once and is held by a descriptor, so nothing is left to clean up if the process ends.
type reclaimer struct {
	mu      sync.Mutex
	waiting []removed // a goroutine runs while there are any
	backlog int64     // their bytes

	finished chan struct{} // set while finish waits, and closed when nothing is left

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

	// Pacing truncates the file, so it is only for one that nobody else can see.
	if err = os.Remove(name); err != nil || !canWait(f) || !f.alone(0) {
		_ = f.Close() // nothing was written
		return err
	}
	r.add(removed{f, st.Size})
	return nil
}

func (f *osFile) unshared() bool {
	_, leases := f.freeSpace()
	return leases && f.alone(1)
}

// alone reports whether the file has so many names, and nobody but f can see it otherwise. Changing it would destroy it
// for a backup's link, a reader or a mapping. The kernel grants a write lease only if no process has it open or mapped.
func (f *osFile) alone(names uint64) bool {
	var st unix.Stat_t
	if unix.Fstat(f.fd, &st) != nil || uint64(st.Nlink) != names { //nolint:unconvert // not on every architecture
		return false
	}

	if _, err := unix.FcntlInt(uintptr(f.fd), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		return false
	}
	_, err := unix.FcntlInt(uintptr(f.fd), unix.F_SETLEASE, unix.F_UNLCK)
	return err == nil
}

// freeSpace is that of the file's file system. leases is true only for ext4 and XFS: on an overlay, a lease does not
// notice a mapping.
func (f *osFile) freeSpace() (bytes float64, leases bool) {
	var st unix.Statfs_t
	if unix.Fstatfs(f.fd, &st) != nil {
		return 0, false
	}
	kind := kindName(int64(st.Type)) //nolint:unconvert // not on 32 bits
	return float64(st.Bavail) * float64(st.Bsize), kind == "ext4" || kind == "xfs"
}

// canWait reports whether nobody is about to need the file's blocks or its descriptor. The kernel gives out the lowest
// free descriptor, so a high one shows that they are running short.
func canWait(f *osFile) bool {
	var limit unix.Rlimit
	next, err := unix.FcntlInt(uintptr(f.fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil || unix.Close(next) != nil || unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) != nil {
		return false
	}
	free, leases := f.freeSpace()
	return leases && free > reclaimFloor && float64(next) < float64(limit.Cur)/2
}

func (r *reclaimer) add(file removed) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.waiting = append(r.waiting, file)
	r.backlog += file.size
	if len(r.waiting) == 1 {
		go r.run(file)
	}
}

func (r *reclaimer) run(file removed) {
	for more := true; more; {
		r.shorten(file)
		_ = file.f.Close() // this frees the rest

		r.mu.Lock()
		r.waiting = r.waiting[1:]
		r.backlog -= file.size
		more = len(r.waiting) > 0
		if more {
			file = r.waiting[0]
		} else if r.finished != nil {
			close(r.finished)
			r.finished = nil
		}
		r.mu.Unlock()
	}
}

// finish frees what is left without pauses, and returns when no file is held.
func (r *reclaimer) finish() {
	r.mu.Lock()
	if len(r.waiting) > 0 && r.finished == nil {
		r.finished = make(chan struct{})
	}
	finished := r.finished
	r.mu.Unlock()

	if finished != nil {
		<-finished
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
		hurried := r.finished != nil
		r.mu.Unlock()
		if hurried {
			return
		}

		rest := time.Duration(float64(c.Mono()-began) * reclaimRest * reclaimCalm / float64(backlog))
		if r.pause != nil {
			r.pause(rest)
		} else {
			clock.Sleep(c, rest)
		}
	}
}
