package peertest

import (
	"bytes"
	"slices"
	"time"

	"sekali/internal/check"
	"sekali/internal/cluster/peer"
)

type state int

const (
	running state = iota
	killed        // its port rejects connections
	off           // its machine is silent
)

// Node is one incarnation's peer.Net. Once it has ended it sends and receives nothing.
type Node struct {
	w  *Network
	id int32

	// Guarded by w.mu.
	state   state
	handler *peer.Handler
	known   map[int32]*Node // the incarnations last heard
	inboxes map[int32]*inbox
}

var _ peer.Net = (*Node)(nil)

type happening int

const (
	arrived happening = iota
	up
	broke
	gone
)

type event struct {
	what  happening
	frame []byte
}

// inbox holds what a node has yet to be told about one peer.
type inbox struct {
	events   []event
	draining bool
}

// Listen starts the node's links.
func (n *Node) Listen(h peer.Handler) { n.w.change(func() { n.handler = &h }) }

// Stats implements peer.Net. A simulated link counts nothing.
func (n *Node) Stats() []peer.LinkStats { return nil }

// Send encodes m and releases it before it returns.
func (n *Node) Send(to int32, m peer.Message) {
	w := n.w
	w.mu.Lock()
	filter, live := w.filter, n.state == running
	w.mu.Unlock()
	var extra time.Duration
	if filter != nil && live {
		extra = filter(n.id, to, m)
	}
	frame, err := peer.Encode(m)
	replication, linked := m.(*peer.Replication)
	if linked && replication.Release != nil {
		replication.Release()
	}
	w.change(func() {
		l, r := w.link(n.id, to), w.route(n.id, to)
		if l == nil || !n.listening() {
			return
		}
		f := flight{due: w.clock.Mono() + r.delay + extra, from: n, to: w.nodes[to], frame: frame}
		switch self := slices.Index(l.ends[:], n); {
		case err != nil:
			w.breakLink(l)
		case !linked:
			r.beats = append(r.beats, f)
		case self >= 0:
			f.to = l.ends[1-self]
			r.frames = append(r.frames, f)
		}
	})
}

func (n *Node) listening() bool { return n.state == running && n.handler != nil }

func (n *Node) end(s state) {
	if n != nil {
		n.state = s
	}
}

func (n *Node) post(from int32, e event) {
	if !n.listening() {
		return
	}
	in := n.inboxes[from]
	if in == nil {
		in = new(inbox)
		n.inboxes[from] = in
	}
	in.events = append(in.events, e)
	if !in.draining {
		in.draining = true
		h := n.handler
		n.w.wg.Go(func() { n.drain(from, in, h) })
	}
}

// growStack has a new goroutine get its stack at once. Growing it from within the decoder, with many frames to move,
// costs a simulation more than the decoding does.
//
//go:noinline
func growStack(i int32) byte {
	var frame [4 << 10]byte
	return frame[i&1]
}

func (n *Node) drain(from int32, in *inbox, h *peer.Handler) {
	growStack(from)
	for {
		n.w.mu.Lock()
		if len(in.events) == 0 || n.state != running {
			*in = inbox{}
			n.w.mu.Unlock()
			return
		}
		e := in.events[0]
		in.events = in.events[1:]
		n.w.mu.Unlock()
		switch e.what {
		case arrived:
			m, err := peer.Decode(bytes.NewReader(e.frame), n.w.pool)
			check.That(err == nil, "peertest: an encoded frame decodes")
			h.Message(from, m)
		case up:
			h.Up(from)
		default:
			h.Broke(from, e.what == gone)
		}
	}
}
