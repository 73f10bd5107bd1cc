package gate

import (
	"container/list"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"time"
)

// idleConns are the connections without a request, the longest idle first.
type idleConns struct {
	mu     sync.Mutex
	order  list.List // of idleConn
	places map[net.Conn]*list.Element
}

type idleConn struct {
	net.Conn
	since time.Duration
}

func (q *idleConns) track(nc net.Conn, state http.ConnState, now time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if e := q.places[nc]; e != nil {
		q.order.Remove(e)
		delete(q.places, nc)
	}

	if q.places == nil {
		q.places = map[net.Conn]*list.Element{}
	}
	if state == http.StateNew || state == http.StateIdle {
		q.places[nc] = q.order.PushBack(idleConn{nc, now})
	}
}

// CloseIdle closes the connection that has been idle longest, if that is more than least, and returns its address. A
// nil Gate has none.
func (g *Gate) CloseIdle(least time.Duration) (remote string, closed bool) {
	if g == nil {
		return "", false
	}

	g.idle.mu.Lock()
	defer g.idle.mu.Unlock()
	e := g.idle.order.Front()
	if e == nil || g.cfg.Clock.Mono()-e.Value.(idleConn).since <= least {
		return "", false
	}

	nc := g.idle.order.Remove(e).(idleConn).Conn
	if secure, ok := nc.(*tls.Conn); ok {
		nc = secure.NetConn() // closing TLS may wait for the peer
	}
	_ = nc.Close() // its client finds out
	return nc.RemoteAddr().String(), true
}
