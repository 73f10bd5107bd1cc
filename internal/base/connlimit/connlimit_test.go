package connlimit

import (
	"errors"
	"net"
	"net/http"
	"syscall"
	"testing"
)

// queue gives its connections, the first after a shortage of descriptors if short is set, and is then closed.
type queue struct {
	net.Listener
	next  []*end
	short bool
}

type end struct {
	net.Conn
	closed bool
}

func (e *end) Close() error {
	e.closed = true
	return nil
}

func (q *queue) Accept() (net.Conn, error) {
	if q.short {
		q.short = false
		return nil, syscall.EMFILE
	}
	if len(q.next) == 0 {
		return nil, net.ErrClosed
	}
	c := q.next[0]
	q.next = q.next[1:]
	return c, nil
}

func TestLongestIdleMakesWay(t *testing.T) {
	exempt, busy, used, idle, late, surplus := new(end), new(end), new(end), new(end), new(end), new(end)
	l := New(&queue{next: []*end{exempt, busy, used, idle, late, surplus}, short: true}, 3)
	accept := func() net.Conn {
		c, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	l.Exempt(accept())
	l.Track(accept(), http.StateActive)
	again := accept()
	accept()
	l.Track(again, http.StateIdle)
	l.Track(accept(), http.StateActive)
	if !idle.closed {
		t.Error("the idle connection stays")
	}
	l.Track(again, http.StateActive)
	if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) || !surplus.closed {
		t.Errorf("a connection is taken while all are busy: %v", err)
	}
	if exempt.closed || busy.closed || used.closed || late.closed {
		t.Error("a connection in use was closed")
	}
}
