// Package memnet stands in for TCP on the loopback interface in a bubble of testing/synctest, whose clock stands still
// while a goroutine waits for a socket.
package memnet

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"

	"sekali/internal/base/memconn"
)

var (
	listeners sync.Map     // the open ones, by address
	opened    atomic.Int32 // no address is used twice, so that no bubble reaches another's listener
)

// Listener is a net.Listener in memory. It belongs to the bubble that made it.
type Listener struct {
	addr   net.Addr
	dialed atomic.Int32 // gives each client an address of its own
	conns  chan net.Conn
	closed chan struct{}
}

// unassigned is a port that no service has, so that a client that lacks the dialer reaches nobody.
const unassigned = 4

// Listen opens a port on a loopback address of its own.
func Listen() *Listener {
	n := opened.Add(1)
	l := &Listener{
		addr:   &net.TCPAddr{IP: net.IPv4(127, byte(n>>16), byte(n>>8), byte(n)), Port: unassigned},
		conns:  make(chan net.Conn),
		closed: make(chan struct{}),
	}
	listeners.Store(l.addr.String(), l)
	return l
}

// Addr returns a *net.TCPAddr, since a broker advertises no other kind.
func (l *Listener) Addr() net.Addr { return l.addr }

// Accept waits for the next Dial.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close leaves the accepted connections open. It may be called again.
func (l *Listener) Close() error {
	if _, open := listeners.LoadAndDelete(l.addr.String()); open {
		close(l.closed)
	}
	return nil
}

// Dial connects to the Listener at addr.
func Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	l, open := listeners.Load(addr)
	if !open {
		return nil, socketError("dial", syscall.ECONNREFUSED)
	}
	return l.(*Listener).Dial(ctx, network, addr)
}

// Dial connects to l, whatever the address, and waits until l accepts.
func (l *Listener) Dial(ctx context.Context, _, _ string) (net.Conn, error) {
	from := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: int(l.dialed.Add(1))}
	client, server := memconn.Pipe("", "")

	select {
	case l.conns <- conn{Conn: server, local: l.addr, remote: from}:
		return conn{Conn: client, local: from, remote: l.addr}, nil
	case <-l.closed:
		return nil, socketError("dial", syscall.ECONNREFUSED)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// conn has the addresses and the errors of a socket.
type conn struct {
	net.Conn
	local, remote net.Addr
}

func (c conn) LocalAddr() net.Addr  { return c.local }
func (c conn) RemoteAddr() net.Addr { return c.remote }

func (c conn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if errors.Is(err, io.ErrClosedPipe) {
		return n, socketError("write", syscall.EPIPE)
	}
	return n, err
}

// socketError has the form by which franz-go knows that it may retry.
func socketError(op string, errno error) error {
	return &net.OpError{Op: op, Net: "tcp", Err: &os.SyscallError{Syscall: op, Err: errno}}
}
