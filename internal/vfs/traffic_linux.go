package vfs

import (
	"crypto/tls"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// Traffic returns the bytes that the peer of a TCP connection has sent or acknowledged. It does not block.
func Traffic(nc net.Conn) (bytes int64, ok bool) {
	if secure, is := nc.(*tls.Conn); is {
		nc = secure.NetConn()
	}
	sc, is := nc.(syscall.Conn)
	if !is {
		return 0, false
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return 0, false
	}

	err = raw.Control(func(fd uintptr) {
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			bytes, ok = int64(info.Bytes_acked+info.Bytes_received), true
		}
	})
	return bytes, ok && err == nil
}
