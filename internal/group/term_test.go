package group

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/clock"
)

// leader is a world on a cluster node. With holding set, confirm rounds wait for finishRounds.
type leader struct {
	*world
	holding bool
	rounds  []func(error)
}

func newLeader(t *testing.T, c Config) *leader {
	w := &leader{world: &world{t: t, j: newFakeJournal(), clk: clock.NewSim(1_700_000_000_000),
		topics: newFakeTopics(), snaps: newFakeSnaps(), cfg: c}}
	w.topics.set("orders", 1, 4)
	w.m = New(c, w.topics, nil, w.clk)
	w.m.Share(1)
	w.adopt()
	return w
}

func (w *leader) confirm(done func(error)) {
	if !w.holding {
		done(nil)
		return
	}
	w.rounds = append(w.rounds, done)
}

func (w *leader) adopt() {
	w.t.Helper()
	loaded := make(chan error, 1)
	w.m.Adopt(0, Term{Journal: w.j, Snapshots: w.snaps, Confirm: w.confirm}, func(err error) { loaded <- err })
	if err := <-loaded; err != nil {
		w.t.Fatal(err)
	}
}

func (w *leader) finishRounds(err error) {
	rounds := w.rounds
	w.rounds = nil
	for _, done := range rounds {
		done(err)
	}
}

// outcomes collects the codes that one request gets.
type outcomes []*kerr.Error

func (o *outcomes) add(code *kerr.Error) { *o = append(*o, code) }

func (o outcomes) want(t *testing.T, when string, codes ...*kerr.Error) {
	t.Helper()
	if !slices.Equal(o, codes) {
		t.Fatalf("%s: responses %v, want %v", when, o, codes)
	}
}

func codeTo[T any](o *outcomes) func(T, *kerr.Error) {
	return func(_ T, code *kerr.Error) { o.add(code) }
}

func commitTo(o *outcomes) func([]*kerr.Error, uint64) {
	return func(codes []*kerr.Error, _ uint64) { o.add(codes[0]) }
}

var stranger = Member{Group: "g", Member: "stranger", Generation: 7}

// fromMemory are requests whose response waits for no commit, to a stable group g of the member a.
var fromMemory = map[string]struct {
	send func(m *Manager, a Member, o *outcomes)
	code *kerr.Error
}{
	"fetch": {func(m *Manager, _ Member, o *outcomes) {
		m.Fetch(FetchIn{Member: Member{Group: "g", Generation: -1}}, codeTo[map[TP]Fetched](o))
	}, nil},
	"describe": {func(m *Manager, _ Member, o *outcomes) { m.Describe("g", codeTo[Info](o)) }, nil},
	"describe of none": {func(m *Manager, _ Member, o *outcomes) { m.Describe("h", codeTo[Info](o)) },
		kerr.GroupIDNotFound},
	"delete": {func(m *Manager, _ Member, o *outcomes) { m.Delete("g", o.add) }, kerr.NonEmptyGroup},
	"offset delete": {func(m *Manager, _ Member, o *outcomes) {
		m.OffsetDelete("g", []TP{{Topic: "other"}}, codeTo[[]*kerr.Error](o))
	}, nil},
	"sync": {func(m *Manager, a Member, o *outcomes) { m.Sync(SyncIn{Member: a}, codeTo[SyncOut](o)) }, nil},
	"leave": {func(m *Manager, _ Member, o *outcomes) {
		m.Leave("g", []Member{stranger}, codeTo[[]*kerr.Error](o))
	}, nil},
	"rejected join": {func(m *Manager, _ Member, o *outcomes) { m.Join(asks("stranger"), codeTo[JoinOut](o)) },
		kerr.UnknownMemberID},
	"rejected heartbeat": {func(m *Manager, _ Member, o *outcomes) { m.Heartbeat(stranger, o.add) },
		kerr.UnknownMemberID},
	"rejected consumer heartbeat": {func(m *Manager, _ Member, o *outcomes) {
		m.ConsumerHeartbeat(beats("x", 3, nil), codeTo[ConsumerOut](o))
	}, kerr.GroupIDNotFound},
	"rejected commit": {func(m *Manager, _ Member, o *outcomes) {
		in := plain("g", 0, 1)
		in.Member = stranger
		m.Commit(in, commitTo(o))
	}, kerr.UnknownMemberID},
}

func TestResponsesFromMemoryPassAConfirmRound(t *testing.T) {
	for name, c := range fromMemory {
		t.Run(name, func(t *testing.T) {
			w := newLeader(t, testConfig())
			a := Member{Group: "g", Member: w.one().out.Member, Generation: 1}
			w.holding = true
			send := func() *outcomes {
				o := &outcomes{}
				c.send(w.m, a, o)
				o.want(t, "before the round has ended")
				return o
			}
			o := send()
			w.finishRounds(nil)
			o.want(t, "confirmed", c.code)

			o = send()
			w.finishRounds(errors.New("deposed"))
			o.want(t, "not confirmed", kerr.NotCoordinator)

			o = send()
			w.advance(replicaWait)
			w.finishRounds(nil)
			o.want(t, "confirmed too late", kerr.CoordinatorNotAvailable)

			o = send()
			w.m.Resign(0)
			w.finishRounds(nil)
			o.want(t, "resigned meanwhile", kerr.NotCoordinator)
		})
	}
}

func TestCommitsAndHeartbeatsNeedNoConfirmRound(t *testing.T) {
	w := newLeader(t, testConfig())
	a := w.one()
	w.holding = true
	w.mustCommit(plain("other", 0, 5))
	in := joins("x", "orders")
	in.Group = "modern"
	w.ok(w.pulse(in), 1)
	w.enter()
	if code := w.beat(a); code != kerr.RebalanceInProgress || len(w.rounds) > 0 {
		t.Fatalf("heartbeat: %v; %d rounds", code, len(w.rounds))
	}
}

func TestListCoversTheConfirmedShardsLedHere(t *testing.T) {
	w := newLeader(t, testConfig())
	w.m.Share(3)
	w.adopt()
	id := "a"
	for Partition(id, 3) != 0 {
		id += "a"
	}
	w.mustCommit(plain(id, 0, 5))
	if got := w.list(nil, nil); !slices.Equal(got, []string{id + ":Empty"}) {
		t.Fatalf("listed %v", got)
	}
	w.holding = true
	var o outcomes
	w.m.List(nil, nil, codeTo[[]Info](&o))
	o.want(t, "before the round has ended")
	w.finishRounds(errors.New("deposed"))
	w.m.Expect(1)
	w.m.List(nil, nil, codeTo[[]Info](&o))
	o.want(t, "deposed, then loading", kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress)

	var all []Summary
	w.m.Summaries(func(s []Summary) { all = s })
	if len(all) != 1 || all[0].Group != id || all[0].Offsets[TP{"orders", [16]byte{1}, 0}].Offset.Offset != 5 {
		t.Fatalf("summaries %+v", all)
	}
}

func TestResignFailsWhatWaitsAndForgetsTheGroups(t *testing.T) {
	w := newLeader(t, testConfig())
	w.one()
	parked := w.enter()
	w.j.held = true
	var o outcomes
	w.m.Commit(plain("other", 0, 100), commitTo(&o))
	in := joins("x", "orders")
	in.Group = "modern"
	w.m.ConsumerHeartbeat(in, codeTo[ConsumerOut](&o))
	w.m.Resign(0)
	w.j.flush() // too late to be a success
	w.wantJoin(parked, 1, kerr.NotCoordinator)
	w.m.Describe("g", codeTo[Info](&o))
	o.want(t, "resigned", kerr.NotCoordinator, kerr.NotCoordinator, kerr.NotCoordinator)
	if got := w.list(nil, nil); len(got) > 0 || w.m.Kept() != 0 {
		t.Fatalf("still lists %v and keeps %d bytes", got, w.m.Kept())
	}
	w.m.Expect(0)
	if _, code := w.describe("g"); code != kerr.CoordinatorLoadInProgress {
		t.Fatalf("expected: %v", code)
	}
}

func TestCommitThatTimedOutIsAppliedWhenItCommits(t *testing.T) {
	w := newLeader(t, testConfig())
	w.j.held = true
	var o outcomes
	w.m.Commit(plain("g", 0, 100), commitTo(&o))
	w.advance(replicaWait)
	w.j.flush()
	o.want(t, "replicas silent", kerr.CoordinatorNotAvailable)
	if got := w.offset("g", 0, false); got != 100 {
		t.Fatalf("memory holds %d, the journal 100", got)
	}
}

func TestSessionsRestartAtAdoption(t *testing.T) {
	c := testConfig()
	c.ConsumerSessionMs = 10000
	w := newLeader(t, c)
	w.one()
	in := joins("x", "orders")
	in.Group = "modern"
	w.ok(w.pulse(in), 1)
	w.advance(9 * time.Second)
	w.m.Resign(0)
	w.advance(time.Hour)
	w.adopt()
	for _, step := range []struct {
		after   time.Duration
		members int
	}{{9 * time.Second, 1}, {2 * time.Second, 0}} {
		w.advance(step.after)
		for _, id := range []string{"g", "modern"} {
			if info, code := w.describe(id); code != nil || info.Size != step.members {
				t.Fatalf("%s has %d members (%v), want %d", id, info.Size, code, step.members)
			}
		}
	}
}

func TestDropTopics(t *testing.T) {
	w := newLeader(t, testConfig())
	w.mustCommit(plain("g", 0, 5))
	var got []error
	drop := func() { w.m.DropTopics(0, []TP{{Topic: "orders"}}, func(err error) { got = append(got, err) }) }
	drop()
	if offset := w.offset("g", 0, false); offset != 5 || len(got) != 1 || got[0] != nil {
		t.Fatalf("a name that is in use again: offset %d, %v", offset, got)
	}
	w.topics.set("orders", 1, -1)
	w.holding, got = true, nil
	drop()
	drop() // finds nothing to write, but a replica may hold what an earlier leader wrote
	if len(got) > 0 {
		t.Fatalf("done without a confirm round: %v", got)
	}
	w.finishRounds(nil)
	w.m.Resign(0)
	drop()
	if len(got) != 3 || got[0] != nil || got[1] != nil || got[2] == nil {
		t.Fatalf("twice as the leader, then not: %v", got)
	}
	w.holding = false
	w.adopt()
	if offset := w.offset("g", 0, false); offset != -1 {
		t.Fatalf("offset %d outlived its topic", offset)
	}
}

func TestCloseDoesNotWaitForReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testConfig()
		c.Inline = false
		w := newLeader(t, c)
		w.j.held = true
		var o outcomes
		w.m.Commit(plain("g", 0, 100), commitTo(&o))
		synctest.Wait()
		w.m.Close()
		o.want(t, "closed", kerr.CoordinatorNotAvailable)
	})
}

func TestJoinWaitsForMembersButNotForSilentReplicas(t *testing.T) {
	w := newLeader(t, testConfig())
	w.one()
	parked := w.enter()
	w.advance(replicaWait + time.Second)
	w.wantJoin(parked, 0, nil)

	w.j.held = true
	var o outcomes
	first := asks("")
	first.Group = "new"
	w.m.Join(first, codeTo[JoinOut](&o))
	w.advance(replicaWait - time.Millisecond)
	o.want(t, "within the limit")
	w.advance(time.Millisecond)
	w.j.flush()
	o.want(t, "replicas silent", kerr.CoordinatorNotAvailable)
}
