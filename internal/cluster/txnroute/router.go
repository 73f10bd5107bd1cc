package txnroute

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"sekali/batch"
	"sekali/coord"
	"sekali/internal/base/actor"
	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Local is this node's coordinator shards and led partitions. No method waits for another node.
type Local interface {
	// TxnEpoch returns the coordinator epoch of a partition of the transaction log that is loaded here.
	TxnEpoch(shard int32) (epoch int32, loaded bool)
	// Register is coord.Coordinator.Register.
	Register(in coord.Part, check coord.Check, done func(coord.Registration))
	// Mark writes an ordered marker, and calls done once it is committed or has failed: with coord.ErrFenced,
	// plog.ErrDeposed or any other error. It returns false, and does nothing, unless the partition serves under the epoch.
	Mark(tp coord.TP, epoch int32, m batch.Marker, prepare int64, done func(error)) bool
	// Together has what appends writes flushed in one round.
	Together(appends func())
}

// Config is what New needs.
type Config struct {
	ID          int32
	Incarnation string // differs at every start
	Net         peer.Net
	Clock       clock.Clock
	View        func() *cluster.View // the latest published one
}

// Router is one node's end. Any goroutine may call its methods; only Verify and Close may wait.
type Router struct {
	c     Config
	local Local
	queue *actor.Queue
	wg    sync.WaitGroup

	waking    atomic.Bool  // a wake is in the queue
	verifying atomic.Int64 // len(verifications)

	// The queue owns the rest.
	closed        bool
	lastID        int64
	verifications map[int64]*verification
	flights       map[int64]*flight
	parked        []parked
}

// New returns a router that queues its calls until Start.
func New(c Config) *Router {
	return &Router{
		c: c, queue: actor.NewQueue(actor.Options{Name: "transaction router"}), lastID: peer.FirstID(c.Incarnation),
		verifications: map[int64]*verification{}, flights: map[int64]*flight{},
	}
}

// Start begins to route. It comes before the first Verify, Markers and Receive.
func (r *Router) Start(local Local) {
	r.local = local
	r.wg.Go(r.queue.Run)
}

// Close fails the verifications that wait and forgets the markers: the next coordinator sends them again.
func (r *Router) Close() {
	r.queue.Post(func() {
		r.closed = true
		r.queue.Stop()
		for _, id := range sorted(r.verifications) {
			r.finish(id, coord.Registration{Err: kerr.CoordinatorNotAvailable})
		}
		clear(r.flights)
	})
	r.wg.Wait()
}

// Wake reports that a view was published, a log took a role, or a shard was loaded.
func (r *Router) Wake() {
	if r.waking.Swap(true) {
		return
	}
	r.queue.Post(func() {
		r.waking.Store(false)
		r.readdress(cluster.NoNode)
		r.unpark()
	})
}

// Up reports that the link to a node is established. What was sent to it before may be lost.
func (r *Router) Up(node int32) { r.queue.Post(func() { r.readdress(node) }) }

// Broke reports that the link to a node is down. It will repeat its requests.
func (r *Router) Broke(node int32) {
	r.queue.Post(func() { r.parked = slices.DeleteFunc(r.parked, func(p parked) bool { return p.from == node }) })
}

// Receive takes a message of a node, which may be this one, for which HasTxn holds.
func (r *Router) Receive(from int32, m *peer.Replication) {
	r.queue.Post(func() {
		for i := range m.Verified {
			r.verified(&m.Verified[i])
		}
		for i := range m.Marked {
			r.marked(&m.Marked[i])
		}
		for i := range m.Verifies {
			r.serveVerify(from, m.Revision, &m.Verifies[i])
		}
		for i := range m.Markers {
			r.serveMarker(from, m.Revision, &m.Markers[i])
		}
	})
}

// readdress sends again each request that has another addressee in the present view. It also repeats those that went
// to the node named by again, whose link may have lost them; cluster.NoNode names none.
func (r *Router) readdress(again int32) {
	v := r.c.View()
	for _, id := range sorted(r.verifications) {
		r.ask(v, id, again)
	}
	for _, id := range sorted(r.flights) {
		r.address(v, id, again)
	}
}

// send may be called from any goroutine.
func (r *Router) send(to int32, m *peer.Replication) {
	if to == r.c.ID {
		r.Receive(to, m)
		return
	}
	r.c.Net.Send(to, m)
}

func (r *Router) nextID() int64 {
	r.lastID++
	return r.lastID
}

// addressee is the leader that a request was last sent to. The zero value is nobody.
type addressee struct{ node, epoch int32 }

// moveTo makes the leader of p, which may be nil, the addressee, and reports whether the request is to be sent to it.
func (a *addressee) moveTo(p *cluster.Partition, again int32) bool {
	if p == nil || p.Leader == cluster.NoNode {
		return false
	}

	now := addressee{p.Leader, p.LeaderEpoch}
	send := *a != now || now.node == again
	*a = now
	return send
}

// shardOf returns the partition of the transaction log that keeps a transactional id, or nil.
func shardOf(v *cluster.View, txnID string) *cluster.Partition {
	t := v.Topic(cluster.TxnTopic)
	if t == nil || len(t.Partitions) == 0 {
		return nil
	}
	return t.Partitions[coord.Partition(txnID, int32(len(t.Partitions)))]
}

func (r *Router) leads(p *cluster.Partition, epoch int32) bool {
	return p != nil && p.Leader == r.c.ID && p.LeaderEpoch == epoch
}

// sorted lists requests in the order of their arrival, so that a simulated run can be repeated.
func sorted[T any](requests map[int64]T) []int64 { return slices.Sorted(maps.Keys(requests)) }
