package vfs

import (
	"crypto/tls"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Traffic returns the bytes that the peer of a TCP connection has sent or acknowledged. It does not block.
func Traffic(nc net.Conn) (bytes int64, ok bool) {
	onSocket(nc, func(fd uintptr) {
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			bytes, ok = int64(info.Bytes_acked+info.Bytes_received), true
		}
	})
	return bytes, ok
}

// HungUp reports whether the peer has closed a TCP connection, even if its last bytes are unread. It does not block.
func HungUp(nc net.Conn) (closed bool) {
	onSocket(nc, func(fd uintptr) {
		// The byte that is asked for is the first of tcp_info, the state.
		state, err := unix.GetsockoptByte(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		closed = err == nil && (state == unix.BPF_TCP_CLOSE_WAIT || state == unix.BPF_TCP_CLOSE)
	})
	return closed
}

// SinceData returns for how long a TCP connection has received no data, or 0 if that is not known. Its unread bytes
// have waited at least that long.
func SinceData(nc net.Conn) (d time.Duration) {
	onSocket(nc, func(fd uintptr) {
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			d = time.Duration(info.Last_data_recv) * time.Millisecond
		}
	})
	return d
}

// onSocket calls fn with the descriptor of a connection, if it has one that is open.
func onSocket(nc net.Conn, fn func(fd uintptr)) {
	if secure, is := nc.(*tls.Conn); is {
		nc = secure.NetConn()
	}
	sc, is := nc.(syscall.Conn)
	if !is {
		return
	}

	if raw, err := sc.SyscallConn(); err == nil {
		_ = raw.Control(fn)
	}
}
