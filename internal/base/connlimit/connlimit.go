// Package connlimit bounds the file descriptors that the connections of a listener take. At the limit, the connection
// that has been idle longest makes way, so a client that leaks connections keeps nobody out.
package connlimit

import (
	"errors"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"sekali/internal/clock"
)

// The limits of a node's small listeners.
const (
	Admin  = 32
	Backup = 8
	// These count the connections that have not shown the cluster's secret yet.
	Peer = 64
	Etcd = 32
)

const acceptPause = 50 * time.Millisecond

// Listener keeps a limited number of connections open.
type Listener struct {
	net.Listener
	limit int

	mu    sync.Mutex
	conns []*conn // by their last change of state
}

type conn struct {
	net.Conn
	of   *Listener
	busy bool // under of.mu
}

// New takes ln over.
func New(ln net.Listener, limit int) *Listener { return &Listener{Listener: ln, limit: limit} }

// Accept fails only when the listener is closed; it outlasts a shortage of descriptors. While all connections are busy,
// it closes new ones.
func (l *Listener) Accept() (net.Conn, error) {
	for {
		raw, err := l.Listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil, err
		}
		if err != nil {
			clock.SleepUnless(clock.Real(), acceptPause, nil)
			continue
		}

		c := &conn{Conn: raw, of: l}
		surplus := l.enter(c)
		if surplus != nil {
			_ = surplus.Close() // its client finds out
		}
		if surplus != c {
			return c, nil
		}
	}
}

// enter returns the connection that has to go, if any.
func (l *Listener) enter(c *conn) *conn {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.conns = append(l.conns, c)
	if len(l.conns) <= l.limit {
		return nil
	}

	// The new connection is not busy, so there always is one.
	return l.conns[slices.IndexFunc(l.conns, func(c *conn) bool { return !c.busy })]
}

// Track is for http.Server.ConnState. It keeps a connection from making way during a request.
func (l *Listener) Track(nc net.Conn, state http.ConnState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c := l.remove(nc); c != nil {
		c.busy = state == http.StateActive
		l.conns = append(l.conns, c)
	}
}

// Exempt takes a connection that Accept has returned out of the count.
func (l *Listener) Exempt(nc net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.remove(nc)
}

func (l *Listener) remove(nc net.Conn) *conn {
	c, _ := nc.(*conn)
	i := slices.Index(l.conns, c)
	if i < 0 {
		return nil
	}
	l.conns = slices.Delete(l.conns, i, i+1)
	return c
}

func (c *conn) Close() error {
	c.of.Exempt(c)
	return c.Conn.Close()
}
