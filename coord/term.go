package coord

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/batch"
	"sekali/internal/base/actor"
)

// replicaWait is how long a request to a shard of a cluster waits for other nodes before it gets
// COORDINATOR_NOT_AVAILABLE. Its record goes on waiting, and counts if it commits later.
const replicaWait = 5 * time.Second

// Term is one leader epoch of a replicated partition of the transaction log on this node.
type Term struct {
	// Epoch is that leader epoch, and the coordinator epoch.
	Epoch int32
	// Journal accepts appends in this epoch only, and reports as durable what is committed. All that it holds when it is
	// adopted is committed (R12).
	Journal Journal
	// Snapshots replaces the Coordinator's for this term.
	Snapshots Snapshots
	// Confirm calls done once, on any goroutine: with nil if no later leader had committed anything when Confirm was
	// called. It does not block, and done may be late for as long as a replica is silent.
	Confirm func(done func(error))
	// Markers replaces the Sink. prepare is the journal offset of the committed decision (R11). done runs at most once
	// for each partition, with the errors of a Sink. It does not block, and does not change tps.
	Markers func(tps []TP, m batch.Marker, prepare int64, done func(TP, error))
}

// Share takes the place of Recover on a cluster node: there are so many partitions, and another node coordinates each
// until Expect or Adopt. Requests for such a partition get NOT_COORDINATOR. A call that changes the number resigns all.
// Nothing is reconciled: a transaction that is unknown here may be known elsewhere, and R10 leaves none without an
// owner.
func (c *Coordinator) Share(partitions int) { c.shards.Share(partitions, func() {}) }

// Expect makes a partition respond COORDINATOR_LOAD_IN_PROGRESS until Adopt or Resign: this node leads it, but its
// journal is not known to be committed yet. An earlier term ends as by Resign.
func (c *Coordinator) Expect(partition int) { c.shards.Vacate(partition, true) }

// Resign forgets the transactional ids of a partition. Every request that waits for it gets NOT_COORDINATOR, whatever
// becomes of its record, and so does every later one. It does not wait.
func (c *Coordinator) Resign(partition int) { c.shards.Vacate(partition, false) }

// Adopt loads a partition from the journal of a term, serves it, and sends the markers of every decided transaction
// again. An earlier term ends as by Resign. It does not wait: loaded runs once, with the outcome, and must neither
// block nor call the Coordinator. After an error the partition responds NOT_COORDINATOR until it is adopted again.
func (c *Coordinator) Adopt(partition int, t Term, loaded func(error)) {
	c.shards.Lock()
	defer c.shards.Unlock()

	if !c.shards.Has(partition) {
		loaded(ErrClosed)
		return
	}

	s := newShard(c, partition, t.Journal)
	s.term, s.epoch = &t, t.Epoch
	c.shards.Replace(partition, s)

	load := func() {
		err := s.replay(context.Background())
		if err != nil {
			s.post(func() { s.loading, s.offline = false, true })
		} else {
			s.live()
		}
		loaded(err)
	}
	if c.cfg.Inline {
		load()
		return
	}
	c.wg.Go(load)
}

// placeholder is a shard without journal, ids and goroutine.
func (c *Coordinator) placeholder(partition int, loading bool) *shard {
	s := &shard{c: c, index: partition, loading: loading, offline: !loading, foreign: !loading,
		queue: actor.NewQueue(actor.Options{Inline: true})}
	s.asks.prev, s.asks.next = &s.asks, &s.asks // the empty ring
	s.ticking.Store(true)                       // nothing is ever due
	return s
}

// confirmed runs respond, which ends a request with what the shard has in memory. On a cluster a confirm round comes
// first (R12): a deposed shard would call a newer producer fenced, or take a new commit for a retry of the last.
func (s *shard) confirmed(a *ask, respond func()) {
	if s.term == nil {
		respond()
		return
	}

	s.term.Confirm(func(err error) {
		s.post(func() { // a shard that has stopped has rejected its requests
			if err != nil {
				a.reject(kerr.NotCoordinator)
				return
			}
			respond()
		})
	})
}

// redirects reports whether a code makes a client look for its coordinator again. Every other rejection needs a confirm
// round, a retriable one too: it would hold the client at a node that is cut off.
func redirects(code *kerr.Error) bool {
	return code == kerr.NotCoordinator || code == kerr.CoordinatorNotAvailable
}

// expireAsks rejects the requests that have waited too long for other nodes.
func (s *shard) expireAsks(now time.Duration) {
	for s.term != nil && s.asks.next != &s.asks && s.asks.next.arrived+replicaWait <= now {
		s.asks.next.reject(kerr.CoordinatorNotAvailable)
	}
}

// sendOrdered sends markers of a shard of a cluster; pause is what was waited before them.
func (s *shard) sendOrdered(comp *completion, tps []TP, pause time.Duration) {
	s.term.Markers(tps, comp.marker, comp.prepare, func(tp TP, err error) {
		if i, ok := slices.BinarySearchFunc(comp.tps, tp, compareTPs); ok {
			s.marked(comp, i, err, pause)
		}
	})
}

// snapshots is where the shard keeps its snapshot; nil: nowhere.
func (s *shard) snapshots() Snapshots {
	if s.term != nil {
		return s.term.Snapshots
	}
	return s.c.snaps
}
