package group

import (
	"encoding/hex"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// classicOwner makes a Stable classic group of generation 1 whose only member has the assignment.
func classicOwner(t *testing.T, policy Migration, in JoinIn, assignment []byte) (*world, *joined) {
	cfg := testConfig()
	cfg.Migration = policy
	w := newWorld(t, cfg)
	w.topics.set("orders", 1, 4)
	in.Version = 3
	j := w.join(in)
	s := w.syncIn(SyncIn{Member: j.member(), Assignments: map[string][]byte{j.out.Member: assignment}})
	w.wantSync(s, 1, nil, string(assignment))
	return w, j
}

func (j *joined) member() Member {
	return Member{Group: "g", Member: j.out.Member, Instance: j.in.Instance, Generation: j.out.Generation}
}

// rejoin joins with the owned partitions, syncs, and checks generation and assignment.
func (w *world) rejoin(j *joined, owned []int32, generation int32, want ...int32) *joined {
	w.t.Helper()
	in := owning(j.out.Member, owned...)
	in.Instance = j.in.Instance
	j = w.join(in)
	s := w.sync(j, nil)
	if got := partitionsIn(w.t, s.out.Assignment); j.code != nil || s.code != nil || j.out.Generation != generation ||
		j.out.Leader != "" || !slices.Equal(got, want) {
		w.t.Fatalf("join %+v %v, sync %v %v; want generation %d with %v", j.out, j.code, got, s.code, generation, want)
	}
	return j
}

func (w *world) wantCode(what string, got, want *kerr.Error) {
	w.t.Helper()
	if !errors.Is(got, want) {
		w.t.Fatalf("%s: %v, want %v", what, got, want)
	}
}

func (w *world) wantType(kind, state string) {
	w.t.Helper()
	if info := w.group("g").info(false); info.Type != kind || info.State != state {
		w.t.Fatalf("the group is %s and %s, want %s and %s", info.Type, info.State, kind, state)
	}
}

// mixed is a Stable group at epoch 2: a classic member has partitions 0 and 1, and "new" has 2 and 3.
func mixed(t *testing.T, policy Migration, in JoinIn, instance string) (*world, *joined) {
	w, old := classicOwner(t, policy, in, assignmentOf(0, 1, 2, 3))
	joining := joins("new", "orders")
	joining.Instance = instance
	w.assigned(w.ok(w.pulse(joining), 2))
	w.wantCode("heartbeat", w.beat(old), kerr.RebalanceInProgress)
	old = w.rejoin(old, []int32{0, 1, 2, 3}, 1, 0, 1)
	w.sameAfterRestart()
	w.assigned(w.ok(w.pulse(joining), 2))
	old = w.rejoin(old, []int32{0, 1}, 2, 0, 1)
	w.assigned(w.ok(w.pulse(beats("new", 2, nil)), 2), 2, 3)
	w.wantCode("heartbeat", w.beat(old), nil)
	w.wantType(TypeConsumer, "Stable")
	return w, old
}

func TestDowngradeRebalancesAfterRestart(t *testing.T) {
	w, old := mixed(t, MigrationBidirectional, asks(""), "")
	w.ok(w.pulse(beats("new", epochLeave, nil)), epochLeave)
	for range 2 {
		w.wantType(TypeClassic, "PreparingRebalance")
		w.wantCode("heartbeat", w.beat(old), kerr.RebalanceInProgress)
		w.restart()
	}
	if j := w.join(owning(old.out.Member, 0, 1)); j.out.Generation != 3 || j.out.Leader != old.out.Member {
		t.Fatalf("%+v %v", j.out, j.code)
	}
	if n := len(w.m.all()[0].others); n != 1 {
		t.Errorf("%d records of the group are left, want the classic one", n)
	}
}

func TestStaticMemberRollsWithoutRebalance(t *testing.T) {
	w, old := classicOwner(t, MigrationBidirectional, static("i", ""), assignmentOf(0, 1, 2, 3))
	w.assigned(w.ok(w.pulse(staticJoins("new", "i", "orders")), 1), 0, 1, 2, 3)
	w.wantCode("the old instance", w.beat(old), kerr.FencedInstanceID)
	w.ok(w.pulse(with(beats("new", epochLeaveStatic, nil), "i")), epochLeaveStatic)
	back := w.join(static("i", ""))
	w.wantType(TypeClassic, "Stable")
	if got := partitionsIn(t, w.sync(back, nil).out.Assignment); back.out.Generation != 1 || len(got) != 4 {
		t.Fatalf("generation %d with %v", back.out.Generation, got)
	}
	w.topics.set("orders", 1, 5)
	w.wantCode("after the topic grew", w.beat(back), kerr.RebalanceInProgress)
}

func TestMigrationPolicies(t *testing.T) {
	for policy, want := range map[Migration]struct{ upgrade, join, downgrade bool }{
		"": {}, MigrationDisabled: {}, MigrationUpgrade: {true, true, false}, MigrationDowngrade: {false, true, true},
		MigrationBidirectional: {true, true, true},
	} {
		w, _ := classicOwner(t, policy, asks(""), assignmentOf(0))
		if b := w.pulse(joins("new", "orders")); (b.code == nil) != want.upgrade ||
			!want.upgrade && !strings.Contains(b.out.Reason, "group.consumer.migration.policy") {
			t.Errorf("%q: upgrade: %v, %q", policy, b.code, b.out.Reason)
		}
		w = newWorld(t, w.cfg)
		w.ok(w.pulse(joins("new", "orders")), 1)
		if j := w.join(static("i", "")); (j.code == nil) != want.join {
			t.Errorf("%q: classic join: %v", policy, j.code)
		}
		w.pulse(beats("new", epochLeave, nil))
		if got := w.group("g").classic != nil; got != want.downgrade {
			t.Errorf("%q: downgraded: %v", policy, got)
		}
	}
}

func TestRejectedUpgradeChangesNothing(t *testing.T) {
	connect, malformed, custom := asks(""), asks(""), asks("")
	custom.Protocols[0].Name = "stream"
	connect.ProtocolType, malformed.Protocols[0].Metadata = "connect", []byte{0}
	for _, c := range []struct {
		why        string
		in         JoinIn
		assignment []byte
	}{
		{"not consumers", connect, nil},
		{"malformed", malformed, nil},
		{"malformed", asks(""), []byte("a")},
		{"custom assignor", custom, (&kmsg.ConsumerMemberAssignment{UserData: []byte{1}}).AppendTo(nil)},
	} {
		w, old := classicOwner(t, MigrationBidirectional, c.in, c.assignment)
		end := w.j.End()
		b := w.pulse(joins("new", "orders"))
		if w.wantCode(c.why, b.code, kerr.GroupIDNotFound); !strings.Contains(b.out.Reason, c.why) || w.j.End() != end {
			t.Errorf("%s: %q, %d records", c.why, b.out.Reason, w.j.End()-end)
		}
		w.wantCode(c.why, w.beat(old), nil)
	}
}

// librdkafka's leader copies each member's user data into its assignment.
func TestUpgradeDropsUserDataOfStandardAssignors(t *testing.T) {
	in := asks("")
	in.Protocols[0].Name = "cooperative-sticky"
	assignment := kmsg.ConsumerMemberAssignment{UserData: []byte{1}}
	w, _ := classicOwner(t, MigrationBidirectional, in, assignment.AppendTo(nil))
	w.ok(w.pulse(joins("new", "orders")), 2)
}

// A cooperative member reads a partition until it has heard that it is no longer its own.
func TestUpgradeKeepsClaimedPartitions(t *testing.T) {
	w, old := classicOwner(t, MigrationBidirectional, owning("", 0, 1, 2, 3), assignmentOf(0, 1))
	w.assigned(w.ok(w.pulse(joins("new", "orders")), 2))
	w.rejoin(old, []int32{0, 1}, 2, 0, 1)
	w.assigned(w.ok(w.pulse(beats("new", 2, nil)), 2), 2, 3)
}

func TestRequestsWaitForConversion(t *testing.T) {
	for _, fails := range []bool{false, true} {
		w, old := classicOwner(t, MigrationBidirectional, asks(""), assignmentOf(0, 1, 2, 3))
		w.j.held = true
		var got outcomes
		b := w.pulse(joins("new", "orders"))
		w.m.Heartbeat(old.member(), got.add)
		got.want(t, "before the flush")
		if w.j.held = false; !fails {
			w.j.flush()
			got.want(t, "after the upgrade", kerr.RebalanceInProgress)
			continue
		}
		w.j.breakAll(errors.New("no space left"))
		got.want(t, "after the failure", nil)
		w.wantCode("upgrade", b.code, kerr.CoordinatorNotAvailable)
		w.advance(11 * time.Second)
		w.wantType(TypeClassic, "Empty") // its session ran again
	}
}

func TestStalledConversionRejectsRequests(t *testing.T) {
	w, old := classicOwner(t, MigrationBidirectional, asks(""), assignmentOf(0))
	w.j.held = true
	var got outcomes
	w.pulse(joins("new", "orders"))
	w.m.Heartbeat(old.member(), got.add)
	w.advance(replicaWait)
	got.want(t, "after the wait", kerr.CoordinatorNotAvailable)
	w.j.flush()
	w.wantCode("afterwards", w.beat(old), kerr.RebalanceInProgress)
}

func TestCommitsInMixedGroup(t *testing.T) {
	w, old := mixed(t, MigrationBidirectional, asks(""), "")
	for _, c := range []struct {
		member           string
		epoch, partition int32
		pid              int64
		version          int16
		want             *kerr.Error
	}{
		{old.out.Member, 2, 0, -1, 2, nil},
		{old.out.Member, 1, 0, -1, 9, nil}, // it has had the partition since then
		{old.out.Member, 1, 2, -1, 9, kerr.IllegalGeneration},
		{old.out.Member, 3, 0, -1, 9, kerr.IllegalGeneration},
		{old.out.Member, 2, 0, 7, 3, nil},
		{old.out.Member, 1, 2, 7, 6, kerr.IllegalGeneration},
		{"new", 2, 2, -1, 9, nil},
		{"new", 2, 2, -1, 8, kerr.UnsupportedVersion},
		{"new", 2, 2, 8, 5, nil},
		{"new", 1, 2, 8, 6, kerr.StaleMemberEpoch},
	} {
		in := CommitIn{Member: Member{Group: "g", Member: c.member, Generation: c.epoch}, Version: c.version, PID: c.pid,
			RetainMs: -1, TPs: []TP{{Topic: "orders", Partition: c.partition}}, Offsets: []Offset{{Offset: 1}}}
		got := kerr.UnknownServerError
		for range 2 { // a transaction's first attempt only fetches a guard
			w.m.Commit(in, func(codes []*kerr.Error, guard uint64) { got, in.Guard = codes[0], guard })
		}
		if !errors.Is(got, c.want) {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestStaleCommitOfClassicMemberFailsWhole(t *testing.T) {
	w, old := mixed(t, MigrationBidirectional, asks(""), "")
	for _, pid := range []int64{-1, 7} {
		in := commitOf(old.out.Member, 1) // since then it has had two of the four partitions
		in.PID = pid
		var got []*kerr.Error
		w.m.Commit(in, func(codes []*kerr.Error, _ uint64) { got = codes })
		if want := all4(kerr.IllegalGeneration); !slices.Equal(got, want[:]) || !w.group("g").offsets.none() {
			t.Errorf("producer id %d: %v", pid, got)
		}
	}
}

func TestClassicMemberTimesOut(t *testing.T) {
	for name, c := range map[string]struct {
		owes    func(w *world, old *joined)
		beats   bool
		seconds int
	}{
		"its own session": {func(*world, *joined) {}, false, 10},
		"no SyncGroup":    {func(w *world, old *joined) { w.join(owning(old.out.Member, 0, 1)) }, true, 60},
		"no JoinGroup":    {func(w *world, _ *joined) { w.topics.set("orders", 1, 6) }, true, 60},
	} {
		w, old := mixed(t, MigrationBidirectional, asks(""), "")
		c.owes(w, old)
		seconds := 0
		for ; seconds < 100 && w.group("g").consumer.state.members[old.out.Member] != nil; seconds++ {
			if w.pulse(joins("new", "orders")); c.beats {
				_ = w.beat(old)
			}
			w.advance(time.Second)
		}
		if seconds != c.seconds {
			t.Errorf("%s: removed after %d s, want %d", name, seconds, c.seconds)
		}
	}
}

func TestLeaveGroupRemovesAnyMember(t *testing.T) {
	w, _ := mixed(t, MigrationUpgrade, static("i", ""), "j")
	got := w.leave(Member{Instance: "j"}, Member{Member: "x", Instance: "i"}, Member{Member: "x"}, Member{})
	outcomes(got).want(t, "leave", nil, kerr.FencedInstanceID, kerr.UnknownMemberID, kerr.UnknownMemberID)
	if info := w.group("g").info(true); info.Size != 1 || !info.Members[0].Consumer.Classic {
		t.Errorf("%+v", info)
	}
}

func TestMixedIsListedBeforeItIsWritten(t *testing.T) {
	w, _ := classicOwner(t, MigrationBidirectional, asks(""), assignmentOf(0))
	calls, end, err := 0, w.j.End(), errors.New("no space left")
	w.cfg.UseMixed = func() error { calls++; return err }
	w.restart()
	w.wantCode("upgrade", w.pulse(joins("new", "orders")).code, kerr.CoordinatorNotAvailable)
	if err = nil; w.j.End() != end {
		t.Fatal("records were written")
	}
	w.ok(w.pulse(joins("new", "orders")), 2)
	w.enter()
	if w.restart(); calls != 3 {
		t.Errorf("%d calls, want a failed one, a good one and one by the load", calls)
	}
}

// The values are those that Kafka 4.4.0 writes.
func TestClassicMemberRecord(t *testing.T) {
	const common = "000000000263032f68020274010000ea6000"
	for tags, classic := range map[string]classicInfo{
		"01000100": {},
		"010016010000afc8030672616e676503010200027802030000": {45000, []Protocol{{"range", []byte{1, 2}}, {"x", []byte{3}}}},
	} {
		want := memberChange{"m", &consumerMember{id: "m", clientID: "c", host: "/h", topics: []string{"t"},
			hasRegex: true, rebalanceMs: 60000, classic: classic}}
		r := want.record("g")
		_, got, err := decodeConsumer(r.Key, r.Value)
		if hex.EncodeToString(r.Value) != common+tags || err != nil || !reflect.DeepEqual(got, change(want)) {
			t.Errorf("%x: %+v, %v", r.Value, got, err)
		}
	}
}

func TestSettingsOfOneGroup(t *testing.T) {
	w := newConsumerWorld(t)
	w.ok(w.pulse(joins("a", "orders")), 1)
	w.m.cfg.Settings = func(id string) (Settings, bool) {
		return Settings{SessionMs: 8000, HeartbeatMs: 700, AssignIntervalMs: 3000}, id == "g"
	}
	other := joins("a", "orders")
	other.Group = "other"
	if own, usual := w.pulse(beats("a", 1, nil)), w.pulse(other); own.out.HeartbeatMs != 700 ||
		usual.out.HeartbeatMs != 5000 {
		t.Errorf("heartbeat intervals %d and %d", own.out.HeartbeatMs, usual.out.HeartbeatMs)
	}
	w.advance(3 * time.Second)
	w.ok(w.pulse(joins("b", "orders")), 2)
	w.ok(w.pulse(joins("c", "orders")), 2)
	w.state(consumerAssigning)
	w.advance(5 * time.Second)
	if members := w.group("g").consumer.state.members; members["a"] != nil || len(members) != 2 {
		t.Errorf("members after the shorter session: %v", members)
	}
}

func TestChangedAssignmentIntervalHoldsAtOnce(t *testing.T) {
	w := newConsumerWorld(t)
	own := Settings{SessionMs: 45000, HeartbeatMs: 5000, AssignIntervalMs: 15000}
	w.m.cfg.Settings = func(string) (Settings, bool) { return own, true }
	w.ok(w.pulse(joins("a", "orders")), 1)
	w.advance(time.Second)
	w.ok(w.pulse(joins("b", "orders")), 1)
	own.AssignIntervalMs = 1000
	w.ok(w.pulse(beats("b", 1, nil)), 2)
}

func TestTopicGrowsDuringUpgrade(t *testing.T) {
	w, _ := classicOwner(t, MigrationBidirectional, static("i", ""), assignmentOf(0, 1, 2, 3))
	w.j.held = true
	w.pulse(staticJoins("new", "i", "orders"))
	w.topics.set("orders", 1, 5)
	w.j.held = false
	w.j.flush()
	w.assigned(w.ok(w.pulse(with(beats("new", 1, nil), "i")), 2), 0, 1, 2, 3, 4)
}

func TestTopicGrowsDuringDowngrade(t *testing.T) {
	w, _ := classicOwner(t, MigrationBidirectional, static("i", ""), assignmentOf(0, 1, 2, 3))
	w.ok(w.pulse(staticJoins("new", "i", "orders")), 1)
	w.j.held = true
	back := w.join(static("i", ""))
	w.topics.set("orders", 1, 5)
	w.j.held = false
	w.j.flush()
	w.wantCode("heartbeat", w.beat(back), kerr.RebalanceInProgress)
}
