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
	sc, ok := nc.(syscall.Conn)
	if !ok {
		return true
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return true
	}
	room := false
	err = raw.Control(func(fd uintptr) {
		p := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}
		_, err := unix.Poll(p, 0)
		room = err == nil && p[0].Revents == unix.POLLOUT
	})
	return err != nil || !room
}
