// Package probe measures the machine itself, once a second. It runs as a process of its own, so that neither the
// scheduler nor the garbage collector of a busy Go program can delay it.
package probe

import (
	"context"
	"encoding/json"
	"errors"
	"hash/crc32"
	"os"
	"runtime"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"sekali/bench/internal/suite"
)

const nap = 10 * time.Millisecond

// Second is a line of the output, in JSON.
type Second struct {
	Unix int64 `json:"unix"` // when it began

	FlushMs     float64 `json:"flush_ms"`     // the slowest write and flush of one block
	OversleepMs float64 `json:"oversleep_ms"` // the latest timer
	WorkMicros  float64 `json:"work_us"`      // the mean CPU time of a fixed computation, which shows a slowed core
	StealMs     float64 `json:"steal_ms"`     // of all cores: the hypervisor ran something else
	IdleMs      float64 `json:"idle_ms"`      // of all cores
}

// Run is the suite. It has no target, and prints until a signal comes.
func Run(ctx context.Context, args []string) (met bool, err error) {
	var opt suite.Options
	if err := opt.Parse("probe [-dir DIRECTORY]", args); err != nil {
		return false, err
	}

	dir, err := os.MkdirTemp(opt.Dir, "sekali-probe-")
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	runtime.LockOSThread() // for the thread's CPU time
	defer runtime.UnlockOSThread()

	for out := json.NewEncoder(os.Stdout); ctx.Err() == nil; {
		s, err := measure(dir)
		if err != nil {
			return false, err
		}
		if err := out.Encode(s); err != nil {
			return false, err
		}
	}
	return true, nil
}

// measure lasts until the clock's next second.
func measure(dir string) (Second, error) {
	s := Second{Unix: time.Now().Unix()}
	before, errBefore := cores()
	endFlushes := suite.ProbeFlushes(dir)

	// A nap counts from the end of the one before, so that no stall can fall between two.
	naps, woke := 0.0, time.Now()
	for ; naps == 0 || woke.Unix() == s.Unix; naps++ {
		s.WorkMicros += work().Seconds() * 1e6
		time.Sleep(nap)

		now := time.Now()
		s.OversleepMs = max(s.OversleepMs, (now.Sub(woke)-nap).Seconds()*1000)
		woke = now
	}
	s.WorkMicros /= naps

	slowest, errFlush := endFlushes()
	after, errAfter := cores()
	s.FlushMs = slowest.Seconds() * 1000
	s.StealMs = (after.Steal - before.Steal) * 1000
	s.IdleMs = (after.Idle + after.Iowait - before.Idle - before.Iowait) * 1000
	return s, errors.Join(errBefore, errFlush, errAfter)
}

func cores() (procfs.CPUStat, error) {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return procfs.CPUStat{}, err
	}
	stat, err := proc.Stat()
	return stat.CPUTotal, err
}

// No processor has an instruction for this polynomial.
var koopman, block = crc32.MakeTable(crc32.Koopman), make([]byte, 8<<10)

// work returns the CPU time of a checksum.
func work() time.Duration {
	var before, after unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &before) // every thread has this clock
	crc32.Checksum(block, koopman)
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &after)
	return time.Duration(after.Nano() - before.Nano())
}
