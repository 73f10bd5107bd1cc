package failfast

import (
	"context"
	"crypto/tls"
	"net"
)

// watchedConn tells a Watch when it waits, and when bytes arrive.
type watchedConn struct {
	net.Conn
	watch *Watch
	peer  *peer
	abort func() // ends the dial or the connection without blocking; under watch.mu
}

func (w *Watch) dial(ctx context.Context, dial DialFunc, network, addr string) (net.Conn, error) {
	dialing, cancel := context.WithCancel(ctx)
	defer cancel()
	c := w.admit(addr, cancel)
	if c == nil {
		return nil, silent(addr)
	}

	c.beginWait()
	nc, err := dial(dialing, network, addr)
	c.endWait(false) // the system of a frozen node still accepts connections
	if err != nil {
		c.forget()
		if dialing.Err() != nil && ctx.Err() == nil {
			return nil, silent(addr)
		}
		return nil, err
	}

	socket := nc
	if secured, is := nc.(*tls.Conn); is { // whose Close may wait for the peer
		socket = secured.NetConn()
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	c.Conn = nc
	c.abort = func() { _ = socket.Close() }
	return c, nil
}

// admit registers a connection that is about to be dialed. It returns nil if the address has just been dropped.
func (w *Watch) admit(addr string, abort func()) *watchedConn {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := w.peer(addr)
	if w.clock.Mono() < p.shunUntil {
		return nil
	}

	c := &watchedConn{watch: w, peer: p, abort: abort}
	p.conns[c] = true
	return c
}

func (c *watchedConn) Read(b []byte) (int, error) {
	c.beginWait()
	n, err := c.Conn.Read(b)
	c.endWait(n > 0)
	return n, err
}

func (c *watchedConn) Write(b []byte) (int, error) {
	c.beginWait()
	defer c.endWait(false)
	return c.Conn.Write(b)
}

func (c *watchedConn) Close() error {
	c.forget()
	return c.Conn.Close()
}

func (c *watchedConn) forget() {
	c.watch.mu.Lock()
	defer c.watch.mu.Unlock()
	delete(c.peer.conns, c)
}

func (c *watchedConn) beginWait() {
	c.watch.mu.Lock()
	defer c.watch.mu.Unlock()
	if c.peer.waiting == 0 {
		c.peer.since = c.watch.clock.Mono()
	}
	c.peer.waiting++
}

func (c *watchedConn) endWait(heard bool) {
	c.watch.mu.Lock()
	defer c.watch.mu.Unlock()
	c.peer.waiting--
	if heard {
		c.peer.since = c.watch.clock.Mono()
	}
}
