package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/access/auth"
	"sekali/internal/clock"
	"sekali/internal/front"
	frontstate "sekali/internal/front/state"
	frontworker "sekali/internal/front/worker"
	"sekali/internal/health/diagnosis"
	"sekali/internal/share/grouphold"
)

// plant is a program and what happens to it, for TestWaitingIsToldTruly.
type plant struct {
	cause      diagnosis.Cause // empty: the program is healthy
	names      string          // what the diagnosis must mention
	anyCause   bool            // names is a consequence, so it is mentioned beside another cause
	unknowable bool            // no node can tell whether its records wait
	protocols  []string
	run        func(*situation)
}

var (
	memberProtocols = []string{"classic", "consumer"}
	anyProtocol     = []string{"classic", "consumer", "Process"}
)

var plants = map[string]plant{
	"keeps-up": {protocols: anyProtocol, run: func(s *situation) {
		s.begin(program{})
		s.send("good")
	}},
	"reads-transactions": {protocols: anyProtocol, run: func(s *situation) {
		s.begin(program{})
		s.transact(nil)
		s.transact(errors.New("abort"))
	}},
	"has-only-open-and-aborted-records-left": {protocols: anyProtocol, run: func(s *situation) {
		s.begin(program{})
		s.block()
		s.transact(errors.New("abort"))
	}},
	"has-finished-and-stopped": {protocols: anyProtocol, run: func(s *situation) {
		s.begin(program{transacts: true})()
	}},
	"begins-at-the-end": {unknowable: true, protocols: memberProtocols, run: func(s *situation) {
		_, err := s.client.Append(s.ctx, s.id, s.records("history"), front.AppendOptions{})
		s.check(err)
		s.sleep(time.Second)
		s.start(program{opts: []kgo.Opt{kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd())}})
		s.sleep(plantAt)
		s.sendTo(s.id, 0, "good")
	}},
	"never-commits": {unknowable: true, protocols: memberProtocols, run: func(s *situation) {
		s.begin(program{neverCommits: true})
	}},

	"is-blocked": {cause: diagnosis.OpenTransaction, names: `"is-blocked-blocker"`, protocols: anyProtocol,
		run: func(s *situation) {
			s.begin(program{})
			s.block()
			s.send("good")
		}},
	"is-blocked-before-a-commit": {cause: diagnosis.OpenTransaction, names: "times out in", protocols: anyProtocol,
		run: func(s *situation) {
			s.begin(program{})
			s.block()
			s.transact(errors.New("abort"))
			s.transact(nil)
		}},
	"has-its-offsets-held": {cause: diagnosis.OpenTransaction, names: "holds the group's offset", protocols: anyProtocol,
		run: func(s *situation) {
			s.begin(program{})()
			s.leaveOpen(func(tx *front.Tx) error {
				at, err := s.client.Committed(s.ctx, s.id, s.id)
				return errors.Join(err, tx.Advance(s.ctx, s.id, at[0], at[0]))
			})
			s.start(program{})
			s.sendTo(s.id, 0, "good")
		}},
	"crashes-at-a-record": {cause: diagnosis.Restarts, names: "at offset", protocols: anyProtocol,
		run: failsWith(program{})},
	"crashes-at-its-first-record": {cause: diagnosis.Restarts, unknowable: true, protocols: anyProtocol,
		run: func(s *situation) {
			s.send("bad")
			s.sleep(time.Second)
			s.start(program{})
		}},
	"crashes-in-its-second-partition": {cause: diagnosis.Restarts, unknowable: true, protocols: memberProtocols,
		run: crashesInItsSecondPartition},
	"fences-its-twin": {cause: diagnosis.Restarts, names: `"fences-its-twin-worker"`, protocols: memberProtocols,
		run: fencesItsTwin},
	"outlasts-its-transactions": {cause: diagnosis.Timeouts, names: "timeout is 5s", protocols: memberProtocols,
		run: failsWith(program{transacts: true, badTakes: 9 * time.Second})},
	"misses-a-new-partition": {cause: diagnosis.NoMember, protocols: []string{"classic"}, run: func(s *situation) {
		s.begin(program{})
		cl := s.connect()
		defer cl.Close()
		_, err := kadm.NewClient(cl).CreatePartitions(s.ctx, 1, s.id)
		s.check(err)
		s.sleep(2 * time.Second)
		s.sendTo(s.id, s.partitions, "good")
	}},
	"loses-the-member-for-a-topic": {cause: diagnosis.NoMember, protocols: memberProtocols, run: func(s *situation) {
		s.start(program{topic: s.otherTopic()})
		s.begin(program{})()
		s.send("good")
	}},
	"awaits-a-member": {cause: diagnosis.Rebalance, names: `"slow"`, protocols: memberProtocols, run: func(s *situation) {
		s.begin(program{badTakes: time.Hour, opts: []kgo.Opt{kgo.ClientID("slow"), kgo.BlockRebalanceOnPoll()}})
		s.send("bad")
		s.sleep(75 * time.Second) // the awaited member's session is to outlast the verdict
		s.start(program{badTakes: time.Hour})
	}},
	"has-stopped": {cause: diagnosis.NoWorker, names: "last committed", protocols: anyProtocol, run: func(s *situation) {
		s.begin(program{})()
		s.send("good")
	}},
	"hangs-at-a-record": {cause: diagnosis.NoProgress, names: "client", protocols: anyProtocol,
		run: failsWith(program{badTakes: time.Hour})},
	"hangs-without-an-offset": {cause: diagnosis.NoOffset, unknowable: true, protocols: memberProtocols,
		run: hangsWithoutAnOffset},
	"hangs-without-an-offset-under-a-hold": {cause: diagnosis.NoProgress, protocols: memberProtocols,
		run: func(s *situation) {
			s.check(s.client.ConfigureGroup(s.ctx, s.id, map[string]string{grouphold.EnableSetting: "true"}))
			hangsWithoutAnOffset(s)
		}},
	"hangs-at-its-first-call": {cause: diagnosis.NoProgress, protocols: []string{"Process"}, run: func(s *situation) {
		s.send("bad")
		s.start(program{badTakes: time.Hour})
	}},
}

func failsWith(p program) func(*situation) {
	return func(s *situation) {
		s.begin(p)
		s.sendTo(s.id, s.rng.Int32N(s.partitions), "bad")
	}
}

// crashesInItsSecondPartition has a group commit in partition 0, and then fail at an older record in partition 1.
func crashesInItsSecondPartition(s *situation) {
	s.sendTo(s.id, 1, "bad")
	s.sleep(time.Second)

	stop := s.start(program{opts: []kgo.Opt{kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd())}})
	s.sleep(12 * time.Second)
	s.sendTo(s.id, 0, "good")
	s.sleep(time.Second)
	stop()

	s.start(program{})
}

// fencesItsTwin runs two programs with one transactional id. The twin starts again before the worker finishes a record.
func fencesItsTwin(s *situation) {
	worker := program{transacts: true, badTakes: 4 * time.Second}
	s.begin(worker)
	s.send("bad")

	for s.ctx.Err() == nil {
		twin := s.connect(kgo.ClientID(s.id), kgo.TransactionalID(s.id+"-worker"))
		_, _, _ = twin.ProducerID(s.ctx) // the worker may fence it in turn
		twin.Close()
		s.sleep(worker.badTakes / 2)
	}
}

// hangsWithoutAnOffset has a worker commit in partition 0, and never get past the records that partition 1 had before.
func hangsWithoutAnOffset(s *situation) {
	s.sendTo(s.id, 0, "good")
	s.sendTo(s.id, 1, "ignored")
	s.sleep(time.Second)
	s.start(program{})
}

// situation is one run of a plant. Its group and its topic have the name id.
type situation struct {
	plant
	t        *testing.T
	ctx      context.Context
	programs *sync.WaitGroup
	rng      *rand.Rand
	node     *node
	client   front.Caller
	opts     []kgo.Opt
	injected *sync.Map // from an injection to its code

	id, protocol string
	partitions   int32

	// Only the judge uses these.
	ledgerRead int64
	booked     map[front.Position]bool

	mu         sync.Mutex
	stored     map[front.Position]time.Time // the acknowledged and committed records
	finished   map[front.Position]bool
	progressed time.Time // when a record was last finished for the first time
	mend       func()    // removes the planted cause; nil: the judge leaves it
	startsAnew bool      // the worker meets the cause only when it starts
}

func (s *situation) String() string { return fmt.Sprintf("%s (%s)", s.id, s.protocol) }

func (s *situation) otherTopic() string { return s.id + "-other" }

func (s *situation) check(err error) {
	if err != nil && s.ctx.Err() == nil {
		s.t.Errorf("%s: %v", s, err)
	}
}

func (s *situation) sleep(d time.Duration) { clock.SleepUnless(clock.Real(), d, s.ctx.Done()) }

// begin starts a program, and lets it work off some records in each partition.
func (s *situation) begin(p program) (stop func()) {
	stop = s.start(p)
	s.sleep(12 * time.Second)
	s.send("good")
	s.sleep(plantAt - time.Duration(12+s.rng.IntN(4))*time.Second)
	return stop
}

// records returns one or two for each partition.
func (s *situation) records(value string) (all []front.Record) {
	for p := range s.partitions {
		all = append(all, slices.Repeat([]front.Record{{Partition: &p, Value: []byte(value)}}, 1+s.rng.IntN(2))...)
	}
	return all
}

func (s *situation) send(value string) {
	s.note(s.client.Append(s.ctx, s.id, s.records(value), front.AppendOptions{}))
}

func (s *situation) sendTo(topic string, partition int32, value string) {
	s.note(s.client.Append(s.ctx, topic, []front.Record{{Partition: &partition, Value: []byte(value)}},
		front.AppendOptions{}))
}

func (s *situation) note(results []front.Result, err error) {
	s.check(err)

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range results {
		s.stored[r.Position] = time.Now()
	}
}

func (s *situation) finish(at front.Position) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.finished[at] {
		s.finished[at], s.progressed = true, time.Now()
	}
}

// transact writes records in a transaction, which commits if outcome is nil.
func (s *situation) transact(outcome error) {
	var results []front.Result
	err := s.client.Transact(s.ctx, func(tx *front.Tx) (err error) {
		results, err = tx.Append(s.ctx, s.id, s.records("good"), front.AppendOptions{})
		s.check(err)
		return outcome
	})
	if outcome == nil {
		s.note(results, err)
	}
}

// block leaves another program's transaction open in each partition.
func (s *situation) block() {
	s.leaveOpen(func(tx *front.Tx) error {
		_, err := tx.Append(s.ctx, s.id, s.records("open"), front.AppendOptions{})
		return err
	})
}

func (s *situation) leaveOpen(fill func(*front.Tx) error) {
	w, err := s.client.Writer(s.ctx, s.id+"-blocker", 10*time.Minute)
	if s.check(err); err != nil {
		return
	}

	filled := make(chan struct{})
	s.programs.Go(func() {
		_ = w.Transact(s.ctx, func(tx *front.Tx) error {
			s.check(fill(tx))
			close(filled)
			<-s.ctx.Done()
			return s.ctx.Err()
		})
	})
	<-filled
}

// program is a worker. It finishes a "good" record, passes over an "ignored" one, and crashes at a "bad" one.
type program struct {
	topic        string        // empty: that of the situation
	badTakes     time.Duration // before the crash
	lives        time.Duration // until it exits; 0: for ever
	transacts    bool          // it books each record in the other topic, which is its ledger
	neverCommits bool
	opts         []kgo.Opt
}

// start runs a program under a supervisor.
func (s *situation) start(p program) (stop func()) {
	if p.topic == "" {
		p.topic = s.id
	}
	run := s.consume
	if s.protocol == "Process" {
		run = s.process
	}

	ctx, cancel := context.WithCancel(s.ctx)
	ended := make(chan struct{})
	s.programs.Go(func() {
		defer close(ended)
		for ctx.Err() == nil {
			life, end := context.WithTimeout(ctx, cmp.Or(p.lives, time.Hour))
			run(life, p)
			end()
			clock.SleepUnless(clock.Real(), 3*time.Second, ctx.Done())
		}
	})

	return func() {
		cancel()
		<-ended
	}
}

func (s *situation) process(ctx context.Context, p program) {
	work := func(ctx context.Context, tx *front.Tx, _ *frontstate.Change, records []front.Stored) error {
		if string(records[0].Value) == "bad" {
			clock.SleepUnless(clock.Real(), p.badTakes, ctx.Done())
			return errors.New("a bad record")
		}
		if !p.transacts {
			s.finish(records[0].At)
			return nil
		}

		value, date := entryFor(records[0].At)
		_, err := tx.Append(ctx, s.otherTopic(), []front.Record{{Value: value, Time: date}}, front.AppendOptions{})
		return err
	}

	caller := s.node.Front().As(front.Identity{Principal: auth.UserPrefix + s.id, Host: "10.0.0.1"})
	_ = frontworker.Run(ctx, frontworker.Config{Caller: caller, Group: s.id, Topic: p.topic, MaxRecords: 1,
		Timeout: 10 * time.Second, Process: work, Log: slog.New(slog.DiscardHandler), Clock: clock.Real()})
}

func (s *situation) connect(opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(slices.Concat(s.opts, opts)...)
	if err != nil {
		panic(err) // only for options that contradict each other
	}
	return cl
}

func (s *situation) consume(ctx context.Context, p program) {
	opts := []kgo.Opt{kgo.ClientID(s.id), kgo.ConsumerGroup(s.id), kgo.ConsumeTopics(p.topic), kgo.DisableAutoCommit(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.RebalanceTimeout(5 * time.Minute)}
	if s.protocol == "consumer" {
		opts = append(opts, kgo.ServerSideBalancer(), kgo.Balancers(kgo.RangeBalancer()))
	}
	if p.transacts {
		s.consumeInTransactions(ctx, p, slices.Concat(s.opts, opts, p.opts))
		return
	}

	cl := s.connect(slices.Concat(opts, p.opts)...)
	defer cl.CloseAllowingRebalance()

	for ctx.Err() == nil {
		for _, r := range cl.PollRecords(ctx, 1).Records() {
			switch value := string(r.Value); {
			case value == "bad":
				clock.SleepUnless(clock.Real(), p.badTakes, ctx.Done())
				return
			case value == "ignored":
			case p.neverCommits || cl.CommitRecords(ctx, r) == nil:
				s.finish(front.Position{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset})
			default:
				return
			}
		}
		cl.AllowRebalance()
	}
}

func (s *situation) consumeInTransactions(ctx context.Context, p program, opts []kgo.Opt) {
	session, err := kgo.NewGroupTransactSession(append(opts, kgo.TransactionalID(s.id+"-worker"),
		kgo.TransactionTimeout(5*time.Second), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	if s.check(err); err != nil {
		return
	}
	defer session.Close()

	for ctx.Err() == nil {
		polled := session.PollRecords(ctx, 1)
		if polled.Err() != nil { // a poll that fails at once would keep the clock still
			clock.SleepUnless(clock.Real(), time.Second, ctx.Done())
		}

		for _, r := range polled.Records() {
			at, entry := front.Position{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset}, &kgo.Record{}
			entry.Topic = s.otherTopic()
			entry.Value, entry.Timestamp = entryFor(at)
			if session.Begin() != nil || session.ProduceSync(ctx, entry).FirstErr() != nil {
				return
			}
			if string(r.Value) == "bad" {
				clock.SleepUnless(clock.Real(), p.badTakes, ctx.Done())
			}
			if committed, _ := session.End(ctx, kgo.TryCommit); !committed {
				return
			}
			s.finish(at)
		}
	}
}
