package sekalitest

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"

	"sekali/internal/base/memconn"
	"sekali/internal/clock"
)

// listen serves a free loopback port. The port stays open while its node is down, or another program could take it.
func (b *Broker) listen(memoryAddr string, serve func(net.Conn)) (net.Listener, error) {
	ln, err := b.memory.listen(memoryAddr)
	if err != nil {
		return nil, err
	}

	b.goroutines.Go(func() {
		for {
			switch c, err := ln.Accept(); {
			case errors.Is(err, net.ErrClosed):
				return
			case err != nil: // out of descriptors, or the client has gone
				clock.Sleep(b.clock, pollEvery)
			default:
				b.goroutines.Go(func() { serve(c) })
			}
		}
	})
	return ln, nil
}

// reset breaks a connection. Some clients take an orderly close of a new one for a missing login, and give up.
func reset(c net.Conn) {
	if tcp, ok := c.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
	}
	_ = c.Close()
}

// inbox is the listener of one process. Its connections are in memory, each on behalf of a client's.
type inbox struct {
	addr   net.Addr
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newInbox(addr net.Addr) *inbox {
	return &inbox{addr: addr, conns: make(chan net.Conn), closed: make(chan struct{})}
}

func (in *inbox) Addr() net.Addr { return in.addr }

func (in *inbox) Accept() (net.Conn, error) {
	select {
	case c := <-in.conns:
		return c, nil
	case <-in.closed:
		return nil, net.ErrClosed
	}
}

func (in *inbox) Close() error {
	in.once.Do(func() { close(in.closed) })
	return nil
}

// splice is a client's connection and its continuation to a process.
type splice struct {
	client, server net.Conn
	toClient       io.Writer
	ctx            context.Context // ends with the process, or by cut; both connections break then
	cut            context.CancelFunc
}

// spliceTo resets the client and returns nil if the process has ended.
func (b *Broker) spliceTo(p *process, in *inbox, client net.Conn) *splice {
	ours, theirs := memconn.Pipe(memconn.Addr(client.RemoteAddr().String()), memconn.Addr(in.addr.String()))
	select {
	case in.conns <- theirs:
	case <-p.alive.Done():
		reset(client)
		return nil
	}

	s := &splice{client: client, server: ours, toClient: whileAlive{p.alive, client}}
	s.ctx, s.cut = context.WithCancel(p.alive)
	b.goroutines.Go(func() {
		<-s.ctx.Done()
		reset(client)
		_ = ours.Close()
	})
	return s
}

// serverClosed passes on that the server has closed: in order, so that the client still reads the last response.
func (s *splice) serverClosed() {
	if s.ctx.Err() == nil {
		_ = s.client.Close()
	}
	s.cut()
}

func (b *Broker) relayHTTP(client net.Conn) {
	running := b.running()
	if len(running) == 0 {
		reset(client)
		return
	}
	s := b.spliceTo(running[0], running[0].web, client)
	if s == nil {
		return
	}

	b.goroutines.Go(func() {
		if _, err := io.Copy(s.server, client); err == nil { // else a response may still be on its way
			s.cut()
		}
	})
	_, _ = io.Copy(s.toClient, s.server) // either way the connection is over
	s.serverClosed()
}
