//go:build linux || darwin

package vfs

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// BackedUp reports whether a write to nc would have to wait for the peer. A write that is overdue while the socket has
// room was held up on this side: the process stood still, perhaps after the peer had taken the last byte. What cannot
// be asked counts as backed up. It does not block, and may overlap with reads and writes.
func BackedUp(nc net.Conn) bool {
	events, ok := pollNow(nc)
	return !ok || events != unix.POLLOUT
}

// Broken reports whether the peer has reset nc or stopped responding to keep-alives, which a reader would learn only
// behind the bytes that are still unread. It does not block.
func Broken(nc net.Conn) bool {
	events, ok := pollNow(nc)
	return ok && events&(unix.POLLHUP|unix.POLLERR) != 0
}

// pollNow asks whether nc can be written to; false if it cannot be asked.
func pollNow(nc net.Conn) (events int16, ok bool) {
	sc, ok := nc.(syscall.Conn)
	if !ok {
		return 0, false
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return 0, false
	}
	err = raw.Control(func(fd uintptr) {
		p := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}
		_, err := unix.Poll(p, 0)
		events, ok = p[0].Revents, err == nil
	})
	return events, ok && err == nil
}
