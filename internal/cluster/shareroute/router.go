// Package shareroute carries the calls of a partition's leader to the coordinator of a share group, on this node or
// another, and the coordinator's notices back. A call is sent at most once, since a second one would acquire other
// records. It fails as soon as its link breaks or the coordinator is fenced.
package shareroute

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/group"
	"sekali/internal/share"
)

// flightsMax bounds the calls that wait for other nodes.
const flightsMax = 1 << 16

// Config is what New needs. A single node sets only Local.
type Config struct {
	ID          int32
	Incarnation string // differs at every start
	Net         peer.Net
	View        func() *cluster.View
	// Local serves a call at this node's coordinators. It does not block.
	Local func(call share.Call, done func(share.Reply))
	// Full runs when another node calls TellFull. It does not block.
	Full func()
}

// Router is one node's end. Any goroutine may call its methods, and none blocks.
type Router struct {
	c       Config
	noticed atomic.Pointer[func(string, share.TP)]

	mu      sync.Mutex
	up      map[int32]bool
	lastID  int64
	flights map[int64]flight
}

// flight is a call that waits for another node.
type flight struct {
	to    int32
	parts int
	done  func(share.Reply)
}

// New returns a router whose links are down.
func New(c Config) *Router {
	return &Router{c: c, up: map[int32]bool{}, lastID: peer.FirstID(c.Incarnation), flights: map[int64]flight{}}
}

// OnNotice sets who gets the notices for this node. fn must not block.
func (r *Router) OnNotice(fn func(group string, tp share.TP)) { r.noticed.Store(&fn) }

func unavailable() share.Reply { return share.Reply{Code: kerr.CoordinatorNotAvailable.Code} }

// coordinator returns the node that the view names for a group.
func (r *Router) coordinator(id string) int32 {
	if t := r.c.View().Topic(cluster.OffsetsTopic); t != nil && len(t.Partitions) > 0 {
		if p := t.Partitions[group.Partition(id, int32(len(t.Partitions)))]; p != nil {
			return p.Leader
		}
	}
	return cluster.NoNode
}

// Coordinates reports whether the view names this node for a group. The roles follow the view a moment later.
func (r *Router) Coordinates(id string) bool { return r.c.Net == nil || r.coordinator(id) == r.c.ID }

// Call takes a call to its coordinator. done runs at most once and must not block.
func (r *Router) Call(call share.Call, done func(share.Reply)) {
	if r.Coordinates(call.Group) {
		r.c.Local(call, done)
		return
	}

	r.mu.Lock()
	to := r.coordinator(call.Group) // under mu, so that the Wake of a later view finds the flight
	r.lastID++
	id := r.lastID
	ok := r.up[to] && len(r.flights) < flightsMax
	if ok {
		r.flights[id] = flight{to, len(call.Parts), done}
	}
	r.mu.Unlock()

	if !ok {
		done(unavailable())
		return
	}
	r.send(to, peer.Share{ID: id, Call: encode(&call, (*codec).call)})
}

// Notify tells a leader that a group may have records to grant.
func (r *Router) Notify(node int32, id string, tp share.TP) {
	if r.c.Net != nil && node != r.c.ID {
		r.send(node, peer.Share{Notice: encode(&notice{id, tp}, (*codec).notice)})
	} else if fn := r.noticed.Load(); fn != nil {
		(*fn)(id, tp)
	}
}

// TellFull tells the coordinators of all other nodes that this one has no space for records.
func (r *Router) TellFull() {
	r.mu.Lock()
	nodes := slices.Sorted(maps.Keys(r.up))
	r.mu.Unlock()

	for _, node := range nodes {
		r.send(node, peer.Share{Full: true})
	}
}

func (r *Router) send(to int32, e peer.Share) {
	r.c.Net.Send(to, &peer.Replication{Shares: []peer.Share{e}})
}

// Receive takes a message for which HasShare holds.
func (r *Router) Receive(from int32, m *peer.Replication) {
	defer m.Done()
	for _, e := range m.Shares {
		switch {
		case e.Full:
			r.c.Full()
		case len(e.Call) > 0:
			r.serve(from, e.ID, e.Call)
		case len(e.Reply) > 0:
			r.land(e.ID, e.Reply)
		default:
			if n, ok := decode(e.Notice, (*codec).notice); ok {
				r.Notify(r.c.ID, n.group, n.tp)
			}
		}
	}
}

func (r *Router) serve(from int32, id int64, b []byte) {
	respond := func(reply share.Reply) { r.send(from, peer.Share{ID: id, Reply: encode(&reply, (*codec).reply)}) }
	if call, ok := decode(b, (*codec).call); ok {
		r.c.Local(call, respond)
	} else {
		respond(unavailable())
	}
}

func (r *Router) land(id int64, b []byte) {
	r.mu.Lock()
	f, waits := r.flights[id]
	delete(r.flights, id)
	r.mu.Unlock()
	if !waits {
		return
	}

	reply, ok := decode(b, (*codec).reply)
	// A reply has one part for each of the call's, or none if the whole call has failed.
	if reply.Code != 0 {
		f.parts = 0
	}
	if !ok || len(reply.Parts) != f.parts {
		reply = unavailable()
	}
	f.done(reply)
}

// Up reports that the link to a node is established.
func (r *Router) Up(node int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.up[node] = true
}

// Broke reports that the link to a node is down.
func (r *Router) Broke(node int32) {
	r.mu.Lock()
	delete(r.up, node)
	r.mu.Unlock()
	r.Wake()
}

// Wake reports that a view was published. It fails the calls whose node is out of reach or has been fenced. One that
// has only handed its groups over still replies.
func (r *Router) Wake() {
	var failed []flight
	r.mu.Lock()
	for _, id := range slices.Sorted(maps.Keys(r.flights)) { // in order, so that a simulated run can be repeated
		if f := r.flights[id]; !r.up[f.to] || !r.c.View().Live(f.to) {
			failed = append(failed, f)
			delete(r.flights, id)
		}
	}
	r.mu.Unlock()

	for _, f := range failed {
		f.done(unavailable())
	}
}
