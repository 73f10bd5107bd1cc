package peer

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
)

// lane is one of the three connections between two nodes.
type lane int

const (
	link lane = iota
	beatsOut
	beatsIn
	lanes
)

var (
	errReplaced = errors.New("the peer has connected again")
	errUnlisted = errors.New("the peer is no longer a node of the cluster")
	errGone     = errors.New("the peer's process has ended")
)

// remote is another node, and the connections to the one incarnation of it that is known.
type remote struct {
	t       *TCP
	id      int32
	at      atomic.Pointer[string]
	ctx     context.Context // ends when the node is no longer listed
	cancel  context.CancelFunc
	hurried [lanes]chan struct{}
	traffic traffic // of the link
	breaks  atomic.Int64

	change  sync.Mutex   // held while known is changed or a connection is put in place
	known   atomic.Int64 // the incarnation; 0: none
	changes atomic.Int64 // of known, which can return to an earlier value
	conns   [lanes]atomic.Pointer[conn]
}

func newRemote(t *TCP, id int32) *remote {
	r := &remote{t: t, id: id}
	r.ctx, r.cancel = context.WithCancel(t.ctx)
	for l := range r.hurried {
		r.hurried[l] = make(chan struct{}, 1)
	}
	return r
}

func (r *remote) addr() string { return *r.at.Load() }

// hurry ends the pauses of the dialers.
func (r *remote) hurry() {
	for _, ch := range r.hurried {
		select {
		case ch <- struct{}{}:
		default:
		}
	}
}

func (r *remote) connected() bool {
	for l := range r.conns {
		if r.conns[l].Load() != nil {
			return true
		}
	}
	return false
}

// meet records which incarnation was found at the peer's address, 0 for none, by a dial that began after so many
// changes. If another dial has found something since, this one may be the older news and is dropped.
func (r *remote) meet(changes, found int64) {
	r.change.Lock()
	defer r.change.Unlock()

	before := r.known.Load()
	if r.changes.Load() != changes || found == before {
		return
	}

	for l := range lanes {
		r.drop(l, errGone)
	}
	if before != 0 && r.t.ctx.Err() == nil {
		r.t.cfg.Logger.Info("peer process ended", "peer", r.id)
		r.t.handler.Load().Broke(r.id, true)
	}

	r.known.Store(found)
	r.changes.Add(1)
	if found != 0 {
		r.hurry()
	}
}

// drop closes a lane's connection and waits until the Handler has heard the last of it.
func (r *remote) drop(l lane, why error) {
	if c := r.conns[l].Load(); c != nil {
		_ = c.close(why)
		<-c.done
	}
}

// carry puts c in a lane and runs it to its end, unless it leads to another incarnation than the known one.
func (r *remote) carry(c *conn, l lane, incarnation int64) {
	t, h := r.t, r.t.handler.Load()
	c.traffic = &r.traffic
	if l != link {
		c.traffic = new(traffic)
	}

	r.change.Lock()
	if r.known.Load() != incarnation {
		r.change.Unlock()
		return
	}
	r.drop(l, errReplaced)
	r.conns[l].Store(c)
	r.change.Unlock()

	defer close(c.done)
	defer r.conns[l].Store(nil)
	defer context.AfterFunc(r.ctx, func() { _ = c.close(errUnlisted) })()

	if l == link {
		t.cfg.Logger.Info("peer link up", "peer", r.id, "address", r.addr())
		h.Up(r.id)
	}
	err := c.run(t.cfg.Clock, t.cfg.Silence, l == link, func(m Message) {
		switch m.(type) {
		case *Heartbeat, *Replication:
			h.Message(r.id, m)
		}
	})

	if l == link && t.ctx.Err() == nil {
		r.breaks.Add(1)
		t.cfg.Logger.Warn("peer link broke", "peer", r.id, "address", r.addr(), "cause", err)
		h.Broke(r.id, false)
	}
}
