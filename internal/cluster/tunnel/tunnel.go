// Package tunnel carries client connections from one node of a cluster to another over their peer link. Only nodes are
// on that link, so the receiver may believe on whose behalf a connection is made.
package tunnel

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"

	"sekali/internal/base/memconn"
	"sekali/internal/cluster/peer"
)

const (
	chunkBytes = 32 << 10
	// window is how many chunks of a stream may be unreported by their receiver.
	window = 32
	// queuedMax is how many chunks of all streams may wait for one link: replication shares it.
	queuedMax = 128
)

// Hub is one node's end of all tunnels. Its methods may be called from any goroutine.
type Hub struct {
	net    peer.Net
	accept func(nc net.Conn, caller string)
	pumps  sync.WaitGroup

	mu     sync.Mutex
	links  map[int32]*link  // those that are up
	live   map[*stream]bool // whose connection is open, also after they have left their link
	last   int64            // begins at random, so that no entry for an earlier process fits a stream
	closed bool
}

// link is the time from an Up to the next Up or Broke.
type link struct {
	node    int32
	streams map[int64]*stream // by the number in this node's entries; guarded by Hub.mu
	queued  chan struct{}
}

type stream struct {
	link   *link
	id     int64
	conn   net.Conn    // the hub's end of the pipe
	inbox  chan []byte // closed, under Hub.mu, when the stream leaves its link
	unread chan struct{}
	gone   chan struct{} // closed with inbox
}

// New returns a hub that passes the connections of other nodes to accept, which must not block.
func New(n peer.Net, accept func(nc net.Conn, caller string)) *Hub {
	return &Hub{net: n, accept: accept, links: map[int32]*link{}, live: map[*stream]bool{},
		last: rand.Int64N(1 << 62)}
}

// Dial connects to a node on behalf of a caller, which must not be empty. The connection ends when the link breaks.
func (h *Hub) Dial(node int32, caller string) (net.Conn, error) {
	h.mu.Lock()
	l := h.links[node]
	if l == nil {
		h.mu.Unlock()
		return nil, fmt.Errorf("no link to node %d", node)
	}
	h.last++
	id := h.last
	nc := h.open(l, id)
	h.mu.Unlock()

	h.send(l, peer.Tunnel{Stream: id, Caller: caller}, nil)
	return nc, nil
}

// open starts a stream and returns its user's end; under mu.
func (h *Hub) open(l *link, id int64) net.Conn {
	outer, inner := memconn.Pipe("tunnel:0", memconn.Addr(fmt.Sprintf("node-%d:0", l.node)))
	s := &stream{link: l, id: id, conn: inner, inbox: make(chan []byte, window), unread: make(chan struct{}, window),
		gone: make(chan struct{})}
	l.streams[id] = s
	h.live[s] = true

	h.pumps.Go(func() { h.pumpOut(s) })
	h.pumps.Go(func() { h.pumpIn(s) })
	return outer
}

func (h *Hub) send(l *link, e peer.Tunnel, sent func()) {
	h.net.Send(l.node, &peer.Replication{Tunnels: []peer.Tunnel{e}, Release: sent})
}

// pumpOut sends what the user writes, and the end.
func (h *Hub) pumpOut(s *stream) {
	defer func() {
		h.mu.Lock()
		s.leave()
		h.mu.Unlock()
		h.send(s.link, peer.Tunnel{Stream: s.id, End: true}, nil)
	}()

	buf := make([]byte, chunkBytes)
	for {
		n, err := s.conn.Read(buf)
		if err != nil || !s.take(s.unread) || !s.take(s.link.queued) {
			return
		}
		h.send(s.link, peer.Tunnel{Stream: s.id, Data: bytes.Clone(buf[:n])}, func() { <-s.link.queued })
	}
}

// take waits for room in a semaphore; false: the stream has ended.
func (s *stream) take(room chan struct{}) bool {
	select {
	case <-s.gone:
		return false
	default:
	}

	select {
	case room <- struct{}{}:
		return true
	case <-s.gone:
		return false
	}
}

// pumpIn passes on what has arrived, also after the other node's end.
func (h *Hub) pumpIn(s *stream) {
	defer func() {
		_ = s.conn.Close()
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.live, s)
	}()

	taken := int32(0)
	for chunk := range s.inbox {
		if _, err := s.conn.Write(chunk); err != nil {
			return
		}
		taken++
		if taken == window/2 {
			h.send(s.link, peer.Tunnel{Stream: s.id, Taken: taken}, nil)
			taken = 0
		}
	}
}

// leave takes the stream off its link; under Hub.mu.
func (s *stream) leave() {
	if s.link.streams[s.id] == s {
		delete(s.link.streams, s.id)
		close(s.inbox)
		close(s.gone)
	}
}

// Receive takes a message with tunnel entries.
func (h *Hub) Receive(from int32, m *peer.Replication) {
	defer m.Done()
	for i := range m.Tunnels {
		if nc := h.receive(from, &m.Tunnels[i]); nc != nil {
			h.accept(nc, m.Tunnels[i].Caller)
		}
	}
}

// receive returns the connection that an entry opens, if it does.
func (h *Hub) receive(from int32, e *peer.Tunnel) net.Conn {
	h.mu.Lock()
	defer h.mu.Unlock()

	l := h.links[from]
	if l == nil {
		return nil
	}

	// The two ends know a stream by opposite numbers, the dialer by the positive one. An entry has its sender's.
	s := l.streams[-e.Stream]
	if s == nil {
		if e.Caller != "" && e.Stream > 0 {
			return h.open(l, -e.Stream)
		}
		return nil
	}

	// The chunks that the receiver reports as taken make room in the window.
	for range min(int(e.Taken), len(s.unread)) {
		<-s.unread
	}
	switch {
	case e.End, len(e.Data) > 0 && len(s.inbox) == window: // the second: the sender ignores the window
		s.leave()
	case len(e.Data) > 0:
		s.inbox <- bytes.Clone(e.Data)
	}
	return nil
}

// Up notes that the link to a node is established. Streams of an earlier link may have lost bytes, and end.
func (h *Hub) Up(node int32) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.drop(node)
	if !h.closed {
		h.links[node] = &link{node: node, streams: map[int64]*stream{}, queued: make(chan struct{}, queuedMax)}
	}
}

// Broke ends the streams to a node.
func (h *Hub) Broke(node int32) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.drop(node)
}

func (h *Hub) drop(node int32) {
	if l := h.links[node]; l != nil {
		for _, s := range l.streams {
			s.leave()
			_ = s.conn.Close()
		}
		delete(h.links, node)
	}
}

// Close ends all streams.
func (h *Hub) Close() {
	h.mu.Lock()
	h.closed = true
	for node := range h.links {
		h.drop(node)
	}
	for s := range h.live {
		_ = s.conn.Close()
	}
	h.mu.Unlock()

	h.pumps.Wait()
}
