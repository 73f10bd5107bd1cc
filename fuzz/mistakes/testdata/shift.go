// This file joins the package clock in the daemon of `make mistakes`, by a build overlay.

package clock

import (
	"os"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// shifts is the file that MISTAKES_CLOCK names, as nanoseconds: first the time that has passed for all, and then the
// error of each node's clock. MISTAKES_NODE is the position of this process's, or 0 for a right one.
var shifts, ownError = mapShifts()

var passedAtStart = shifts[0].Load()

func mapShifts() (*[16]atomic.Int64, *atomic.Int64) {
	all := new([16]atomic.Int64)
	if path := os.Getenv("MISTAKES_CLOCK"); path != "" {
		f, err := os.Open(path)
		if err != nil {
			panic(err)
		}
		b, err := syscall.Mmap(int(f.Fd()), 0, int(unsafe.Sizeof(*all)), syscall.PROT_READ, syscall.MAP_SHARED)
		if err != nil {
			panic(err)
		}
		all = (*[16]atomic.Int64)(unsafe.Pointer(&b[0]))
	}
	if node, _ := strconv.Atoi(os.Getenv("MISTAKES_NODE")); node > 0 {
		return all, &all[node]
	}
	return all, new(atomic.Int64)
}

func wallShift() time.Duration { return time.Duration(shifts[0].Load() + ownError.Load()) }
func monoShift() time.Duration { return time.Duration(shifts[0].Load() - passedAtStart) }
