package group

import (
	"sync/atomic"
	"time"

	"sekali/internal/base/actor"
	"sekali/internal/share/queues"

	"github.com/twmb/franz-go/pkg/kerr"
)

// shard is one partition of __consumer_offsets: a queue of functions that run one after the other, and the state only
// they touch. Its goroutine is the owner of every field below the mark; with Config.Inline it is whoever runs the
// queue.
type shard struct {
	m  *Manager
	id int32

	ready  atomic.Bool  // replayed: requests are taken
	broken atomic.Bool  // the replay failed
	kept   atomic.Int64 // its part of Manager.Kept

	resigned atomic.Bool // of a cluster: its term has ended

	queue *actor.Queue

	// Owned by the shard from here on.
	journal  Journal
	snaps    Snapshots
	replies  *replies // nil on a single node
	groups   map[string]*group
	queues   *queues.Table
	timers   actor.Timers
	inflight int  // appends whose done has not run
	closing  bool // what waits was answered, nothing new is taken
	offsetsShard
}

func newShard(m *Manager, id int32, j Journal) *shard {
	s := &shard{m: m, id: id, journal: j, snaps: m.snaps, groups: map[string]*group{}}
	s.queues = m.queues.NewTable(queueShard{s})
	s.queue = actor.NewQueue(actor.Options{
		Inline: m.cfg.Inline, AfterStep: s.publishKept,
		// Every append gets its done; but in a cluster that may take for ever, and no request waits for it any more.
		Finished: func() bool { return s.closing && (s.inflight == 0 || s.replies != nil) },
	})
	return s
}

// post runs fn on the shard, after everything posted before. It may be called from anywhere, also from a function that
// runs on the shard. False: the shard has ended and fn will not run.
func (s *shard) post(fn func()) bool { return s.queue.Post(fn) }

// append writes recs as one plain batch. done runs on the shard once they are durable (code nil) or refused.
func (s *shard) append(recs []Record, done func(base int64, code *kerr.Error)) {
	s.appendTxn(recs, -1, -1, 0, func(base int64, code *kerr.Error, _ uint64) { done(base, code) })
}

// refuse stands for an append that is not tried: done runs with code as it would have, after what runs now.
func (s *shard) refuse(code *kerr.Error, done func(base int64, code *kerr.Error)) {
	s.post(func() { done(-1, code) })
}

// appendTxn is append for a batch of a transaction. A guard in done means that nothing was written: ask the
// coordinator, then append again with it.
func (s *shard) appendTxn(recs []Record, pid int64, epoch int16, guard uint64,
	done func(base int64, code *kerr.Error, guard uint64)) {
	s.inflight++
	if pid < 0 {
		s.appending(recs)
	}
	s.journal.Append(recs, pid, epoch, guard, func(base int64, err error) {
		s.post(func() {
			s.inflight--
			if pid < 0 {
				s.appended(base, recs, err)
			}
			code, guard := journalCode(err)
			done(base, code, guard)
		})
	})
}

// now is the monotonic time, for timers and timeouts.
func (s *shard) now() time.Duration { return s.m.clk.Mono() }

// wall is the time of day in milliseconds, for what is stored.
func (s *shard) wall() int64 { return s.m.clk.Wall() }

// timer is one call that is due later. It belongs to its shard.
type timer = actor.Timer

// after runs fn on the shard, d from now at the earliest and one Tick later at the latest.
func (s *shard) after(d time.Duration, fn func()) *timer { return s.timers.At(s.now()+d, fn) }

// stop disarms t; nil and a timer that has fired are fine.
func (s *shard) stop(t *timer) { s.timers.Stop(t) }

// fire runs the timers that are due.
func (s *shard) fire() {
	for now := s.now(); !s.closing && s.timers.FireNext(now); {
	}
}
