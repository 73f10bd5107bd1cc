package main

import (
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// pause waits for a timer of the kernel, as a job waits for a response. time.Sleep would not take the same time on both
// sides: in a process that other events wake, Go rounds the rest of a sleep up to a millisecond.
func pause(d time.Duration) error {
	if d == 0 {
		return nil
	}

	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return err
	}
	timer := os.NewFile(uintptr(fd), "timer")

	err = unix.TimerfdSettime(fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(d.Nanoseconds())}, nil)
	if err == nil {
		_, err = timer.Read(make([]byte, 8))
	}
	return errors.Join(err, timer.Close())
}
