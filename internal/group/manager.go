package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/batch"
	"sekali/internal/base/actor"
	"sekali/internal/clock"
	"sekali/internal/share/queues"
)

// Manager is the group coordinator of the node. Its methods may be called from any goroutine (with Config.Inline from
// one at a time). Every done runs exactly once, on the shard of its group or inside the call, and must not block. Until
// Load has replayed the partition of a group, requests for it are answered COORDINATOR_LOAD_IN_PROGRESS, heartbeats
// with no error (spec 1.3); after Close everything is answered COORDINATOR_NOT_AVAILABLE.
type Manager struct {
	cfg    Config
	topics Topics
	snaps  Snapshots
	clk    clock.Clock
	queues *queues.Service

	shards actor.Shards[*shard] // none before Load
	wg     sync.WaitGroup

	assignMs atomic.Int32 // Config.AssignIntervalMs as it is now
	mixed    atomic.Bool  // Config.UseMixed has succeeded

	measureEnds atomic.Pointer[MeasureEnds] // nil before KeepBaselines
	topicDates  topicDates
	evictDue    atomic.Int64 // the monotonic time before which no eviction begins
}

// New makes a Manager without partitions; they come with Load.
func New(c Config, topics Topics, snaps Snapshots, clk clock.Clock) *Manager {
	if c.Aged == nil {
		c.Aged = clk.Wall
	}
	m := &Manager{cfg: c, topics: topics, snaps: snaps, clk: clk}
	m.shards.Placeholder, m.shards.Retire = m.placeholder, (*shard).resign
	m.queues = queues.NewService(c.Queues, queueRouter{m})
	m.SetAssignInterval(c.AssignIntervalMs)
	return m
}

// SetAssignInterval replaces Config.AssignIntervalMs from each group's next assignment on.
func (m *Manager) SetAssignInterval(ms int32) { m.assignMs.Store(ms) }

// Load replays the journals, one per partition of __consumer_offsets and in their order, and begins to serve. It is
// called once and returns when every partition has been replayed or failed, with the first error; a partition whose
// journal failed answers NOT_COORDINATOR until Reload, the others are served.
func (m *Manager) Load(ctx context.Context, journals []Journal) error {
	shards := make([]*shard, len(journals))
	loaded := make(chan error, len(journals))
	for i, j := range journals {
		shards[i] = newShard(m, int32(i), j)
	}
	m.shards.Lock()
	if m.shards.Closed.Load() {
		m.shards.Unlock()
		return ErrClosed
	}
	m.shards.Store(&shards)
	for _, s := range shards {
		m.start(s, func(err error) { loaded <- err })
	}
	m.shards.Unlock()
	m.topics.Watch(m.topicsChanged)
	var first error
	for range shards {
		select {
		case err := <-loaded:
			if first == nil {
				first = err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return first
}

// Reload replaces one partition whose journal was closed and opened anew: what waits in the old one is answered
// NOT_COORDINATOR, then the partition is replayed. It returns when the partition is served.
func (m *Manager) Reload(partition int, j Journal) error {
	loaded := make(chan error, 1)
	m.shards.Lock()
	list := m.shards.Load()
	if m.shards.Closed.Load() || list == nil || partition < 0 || partition >= len(*list) {
		m.shards.Unlock()
		return fmt.Errorf("group: reload of partition %d: %w", partition, ErrClosed)
	}
	shards := slices.Clone(*list)
	old, s := shards[partition], newShard(m, int32(partition), j)
	shards[partition] = s
	m.shards.Store(&shards)
	old.post(func() { old.close(kerr.NotCoordinator) })
	m.start(s, func(err error) { loaded <- err })
	m.shards.Unlock()
	return <-loaded
}

// start runs the shard and posts its load. The caller holds the lock of m.shards.
func (m *Manager) start(s *shard, loaded func(error)) {
	if !m.cfg.Inline {
		m.wg.Go(s.queue.Run)
	}
	s.post(func() {
		if s.closing {
			loaded(ErrClosed)
			return
		}
		err := s.load(s.journal)
		if err == nil {
			err = s.restoreBaselines()
		}
		if err == nil {
			s.ready.Store(true)
		} else {
			s.broken.Store(true)
			s.clear()
		}
		loaded(err)
	})
}

// Close answers everything that waits with COORDINATOR_NOT_AVAILABLE and ends the goroutines once the appends on their
// way are done; it waits for that, so the journals are closed after it. It may be called twice.
func (m *Manager) Close() {
	m.shards.Lock()
	m.shards.Closed.Store(true)
	for _, s := range m.all() {
		s.post(func() { s.close(kerr.CoordinatorNotAvailable) })
	}
	m.shards.Unlock()
	m.wg.Wait()
}

func (m *Manager) all() []*shard { return m.shards.All() }

// Tick runs the timers that are due. It is called every 100 ms or so and costs nothing for shards without a due timer.
func (m *Manager) Tick() {
	now := m.clk.Mono()
	for _, s := range m.all() {
		if s.timers.Due(now) && s.ready.Load() {
			s.post(s.fire)
		}
	}
}

// topicsChanged is the watch on topics.
func (m *Manager) topicsChanged(changed []string) {
	created := m.topicDates.see(m.topics, changed, m.clk.Mono())
	for _, s := range m.all() {
		s.post(func() {
			if s.ready.Load() && !s.closing {
				s.consumerTopicsChanged(changed)
				s.matchPatterns(created)
			}
		})
	}
}

// on runs fn on the shard of a group, or refuse at once.
func (m *Manager) on(id string, refuse codeDone, fn func(s *shard)) {
	shards := m.all()
	if m.shards.Closed.Load() {
		refuse(kerr.CoordinatorNotAvailable)
		return
	}
	if len(shards) == 0 {
		refuse(kerr.CoordinatorLoadInProgress)
		return
	}
	s := shards[Partition(id, int32(len(shards)))]
	switch {
	case s.broken.Load():
		refuse(kerr.NotCoordinator)
		return
	case !s.ready.Load():
		refuse(kerr.CoordinatorLoadInProgress)
		return
	}
	if !s.post(func() { s.enter(id, refuse, fn) }) {
		refuse(s.unavailable())
	}
}

// inspect is on for a request whose result depends on who is a member. Sessions that have run out end first, without
// waiting for the next Tick. The requests of members do not do that: a heartbeat that is just late may still count.
func (m *Manager) inspect(id string, refuse codeDone, fn func(s *shard)) {
	m.on(id, refuse, func(s *shard) {
		s.fire()
		s.enter(id, refuse, fn)
	})
}

// Join is a JoinGroup. done may run minutes later: when the rebalance ends.
func (m *Manager) Join(in JoinIn, done func(JoinOut, *kerr.Error)) {
	refuse := func(code *kerr.Error) { done(JoinOut{Member: in.Member.Member, Generation: -1}, code) }
	switch {
	case in.Group == "":
		refuse(kerr.InvalidGroupID)
	case in.SessionMs < m.cfg.SessionMinMs || in.SessionMs > m.cfg.SessionMaxMs:
		refuse(kerr.InvalidSessionTimeout)
	default:
		m.on(in.Group, refuse, func(s *shard) { s.join(in, vouch(s, confirmSuccess, refuse, done)) })
	}
}

// Sync is a SyncGroup. done runs when the leader's assignment is durable.
func (m *Manager) Sync(in SyncIn, done func(SyncOut, *kerr.Error)) {
	refuse := func(code *kerr.Error) { done(SyncOut{}, code) }
	if in.Group == "" {
		refuse(kerr.InvalidGroupID)
		return
	}
	m.on(in.Group, refuse, func(s *shard) { s.sync(in, vouch(s, confirmSuccess, refuse, done)) })
}

// Heartbeat is a Heartbeat of the classic protocol.
func (m *Manager) Heartbeat(in Member, done func(*kerr.Error)) {
	if in.Group == "" {
		done(kerr.InvalidGroupID)
		return
	}
	refuse := func(code *kerr.Error) {
		if errors.Is(code, kerr.CoordinatorLoadInProgress) {
			code = nil
		}
		done(code)
	}
	m.on(in.Group, refuse, func(s *shard) { s.heartbeat(in, s.vouchCode(bounded, done)) })
}

// Leave is a LeaveGroup; Generation of the members is not looked at. codes[i] is that of members[i].
func (m *Manager) Leave(group string, members []Member, done func(codes []*kerr.Error, code *kerr.Error)) {
	if group == "" {
		done(nil, kerr.InvalidGroupID)
		return
	}
	refuse := func(code *kerr.Error) { done(nil, code) }
	m.on(group, refuse, func(s *shard) { s.leave(group, members, vouch(s, bounded|confirmSuccess, refuse, done)) })
}

// ConsumerHeartbeat is a ConsumerGroupHeartbeat (KIP-848). done runs when what it changed is durable.
func (m *Manager) ConsumerHeartbeat(in ConsumerIn, done func(ConsumerOut, *kerr.Error)) {
	refuse := func(code *kerr.Error) { done(ConsumerOut{Member: in.Member.Member}, code) }
	m.on(in.Group, refuse, func(s *shard) { s.consumerHeartbeat(in, vouch(s, bounded, refuse, done)) })
}

// Commit is an OffsetCommit or, with a PID, a TxnOffsetCommit; codes are in the order of in.TPs. A guard in done means
// that nothing was staged: ask the coordinator, then commit again with CommitIn.Guard. done runs when the offsets are
// durable.
func (m *Manager) Commit(in CommitIn, done func(codes []*kerr.Error, guard uint64)) {
	refuse := func(code *kerr.Error) { done(repeat(code, len(in.TPs)), 0) }
	m.on(in.Group, refuse, func(s *shard) {
		respond := s.vouchCommit(refuse, done)
		s.commit(in, func(codes []*kerr.Error, guard uint64) {
			s.noteCommit(&in, codes)
			respond(codes, guard)
		})
	})
}

// Fetch is an OffsetFetch of one group. A partition without an offset has Offset -1.
func (m *Manager) Fetch(in FetchIn, done func(map[TP]Fetched, *kerr.Error)) {
	refuse := func(code *kerr.Error) { done(nil, code) }
	m.on(in.Group, refuse, func(s *shard) { s.fetch(in, vouch(s, bounded|confirmSuccess, refuse, done)) })
}

// OffsetDelete removes committed offsets; codes are in the order of tps.
func (m *Manager) OffsetDelete(group string, tps []TP, done func(codes []*kerr.Error, code *kerr.Error)) {
	refuse := func(code *kerr.Error) { done(nil, code) }
	m.inspect(group, refuse, func(s *shard) {
		respond := vouch(s, bounded|confirmSuccess, refuse, done)
		s.offsetDelete(group, tps, func(codes []*kerr.Error, code *kerr.Error) {
			if g := s.groups[group]; g != nil && code == nil {
				g.resetBaselines(tps, codes)
			}
			respond(codes, code)
		})
	})
}

// OnMarker tells that a marker of a transaction was appended to a partition of __consumer_offsets at offset and is
// durable (I12). A marker told twice changes nothing; after Close nothing does.
func (m *Manager) OnMarker(partition int32, offset int64, mk batch.Marker) {
	shards := m.all()
	if int(partition) >= len(shards) || partition < 0 {
		return
	}
	s := shards[partition]
	s.post(func() {
		if s.ready.Load() && !s.closing {
			s.marker(offset, mk)
		}
	})
}

// TopicsDeleted removes all offsets of topics (name and id count), committed and staged; done runs when that is durable
// in every partition, before the partitions of the topics may close.
func (m *Manager) TopicsDeleted(topics []TP, done func(error)) {
	shards := m.all()
	g := newGather(len(shards), done)
	for _, s := range shards {
		posted := s.post(func() {
			switch {
			case s.closing:
				g.one(ErrClosed)
			case !s.ready.Load():
				g.one(ErrStorage)
			default:
				s.topicsDeleted(topics, g.one)
			}
		})
		if !posted {
			g.one(ErrClosed)
		}
	}
	g.one(nil)
}

// gather runs done after n+1 calls of one, with the first error.
type gather struct {
	mu   sync.Mutex
	left int
	err  error
	done func(error)
}

func newGather(n int, done func(error)) *gather { return &gather{left: n + 1, done: done} }

func (g *gather) one(err error) {
	g.mu.Lock()
	if g.err == nil {
		g.err = err
	}
	g.left--
	last := g.left == 0
	err = g.err
	g.mu.Unlock()
	if last {
		g.done(err)
	}
}

// repeat is n times the same code.
func repeat(code *kerr.Error, n int) []*kerr.Error {
	codes := make([]*kerr.Error, n)
	for i := range codes {
		codes[i] = code
	}
	return codes
}

// journalCode translates an error of a Journal.
func journalCode(err error) (code *kerr.Error, guard uint64) {
	var u *Unverified
	switch {
	case err == nil:
		return nil, 0
	case errors.As(err, &u):
		return kerr.InvalidTxnState, u.Guard
	case errors.Is(err, ErrTooLarge):
		return kerr.MessageTooLarge, 0
	case errors.Is(err, ErrClosed), errors.Is(err, ErrStorage):
		return kerr.NotCoordinator, 0
	case errors.Is(err, ErrFenced):
		return kerr.InvalidProducerEpoch, 0
	case errors.Is(err, ErrTxnState):
		return kerr.InvalidTxnState, 0
	}
	return kerr.CoordinatorNotAvailable, 0
}
