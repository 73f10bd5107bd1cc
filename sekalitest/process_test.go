package sekalitest_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/sekalitest"
)

// shop has workers of the group g that copy the topic in to the topic out.
type shop struct {
	*sekalitest.Broker
	t     *testing.T
	ctx   context.Context
	admin *kadm.Client
	want  map[string][]string // values by key, which is the input's partition
	count int

	padding []sekali.Header // of each record
	log     *slog.Logger    // of each worker
}

type processFunc = func(context.Context, *sekali.Tx, []sekali.Stored) error

func openShop(t *testing.T, o ...sekalitest.Option) *shop {
	t.Parallel()
	return newShop(t, 2*time.Minute, o...)
}

// newShop also works in a bubble. All calls fail after the lifetime.
func newShop(t *testing.T, lifetime time.Duration, o ...sekalitest.Option) *shop {
	ctx, cancel := context.WithTimeout(t.Context(), lifetime)
	t.Cleanup(cancel)
	s := &shop{t: t, ctx: ctx, want: map[string][]string{},
		Broker: sekalitest.Start(t, append(o, sekalitest.Topic("in", 3), sekalitest.Topic("out", 2))...)}
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Addrs()...), kgo.Dialer(s.DialContext))
	s.must(err)
	t.Cleanup(client.Close)
	s.admin = kadm.NewClient(client)
	return s
}

func (s *shop) must(errs ...error) {
	s.t.Helper()
	if err := errors.Join(errs...); err != nil {
		s.t.Fatal(err)
	}
}

func (s *shop) await(what string, done func() bool) {
	s.t.Helper()
	for !done() {
		select {
		case <-s.ctx.Done():
			s.t.Fatal("waited in vain for", what)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

func (s *shop) order(each int, partitions ...int32) {
	s.t.Helper()
	var records []sekali.Record
	for _, p := range slices.Repeat(partitions, each) {
		key, value := fmt.Sprint(p), strconv.Itoa(s.count)
		s.want[key], s.count = append(s.want[key], value), s.count+1
		records = append(records, sekali.Record{Key: []byte(key), Value: []byte(value), Partition: &p, Headers: s.padding})
	}
	_, err := s.DB().Append(s.ctx, "in", records...)
	s.must(err)
}

func copyOut(ctx context.Context, tx *sekali.Tx, in []sekali.Stored) error {
	var out []sekali.Record
	for _, r := range in {
		out = append(out, r.Record)
	}
	_, err := tx.Append(ctx, "out", out...)
	return err
}

// work starts a worker with connections of its own. kill breaks them, so that it cannot end its transaction.
func (s *shop) work(o sekali.ProcessOptions, fn processFunc) (kill func()) {
	db, die, err := connectMortal(s.ctx, s.Broker, s.log)
	s.must(err)
	var running sync.WaitGroup
	running.Go(func() {
		if err := db.Process(s.ctx, "g", "in", o, fn); !errors.Is(err, sekali.ErrClosed) && s.ctx.Err() == nil {
			s.t.Errorf("the worker ended: %v", err)
		}
	})
	kill = func() {
		s.must(die())
		running.Wait()
	}
	s.t.Cleanup(kill)
	return kill
}

// exact waits until the input is processed, and expects each record once and in order.
func (s *shop) exact() {
	s.t.Helper()
	s.await("the end of the input", func() bool {
		in, err1 := s.DB().Bounds(s.ctx, "in")
		at, err2 := s.DB().Committed(s.ctx, "g", "in")
		out, err3 := s.DB().Bounds(s.ctx, "out")
		s.must(err1, err2, err3)
		return slices.EqualFunc(in, at, func(b sekali.Bounds, p sekali.Position) bool { return b.End == p }) &&
			!slices.ContainsFunc(out, func(b sekali.Bounds) bool { return b.Stable != b.End })
	})
	got := map[string][]string{}
	for _, r := range s.Records("out") {
		got[string(r.Key)] = append(got[string(r.Key)], string(r.Value))
	}
	if fmt.Sprint(got) != fmt.Sprint(s.want) {
		s.t.Fatalf("the output is not exact:\n%v, want\n%v", got, s.want)
	}
}

// The seed chooses the faults; the scheduler still decides which worker meets them.
func TestTwoWorkersUnderFaults(t *testing.T) {
	t.Parallel()
	seeds := uint64(2)
	if os.Getenv("SEKALI_SIZE") == "full" {
		seeds = 24
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { twoWorkers(t, seed) })
	}
}

func twoWorkers(t *testing.T, seed uint64) {
	nodes, random := 1+2*int(seed%2), rand.New(rand.NewPCG(seed, 0))
	s, o := openShop(t, sekalitest.Nodes(nodes)), sekali.ProcessOptions{MaxRecords: 4, Timeout: time.Second}
	kills := []func(){s.work(o, copyOut), s.work(o, copyOut)}
	rules := []sekalitest.Rule{
		{Request: kmsg.Fetch, Do: sekalitest.Refuse(kerr.NotLeaderForPartition.Code)},
		{Request: kmsg.Produce, Topic: "out", Do: sekalitest.Refuse(kerr.KafkaStorageError.Code)},
	}
	for _, do := range []sekalitest.Action{sekalitest.LoseRequest, sekalitest.LoseAnswer,
		sekalitest.Delay(20 * time.Millisecond), sekalitest.Refuse(kerr.InvalidProducerEpoch.Code)} {
		rules = append(rules, sekalitest.Rule{Request: kmsg.Produce, Topic: "out", Do: do},
			sekalitest.Rule{Request: kmsg.TxnOffsetCommit, Do: do}, sekalitest.Rule{Request: kmsg.EndTxn, Do: do})
	}
	for round, i := range random.Perm(len(rules)) {
		fault := s.Inject(rules[i])
		s.order(2+random.IntN(5), 0, 1, 2)
		fault.Wait()
		switch round {
		case 3, 9:
			kills[0]()
			kills = append(kills[1:], s.work(o, copyOut))
		case 6:
			s.PowerCut(1 + random.IntN(nodes))
			s.Restart()
		}
	}
	s.exact()
}

// Each partition takes several Fetches, so the workers read ahead while they take partitions from each other.
func TestTwoWorkersOnABacklog(t *testing.T) {
	s := openShop(t)
	s.padding = []sekali.Header{{Value: make([]byte, 100<<10)}}
	for range 8 {
		s.order(3, 0, 1, 2)
	}
	s.Inject(sekalitest.Rule{Request: kmsg.EndTxn, Skip: 3, Times: 3, Do: sekalitest.Refuse(kerr.ProducerFenced.Code)})
	s.work(sekali.ProcessOptions{MaxRecords: 2}, copyOut)
	s.work(sekali.ProcessOptions{MaxRecords: 5}, copyOut)
	s.exact()
}

func TestWorkerAfterAnUnknownCommit(t *testing.T) {
	t.Parallel()
	for name, do := range map[string]sekalitest.Action{"done": sekalitest.LoseAnswer, "lost": sekalitest.LoseRequest} {
		t.Run(name, func(t *testing.T) {
			s := openShop(t)
			s.order(2, 0, 1, 2)
			s.Inject(sekalitest.Rule{Request: kmsg.EndTxn, Do: do})
			retry := s.Inject(sekalitest.Rule{Request: kmsg.EndTxn, Do: sekalitest.Refuse(kerr.ProducerFenced.Code)})
			s.work(sekali.ProcessOptions{MaxRecords: 3}, copyOut)
			retry.Wait()
			s.exact()
		})
	}
}

func TestAStalledWorkerHoldsOnlyItsPartition(t *testing.T) {
	s, stalled, release := openShop(t), make(chan struct{}), make(chan struct{})
	s.order(1, 0, 1, 2)
	stall := sync.OnceFunc(func() {
		close(stalled)
		<-release
	})
	s.work(sekali.ProcessOptions{MaxRecords: 1, Timeout: 5 * time.Minute},
		func(ctx context.Context, tx *sekali.Tx, in []sekali.Stored) error {
			stall()
			return copyOut(ctx, tx, in)
		})
	<-stalled
	func() {
		defer close(release)
		defer s.work(sekali.ProcessOptions{}, copyOut)()
		s.await("the other partitions", func() bool { return len(s.Records("out")) >= 2 })
	}()
	s.order(1, 0, 1, 2)
	s.exact()
}

func TestWorkerFollowsItsTopic(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint("nodes=", nodes), func(t *testing.T) {
			s := openShop(t, sekalitest.Nodes(nodes))
			s.work(sekali.ProcessOptions{}, copyOut)
			s.order(2, 0, 1, 2)
			s.exact()
			added, err := s.admin.UpdatePartitions(s.ctx, 4, "in")
			s.must(err, added.Error())
			s.await("the partition", func() bool { return s.DB().EnsureTopic(s.ctx, "in", 4, nil) == nil })
			s.order(2, 3)
			s.exact()
			s.must(s.DB().DeleteTopic(s.ctx, "in"), s.DB().EnsureTopic(s.ctx, "in", 2, nil))
			s.order(3, 0, 1)
			s.exact()
		})
	}
}

// The worker has read all partitions of the old topic, and the group is at -1 in both topics.
func TestWorkerDropsWhatItReadOfADeletedTopic(t *testing.T) {
	s, stalled, release := openShop(t), make(chan struct{}), make(chan struct{})
	s.order(1, 0, 1, 2)
	stall := sync.OnceFunc(func() {
		close(stalled)
		<-release
	})
	s.work(sekali.ProcessOptions{MaxRecords: 1, Timeout: 5 * time.Minute},
		func(ctx context.Context, tx *sekali.Tx, in []sekali.Stored) error {
			stall()
			return copyOut(ctx, tx, in)
		})
	<-stalled
	func() {
		defer close(release)
		s.must(s.DB().DeleteTopic(s.ctx, "in"), s.DB().EnsureTopic(s.ctx, "in", 3, nil))
		s.want["1"], s.want["2"] = nil, nil
		s.order(2, 0, 1, 2)
	}()
	s.exact()
}

func TestWorkerOutlivesItsID(t *testing.T) {
	s := openShop(t, sekalitest.Set("transactional.id.expiration.ms", "200"),
		sekalitest.Set("transaction.remove.expired.transaction.cleanup.interval.ms", "20"))
	s.work(sekali.ProcessOptions{}, copyOut)
	s.order(2, 0, 1, 2)
	s.exact()
	s.await("the id to expire", func() bool {
		ids, err := s.admin.ListTransactions(s.ctx, nil, nil)
		return err == nil && len(ids) == 0
	})
	s.order(1, 0)
	s.exact()
}

// lossLog notes that a worker has logged a lost offset.
type lossLog struct{ seen atomic.Bool }

func (l *lossLog) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "has lost its offset") {
		l.seen.Store(true)
	}
	return len(line), nil
}

// The worker stalls in partition 1 while another goes on in partition 0, and then the offset there is deleted.
func TestALaggingWorkerDoesNotGuessALostOffset(t *testing.T) {
	s, log, stalled, release := openShop(t), &lossLog{}, make(chan struct{}), make(chan struct{})
	s.log = slog.New(slog.NewTextHandler(log, nil))
	stall := sync.OnceFunc(func() {
		close(stalled)
		<-release
	})
	s.work(sekali.ProcessOptions{Timeout: 5 * time.Minute},
		func(ctx context.Context, tx *sekali.Tx, in []sekali.Stored) error {
			stall()
			return copyOut(ctx, tx, in)
		})
	s.exact()
	s.order(1, 1)
	<-stalled
	func() {
		defer close(release)
		s.order(2, 0)
		kill := s.work(sekali.ProcessOptions{}, copyOut)
		s.await("the other worker", func() bool {
			at, err := s.admin.FetchOffsets(s.ctx, "g")
			return err == nil && at["in"][0].At == 2
		})
		kill()
		deleted, err := s.admin.DeleteOffsets(s.ctx, "g", kadm.TopicsSet{"in": {0: {}}})
		s.must(err, deleted["in"][0])
	}()
	s.await("the warning", log.seen.Load)
	s.order(1, 0, 2)
	s.await("another partition to go on", func() bool {
		at, err := s.admin.FetchOffsets(s.ctx, "g")
		return err == nil && at["in"][2].At == 1
	})
	s.must(s.admin.CommitAllOffsets(s.ctx, "g", kadm.OffsetsList{{Topic: "in", At: 2, LeaderEpoch: -1}}.Offsets()))
	s.exact()
}

func TestWorkerAfterDeletedRecords(t *testing.T) {
	s := openShop(t)
	kill := s.work(sekali.ProcessOptions{}, copyOut)
	s.exact()
	kill()
	s.order(3, 0)
	deleted, err := s.admin.DeleteRecords(s.ctx, kadm.OffsetsList{{Topic: "in", At: 2}}.Offsets())
	s.must(err, deleted.Error())
	if err := s.DB().Process(s.ctx, "g", "in", sekali.ProcessOptions{}, copyOut); !errors.Is(err, sekali.ErrOutOfRange) {
		t.Fatal(err)
	}
	s.want["0"] = s.want["0"][2:]
	s.work(sekali.ProcessOptions{SkipDeleted: true}, copyOut)
	s.exact()
}

func TestWorkerTakesFewerRecordsAfterATimeout(t *testing.T) {
	s := openShop(t)
	s.order(2, 0)
	s.work(sekali.ProcessOptions{Timeout: 300 * time.Millisecond},
		func(ctx context.Context, tx *sekali.Tx, in []sekali.Stored) error {
			err := copyOut(ctx, tx, in)
			if len(in) > 1 {
				<-ctx.Done()
			}
			return errors.Join(err, ctx.Err())
		})
	s.exact()
}
