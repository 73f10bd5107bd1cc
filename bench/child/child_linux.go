package child

import (
	"time"

	"golang.org/x/sys/unix"
)

// CPU is the processor time of all threads so far (clock_getcpuclockid(3)); an error means that the process is gone.
func (p *Process) CPU() (time.Duration, error) {
	var t unix.Timespec
	err := unix.ClockGettime(int32(^p.PID<<3|2), &t)
	return time.Duration(t.Nano()), err
}
