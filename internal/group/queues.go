package group

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/base/actor"
	"sekali/internal/share"
	"sekali/internal/share/queues"
)

// Queues serves the share groups. They have the shards, journals and ids of the other groups, and a table of their own.
func (m *Manager) Queues() *queues.Service { return m.queues }

// queueRouter is the Manager as a queues.Router.
type queueRouter struct{ m *Manager }

func (r queueRouter) On(id string, reject codeDone, fn func(*queues.Table)) {
	r.m.on(id, reject, func(s *shard) { fn(s.queues) })
}

func (r queueRouter) Each(fn func(*queues.Table), done func()) {
	shards := r.m.all()
	all := newGather(len(shards), func(error) { done() })
	for _, s := range shards {
		posted := s.ready.Load() && s.post(func() {
			if !s.closing {
				fn(s.queues)
			}
			all.one(nil)
		})
		if !posted {
			all.one(nil)
		}
	}

	// The gather counts one more than there are shards, and that one is this call's own.
	all.one(nil)
}

// queueShard is a shard as a queues.Shard.
type queueShard struct{ *shard }

func (s queueShard) Now() time.Duration    { return s.now() }
func (s queueShard) Wall() int64           { return s.wall() }
func (s queueShard) Single() bool          { return s.replies == nil }
func (s queueShard) Timers() *actor.Timers { return &s.timers }
func (s queueShard) Taken(id string) bool  { return s.groups[id] != nil || s.flyingOf(id) }
func (s queueShard) Admit(bytes int) bool  { return s.admit(bytes, false) }
func (s queueShard) Hold(bytes int)        { s.heldBytes += bytes }
func (s queueShard) BytesMax() int64       { return s.m.cfg.StateBytesMax }

// Tight is false without a limit, since room is then the largest number.
func (s queueShard) Tight() bool { return s.room(false) < s.m.cfg.StateBytesMax/4 }

func (s queueShard) Topic(name string) ([16]byte, int32, bool) { return s.m.topics.Lookup(name) }

func (s queueShard) Serves(id string) bool { return Partition(id, int32(len(s.m.all()))) == s.id }

func (s queueShard) Random() uint64 { return rand.Uint64() }

func (s queueShard) Accept(reject codeDone) queues.Respond {
	if s.replies == nil {
		return func(_ bool, send func()) { send() }
	}
	return s.newReply(bounded, reject).send
}

func (s queueShard) Write(recs []queues.Record, done codeDone) {
	if s.closing {
		s.post(func() { done(s.unavailable()) })
		return
	}
	s.appendAll(cut(ownRecords(recs)), done)
}

func (s queueShard) Aside(slow func() error, done func(error)) {
	s.inflight++ // keeps the shard of a single node; that of a cluster rejects its open requests as it ends
	respond := s.Accept(func(code *kerr.Error) { done(code) })
	s.aside(func() func() {
		err := slow()
		return func() {
			s.inflight--
			respond(false, func() { done(err) })
		}
	})
}

func ownRecords(recs []queues.Record) []Record {
	own := make([]Record, len(recs))
	for i, r := range recs {
		own[i] = Record(r)
	}
	return own
}

// restoreQueues ends the load of the share groups.
func (s *shard) restoreQueues() error {
	var live share.Replay
	for key, o := range s.others {
		if err := live.Add([]byte(key), o.value); err != nil {
			return fmt.Errorf("group: partition %d, offset %d: %w", s.id, o.at, err)
		}
	}
	return s.queues.Restore(&live)
}

// queueInfo is a share group for Describe and, without members, for List.
func (s *shard) queueInfo(id string, members bool) Info {
	q := s.queues.Info(id)
	in := Info{
		Group: id, Type: TypeShare, State: q.State, ProtocolType: share.Type, Generation: q.Epoch, AssignmentEpoch: q.Epoch,
		Assignor: share.Assignor, Size: len(q.Members),
	}

	if members {
		for _, m := range q.Members {
			in.Members = append(in.Members, MemberInfo{Member: m.ID, ClientID: m.ClientID, Host: m.Host})
		}
	}
	return in
}
