package source

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/mirror/cut"
	"sekali/sekalitest"
)

var (
	pay0, pay1 = cut.Partition{Topic: "pay"}, cut.Partition{Topic: "pay", Index: 1}
	payments   = []cut.Partition{pay0, pay1}
)

// site is a source with the topic pay, and its clients.
type site struct {
	*Client
	t       *testing.T
	ctx     context.Context
	broker  *sekalitest.Broker
	fetcher *Fetcher
	user    *kgo.Client
	admin   *kadm.Client
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newSite(t *testing.T, opts ...sekalitest.Option) *site {
	t.Parallel()
	s := &site{t: t, ctx: t.Context(), broker: sekalitest.Start(t, append(opts, sekalitest.Topic("pay", 2))...)}
	s.Client = must(New(kgo.SeedBrokers(s.broker.Addrs()...)))
	t.Cleanup(s.Close)
	s.fetcher = must(s.NewFetcher())
	t.Cleanup(s.fetcher.Close)
	s.user = s.connect()
	s.admin = kadm.NewClient(s.user)
	return s
}

func (s *site) connect(opts ...kgo.Opt) *kgo.Client {
	c := must(kgo.NewClient(append(opts, kgo.SeedBrokers(s.broker.Addrs()...), kgo.MetadataMinAge(10*time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))...))
	s.t.Cleanup(c.Close)
	return c
}

func (s *site) ok(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) until(try func() error) {
	s.t.Helper()
	deadline := time.Now().Add(time.Minute)
	for err := try(); err != nil; err = try() {
		if time.Now().After(deadline) {
			s.t.Fatal(err)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func (s *site) view() *Metadata { return must(s.Metadata(s.ctx)) }

func (s *site) write(c *kgo.Client, parts ...cut.Partition) {
	for _, p := range parts {
		s.ok(c.ProduceSync(s.ctx, &kgo.Record{Topic: p.Topic, Partition: p.Index, Value: []byte("x")}).FirstErr())
	}
}

func (s *site) read(m *Metadata, p cut.Partition, offset int64) (Fetched, error) {
	got, err := s.fetcher.Fetch(s.ctx, m, m.Leader(p).Node, []Want{{p, offset}}, Limits{0, 1 << 20, 1 << 20})
	if err != nil {
		return Fetched{}, err
	}
	return got[0], got[0].Err
}

func offsetOf(p cut.Partition, at int64) (o kadm.Offsets) {
	o.Add(kadm.Offset{Topic: p.Topic, Partition: p.Index, At: at, LeaderEpoch: -1, Metadata: "note"})
	return o
}

func isPay(topic string) bool { return topic == "pay" }

// findCut reads the whole source, and makes one round.
func (s *site) findCut(hold bool) (*cut.Cut, error) {
	m, f := s.view(), cut.New(isPay)
	all := slices.Concat(payments, m.Internal())
	for _, p := range all {
		f.Track(p, 0)
	}
	f.Begin()
	ends, err := s.Ends(s.ctx, m, payments, hold)
	if err != nil {
		return nil, err
	}
	f.Add(ends)
	for _, p := range all {
		got, err := s.read(m, p, 0)
		if err = errors.Join(err, f.Feed(p, got.Batches)); err != nil {
			return nil, err
		}
	}
	c, why := f.Next()
	if c == nil {
		return nil, errors.New(why.String())
	}
	return c, nil
}

func TestCutOfACluster(t *testing.T) {
	s := newSite(t, sekalitest.Nodes(3))
	teller := s.connect(kgo.TransactionalID("teller"), kgo.TransactionTimeout(10*time.Minute))
	s.ok(teller.BeginTransaction())
	s.write(teller, pay0, pay1)
	s.ok(teller.EndTransaction(s.ctx, kgo.TryCommit))
	s.ok(teller.BeginTransaction())
	s.write(teller, pay0)
	s.until(func() error { return s.admin.CommitAllOffsets(s.ctx, "ledger", offsetOf(pay1, 1)) })
	key, want := cut.OffsetKey{Group: "ledger", Partition: pay1}, cut.Offset{Offset: 1, Metadata: "note"}
	for _, hold := range []bool{false, true} {
		var c *cut.Cut
		s.until(func() (err error) { c, err = s.findCut(hold); return err })
		if c.Ends[pay0] != 3 || c.Ends[pay1] != 2 || len(c.Open) != 1 || c.Open[0].ID != "teller" || c.Offsets[key] != want {
			t.Errorf("hold %v: %+v", hold, c)
		}
	}
	s.until(func() error {
		got, err := s.GroupOffsets(s.ctx, isPay)
		if err == nil && (len(got) != 1 || got[key] != want) {
			t.Errorf("offsets: %v", got)
		}
		return err
	})
	s.until(func() error {
		absent := cut.Partition{Topic: "pay", Index: 9}
		b := s.Bounds(s.ctx, s.view(), []cut.Partition{absent, pay0})
		if b[pay0].Err == nil && (b[pay0].Stable != 2 || b[pay0].End != 3 || b[absent].Err == nil) {
			t.Errorf("bounds: %v", b)
		}
		return b[pay0].Err
	})
}

func TestCommits(t *testing.T) {
	s := newSite(t)
	s.until(func() error { return s.admin.CommitAllOffsets(s.ctx, "ledger", offsetOf(pay0, 1)) })
	m := s.view()
	ends := must(s.Ends(s.ctx, m, nil, false))
	s.ok(s.admin.CommitAllOffsets(s.ctx, "ledger", offsetOf(pay1, 2)))
	all, since := must(s.Commits(s.ctx, m, nil)), must(s.Commits(s.ctx, m, ends.D))
	if len(all) != 2 || len(since) != 1 || since[cut.OffsetKey{Group: "ledger", Partition: pay1}].Offset != 2 {
		t.Errorf("all: %v; since the round: %v", all, since)
	}
}

func TestPartitionsTakeTurns(t *testing.T) {
	s := newSite(t)
	s.write(s.user, pay0, pay0, pay0, pay1)
	m, wants := s.view(), []Want{{pay0, 0}, {pay1, 0}}
	for range 2 {
		for i, got := range must(s.fetcher.Fetch(s.ctx, m, m.Leader(pay0).Node, wants, Limits{0, 1, 1})) {
			wants[i].Offset = got.Next
		}
	}
	if wants[0].Offset != 1 || wants[1].Offset != 1 {
		t.Errorf("positions: %v", wants)
	}
	m.Topics["pay"] = Topic{Partitions: m.Topics["pay"].Partitions}
	if got, err := s.read(m, pay0, 0); err != nil || got.Next != 3 {
		t.Errorf("without a topic id: %+v, %v", got, err)
	}
}

func TestPurgeAndRecreationAreNotHidden(t *testing.T) {
	s := newSite(t)
	s.write(s.user, pay0, pay0)
	m := s.view()
	last := must(s.read(m, pay0, 0)).Last
	s.ok(must(s.admin.DeleteRecords(s.ctx, offsetOf(pay0, 2))).Error())
	if _, err := s.read(m, pay0, 1); !errors.Is(err, kerr.OffsetOutOfRange) {
		t.Errorf("below the log start: %v", err)
	}
	if e := must(s.Ends(s.ctx, m, payments, false)); e.Starts[pay0] != 2 {
		t.Errorf("log starts: %v", e.Starts)
	}
	if must(s.fetcher.Verify(s.ctx, m, pay0, Tail{End: 2, Epoch: last.LeaderEpoch(), Batch: last})) {
		t.Error("a deleted batch was compared")
	}
	gone := func() bool { return must(s.Gone(s.ctx, m, "pay", m.Topics["pay"].ID)) }
	before := gone()
	must(s.admin.DeleteTopic(s.ctx, "pay"))
	deleted := gone()
	s.until(func() error { _, err := s.admin.CreateTopic(s.ctx, 2, 1, nil, "pay"); return err })
	if before || !deleted || !gone() {
		t.Errorf("gone: %v at first, %v when deleted, %v when re-created", before, deleted, gone())
	}
	if _, err := s.read(m, pay0, 0); err == nil {
		t.Error("the new topic was read as the old one")
	}
	if _, err := s.Ends(s.ctx, m, payments, false); err == nil {
		t.Error("the new topic's ends passed for the old one's")
	}
}

func TestVerify(t *testing.T) {
	s := newSite(t)
	s.write(s.user, pay0, pay0)
	old := must(s.read(s.view(), pay0, 0)).Last
	epoch := old.LeaderEpoch()
	s.broker.Restart()
	s.write(s.connect(), pay0, pay0, pay0)
	m := s.view()
	if _, err := s.read(m, pay0, 2); err == nil {
		t.Error("the reconnection went unnoticed")
	}
	old.Stamp(old.BaseOffset(), 99)
	s.until(func() error {
		same, err := s.fetcher.Verify(s.ctx, m, pay0, Tail{End: 2, Epoch: epoch, Batch: old[:batch.HeaderLen]})
		if err == nil && !same {
			t.Error("the batch was not compared")
		}
		return err
	})
	for name, tail := range map[string]Tail{
		"it grew past a removed tail": {End: 4, Epoch: epoch},
		"it is shorter":               {End: 6, Epoch: -1},
		"its epoch went back":         {End: 2, Epoch: epoch + 50},
		"the batch differs":           {End: 2, Epoch: epoch, Batch: batchAt(1, "y")},
		"compaction is no excuse":     {End: 2, Epoch: epoch, Batch: batchAt(1, "y"), Compacted: true},
	} {
		if _, err := s.fetcher.Verify(s.ctx, m, pay0, tail); !errors.Is(err, ErrDiverged) {
			t.Errorf("%s: %v", name, err)
		}
	}
	full := batchAt(0, "a", "b")
	thin := must(full.Rewrite(nil, func(r batch.Record) bool { return r.OffsetDelta > 0 }, -1))
	if !compactedFrom(thin, full) || !compactedFrom(batchAt(2, "c"), full) || compactedFrom(full, thin) {
		t.Error("compaction is misjudged")
	}
}

func TestDeposedLeaderIsNotConfirmed(t *testing.T) {
	view := func(cluster string, l Leader) *Metadata {
		return &Metadata{
			ClusterID: cluster, Topics: map[string]Topic{"pay": {Partitions: []Leader{l}}},
			inSync: map[cut.Partition][]int32{pay0: {1, 2}},
		}
	}
	m := view("a", Leader{1, 5})
	if err := confirm(m, map[int32]*Metadata{1: m, 2: m, 3: view("a", Leader{3, 4})}, payments[:1]); err != nil {
		t.Errorf("one broker lags: %v", err)
	}
	for name, views := range map[string]map[int32]*Metadata{
		"a replica leads":      {1: m, 2: view("a", Leader{2, 6})},
		"a replica is silent":  {1: m, 3: m},
		"the leader is silent": {2: m},
		"another cluster":      {1: m, 2: view("b", Leader{1, 5})},
	} {
		if confirm(m, views, payments[:1]) == nil {
			t.Errorf("%s: confirmed", name)
		}
	}
}

func TestMissingRightsAreNamed(t *testing.T) {
	s := newSite(t,
		sekalitest.Set("authorizer.class.name", "acl"), sekalitest.Set("allow.everyone.if.no.acl.found", "true"))
	s.until(func() error { return s.admin.CommitAllOffsets(s.ctx, "ledger", offsetOf(pay0, 0)) })
	m := s.view()
	must(s.admin.CreateACLs(s.ctx, kadm.NewACLs().Topics("pay", cut.StateTopic).Groups("ledger").
		ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:other").Operations(kadm.OpAll)))
	names := func(_ any, err error) func(string) {
		return func(right string) {
			if denied, ok := errors.AsType[*RightError](err); !ok || !strings.Contains(denied.Error(), right) {
				t.Errorf("%v does not name %s", err, right)
			}
		}
	}
	names(nil, s.CheckNamed(s.ctx, "order.*|pay"))("Read on topic pay")
	s.ok(s.CheckNamed(s.ctx, "absent|pre(a|pay|b)"))
	names(s.read(m, pay0, 0))("Read on topic pay")
	names(s.Gone(s.ctx, m, "pay", m.Topics["pay"].ID))("Read on topic pay")
	names(s.Ends(s.ctx, s.view(), nil, false))("Read on topic " + cut.StateTopic)
	names(s.GroupOffsets(s.ctx, isPay))(`Describe on group "ledger"`)
}

func TestSourceIsOnlyRead(t *testing.T) {
	s := newSite(t)
	before := len(s.view().Topics)
	for _, req := range []kmsg.Request{
		&kmsg.DeleteTopicsRequest{}, &kmsg.IncrementalAlterConfigsRequest{}, &kmsg.FindCoordinatorRequest{},
		&kmsg.MetadataRequest{AllowAutoTopicCreation: true},
	} {
		if _, err := s.Request(s.ctx, req); err == nil || !strings.Contains(err.Error(), "only read") {
			t.Errorf("%T: %v", req, err)
		}
	}
	must(s.findCut(true))
	must(s.Gone(s.ctx, s.view(), "absent", [16]byte{1}))
	if after := s.view().Topics; len(after) != before {
		t.Errorf("topics: %v", after)
	}
}
