//go:build linux && (amd64 || arm64) && !sekali_portable && !race

package vfs

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

type rawSocket struct {
	tcp     *net.TCPConn
	raw     syscall.RawConn
	in, out socketCall
}

// socketCall is one direction of a connection.
type socketCall struct {
	trap, flags uintptr
	try         func(fd uintptr) (done bool) // attempt, bound once

	buf   []byte
	n     int
	errno syscall.Errno
}

func smallIO(c io.ReadWriter) io.ReadWriter {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}

	r := &rawSocket{
		tcp: tcp, raw: raw,
		in:  socketCall{trap: syscall.SYS_RECVFROM},
		out: socketCall{trap: syscall.SYS_SENDTO, flags: syscall.MSG_NOSIGNAL},
	}
	r.in.try, r.out.try = r.in.attempt, r.out.attempt
	return r
}

// attempt makes the system call. Unless it is done, the socket has to become ready first.
func (c *socketCall) attempt(fd uintptr) (done bool) {
	for {
		n, _, errno := syscall.RawSyscall6(
			c.trap, fd, uintptr(unsafe.Pointer(&c.buf[0])), uintptr(len(c.buf)), c.flags|syscall.MSG_DONTWAIT, 0, 0)
		if errno != syscall.EINTR {
			c.n, c.errno = int(n), errno
			return errno != syscall.EAGAIN
		}
	}
}

// outcome ends a call for which the poller has returned err.
func (r *rawSocket) outcome(c *socketCall, op string, err error) (int, error) {
	c.buf = nil
	switch {
	case err != nil:
		return 0, err
	case c.errno != 0:
		return 0, &net.OpError{
			Op: op, Net: "tcp", Source: r.tcp.LocalAddr(), Addr: r.tcp.RemoteAddr(), Err: os.NewSyscallError(op, c.errno),
		}
	}
	return c.n, nil
}

// Read implements io.Reader.
func (r *rawSocket) Read(p []byte) (int, error) {
	if len(p) == 0 || len(p) > smallIOMax {
		return r.tcp.Read(p)
	}

	r.in.buf = p
	n, err := r.outcome(&r.in, "read", r.raw.Read(r.in.try))
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

// Write implements io.Writer.
func (r *rawSocket) Write(p []byte) (int, error) {
	if len(p) == 0 || len(p) > smallIOMax {
		return r.tcp.Write(p)
	}

	r.out.buf = p
	n, err := r.outcome(&r.out, "write", r.raw.Write(r.out.try))
	if err != nil || n == len(p) {
		return n, err
	}
	rest, err := r.tcp.Write(p[n:])
	return n + rest, err
}
