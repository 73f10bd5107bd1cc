package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/base/actor"
)

// Term is one leader epoch of a replicated partition of __consumer_offsets on this node.
type Term struct {
	// Journal accepts appends in this epoch only, and reports as durable what is committed. All that it holds when it is
	// adopted is committed (R12).
	Journal Journal
	// Snapshots replaces the Manager's for this term.
	Snapshots Snapshots
	// Confirm calls done once, on any goroutine: with nil if no later leader had committed anything when Confirm was
	// called. It does not block, and done may be late for as long as a replica is silent.
	Confirm func(done func(error))
}

// Share takes the place of Load on a cluster node: there are so many partitions, and another node coordinates each
// until Expect or Adopt. Requests for such a partition get NOT_COORDINATOR. A call that changes the number resigns all.
func (m *Manager) Share(partitions int) {
	m.shards.Share(partitions, func() { m.topics.Watch(m.topicsChanged) })
}

// Expect makes a partition respond COORDINATOR_LOAD_IN_PROGRESS until Adopt or Resign: this node leads it, but its
// journal is not known to be committed yet. An earlier term ends as by Resign.
func (m *Manager) Expect(partition int) { m.shards.Vacate(partition, true) }

// Adopt loads a partition from the journal of a term and serves it; the sessions of its members begin anew. An earlier
// term ends as by Resign. It does not wait: loaded runs once, with the outcome, and must neither block nor call the
// Manager. After an error the partition responds NOT_COORDINATOR until it is adopted again.
func (m *Manager) Adopt(partition int, t Term, loaded func(error)) {
	s := newShard(m, int32(partition), t.Journal)
	s.snaps = t.Snapshots
	s.replies = &replies{confirm: t.Confirm, open: map[uint64]*reply{}}

	m.shards.Lock()
	defer m.shards.Unlock()
	if !m.shards.Has(partition) {
		loaded(ErrClosed)
		return
	}

	m.shards.Replace(partition, s)
	m.start(s, loaded)
}

// Resign forgets the groups of a partition. Every request that waits for it gets NOT_COORDINATOR, whatever becomes of
// its records, and so does every later one. It does not wait.
func (m *Manager) Resign(partition int) { m.shards.Vacate(partition, false) }

// Omits reports whether List leaves out a partition: its journal could not be read, or it is another node's.
func (m *Manager) Omits(partition int) bool {
	shards := m.all()
	return partition >= 0 && partition < len(shards) && shards[partition].broken.Load()
}

// placeholder is a shard without journal, groups and goroutine.
func (m *Manager) placeholder(partition int, loading bool) *shard {
	s := &shard{m: m, id: int32(partition), queue: actor.NewQueue(actor.Options{Inline: true})}
	s.broken.Store(!loading)
	return s
}

func (s *shard) resign() {
	s.resigned.Store(true)
	s.post(func() { s.close(kerr.NotCoordinator) })
}

// unavailable is the code for a request that the shard no longer accepts.
func (s *shard) unavailable() *kerr.Error {
	if s.resigned.Load() {
		return kerr.NotCoordinator
	}
	return kerr.CoordinatorNotAvailable
}

// DropTopics is TopicsDeleted for one adopted partition. done gets nil once the tombstones are committed and the term
// is confirmed; after an error the call may be repeated. A name that belongs to a topic again is skipped.
func (m *Manager) DropTopics(partition int, topics []TP, done func(error)) {
	shards := m.all()
	if partition < 0 || partition >= len(shards) || !shards[partition].ready.Load() {
		done(ErrStorage)
		return
	}

	s := shards[partition]
	posted := s.post(func() {
		finish := s.vouchCode(confirmSuccess, func(code *kerr.Error) {
			if code != nil {
				done(code)
				return
			}
			done(nil)
		})

		if s.closing {
			finish(s.unavailable())
			return
		}

		gone := slices.DeleteFunc(slices.Clone(topics), func(tp TP) bool {
			_, _, exists := m.topics.Lookup(tp.Topic)
			return exists
		})
		s.topicsDeleted(gone, func(err error) {
			code, _ := journalCode(err)
			finish(code)
		})
	})
	if !posted {
		done(ErrClosed)
	}
}

// Summary is a group without its members, and the offsets that it has committed.
type Summary struct {
	Info
	Offsets  map[TP]Fetched
	CommitMs int64 // the wall time of the latest commit among them

	Baselines map[string]*Baseline // by topic

	// Abandoned has the topics with offsets in which it has had neither a subscriber nor a commit for RetainMs.
	Abandoned map[string]bool
	RetainMs  int64

	// Subscribed has the topics of its members, who have read them at least since the wall time SubscribedMs. It is nil
	// while the group has no members, or their topics are not known.
	Subscribed   []string
	SubscribedMs int64

	// Divided says that the members share those topics out: none subscribes to all, or their subscriptions have
	// differed for longer than a deployment takes.
	Divided bool

	// Assigns says that its consumers choose their partitions themselves.
	Assigns bool

	EmptyMs int64        // the wall time at which its last member left; 0: it has members, or never had any
	Awaited string       // the id of a member for which a rebalance waits
	Staged  map[TP]int64 // the producer ids of open transactions with offsets; these TPs have no ID
}

// Summaries lists the groups of the partitions that are loaded, in no order. It is for metrics: it waits for no other
// node, so a coordinator that has been replaced without knowing it still reports its groups.
func (m *Manager) Summaries(done func([]Summary)) {
	shards := m.all()
	found := make([][]Summary, len(shards))
	all := newGather(len(shards), func(error) { done(slices.Concat(found...)) })

	for i, s := range shards {
		posted := s.ready.Load() && s.post(func() {
			defer all.one(nil)
			if s.closing {
				return
			}
			for _, g := range s.groups {
				found[i] = append(found[i], g.summary())
			}
		})
		if !posted {
			all.one(nil)
		}
	}

	// The gather counts one more than there are shards, and that one is this call's own.
	all.one(nil)
}
