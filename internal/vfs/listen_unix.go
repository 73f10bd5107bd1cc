//go:build linux || darwin

package vfs

import (
	"context"
	"net"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// ListenTCP listens on an address that is free again when Close returns. Closing alone would leave the port to a child
// process, which shares all sockets from its fork to its exec. Only Linux can end the listening of a shared socket.
func ListenTCP(ctx context.Context, addr string) (net.Listener, error) {
	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	return &tcpListener{TCPListener: ln.(*net.TCPListener)}, nil
}

type tcpListener struct {
	*net.TCPListener
	closing atomic.Bool
}

func (l *tcpListener) Accept() (net.Conn, error) {
	c, err := l.TCPListener.Accept()
	if err != nil && l.closing.Load() {
		return nil, net.ErrClosed // in place of the EINVAL of a socket that is shut down
	}
	return c, err
}

func (l *tcpListener) Close() error {
	l.closing.Store(true)

	if raw, err := l.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = unix.Shutdown(int(fd), unix.SHUT_RD) }) // at worst the port is freed later
	}
	return l.TCPListener.Close()
}
