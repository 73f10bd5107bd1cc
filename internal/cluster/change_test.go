package cluster

import (
	"errors"
	"testing"

	"sekali/meta"
)

const uncleanOn = `{"unclean.leader.election.enable":"true"}`

func (f *fixture) resign(id int32, why Reason) error {
	return f.granted(resign(f.v, f.p(), id, f.p().LeaderEpoch, why))
}

func (f *fixture) giveUp(id int32, lost bool) error { return f.granted(giveUp(f.v, f.p(), id, lost)) }

// Each case begins with leader 1, epoch 1, ISR 1 2 3, floor 2, and ends with a round of the controller.
func TestController(t *testing.T) {
	onlyThreeLeft := func(f *fixture) { f.must(f.propose(1, 2)); f.down(1, 2) }
	for name, c := range map[string]struct {
		do   func(*fixture)
		want string
	}{
		"healthy":          {func(*fixture) {}, "leader 1 epoch 1 isr [1 2 3]"},
		"leader fenced":    {func(f *fixture) { f.down(1) }, "leader 2 epoch 2 isr [2 3]"},
		"follower fenced":  {func(f *fixture) { f.down(2) }, "leader 1 epoch 1 isr [1 3]"},
		"floor holds":      {func(f *fixture) { f.down(2, 3) }, "leader 1 epoch 1 isr [1 2]"},
		"all fenced":       {func(f *fixture) { f.down(1, 2, 3) }, "leader -1 epoch 1 isr [1 2 3]"},
		"leader restarted": {func(f *fixture) { f.restart(1) }, "leader 1 epoch 2 isr [1 2 3]"},
		"leader back":      {func(f *fixture) { f.down(1); f.up(1) }, "leader 1 epoch 2 isr [1 2 3]"},
		"cut comes last":   {func(f *fixture) { f.restart(1, formatTP(first)) }, "leader 2 epoch 2 isr [1 2 3]"},
		"leader drains":    {func(f *fixture) { f.drain(1) }, "leader 2 epoch 2 isr [2 3]"},
		"follower drains":  {func(f *fixture) { f.drain(3) }, "leader 1 epoch 1 isr [1 2]"},
		"fenced leaves before draining": {
			func(f *fixture) { f.drain(3); f.down(2) }, "leader 1 epoch 1 isr [1 3]"},
		"draining leader without successor": {
			func(f *fixture) { f.drain(1); f.down(2, 3) }, "leader 1 epoch 1 isr [1 2]"},
		"damaged comes last": {
			func(f *fixture) { _ = f.resign(2, Damaged); f.down(1) }, "leader 3 epoch 2 isr [2 3] damaged [2]"},
		"damaged is better than none": {
			func(f *fixture) { _ = f.resign(2, Damaged); f.down(1, 3) }, "leader 2 epoch 2 isr [1 2] damaged [2]"},
		"damaged gives way": {
			func(f *fixture) { f.down(2, 3); _ = f.resign(1, Damaged); f.up(2) }, "leader 2 epoch 2 isr [1 2] damaged [1]"},
		"no unclean election by default": {onlyThreeLeft, "leader -1 epoch 1 isr [1 2]"},
		"unclean by the topic": {
			func(f *fixture) { onlyThreeLeft(f); f.set(configPrefix+"t", uncleanOn) },
			"leader 3 epoch 2 isr [3] recovering"},
		"unclean by the cluster": {
			func(f *fixture) { onlyThreeLeft(f); f.set(serverConfigKey, uncleanOn) },
			"leader 3 epoch 2 isr [3] recovering"},
		"the topic overrules the cluster": {func(f *fixture) {
			onlyThreeLeft(f)
			f.set(serverConfigKey, uncleanOn)
			f.set(configPrefix+"t", `{"unclean.leader.election.enable":"false"}`)
		}, "leader -1 epoch 1 isr [1 2]"},
		"no unclean election past a draining member": {
			func(f *fixture) { onlyThreeLeft(f); f.up(2); f.drain(2); f.set(serverConfigKey, uncleanOn) },
			"leader -1 epoch 1 isr [1 2]"},
		"no unclean election of an internal topic": {func(f *fixture) {
			onlyThreeLeft(f)
			f.set(serverConfigKey, uncleanOn)
			f.set(topicPrefix+"t", `{"id":"`+formatID(first.Topic)+`","partitions":1,"state":"active","internal":true}`)
		}, "leader -1 epoch 1 isr [1 2]"},
		"recovery ends with a full ISR": {func(f *fixture) {
			onlyThreeLeft(f)
			_ = f.granted(force(f.v, f.p()))
			f.up(1)
			f.up(2)
			f.must(f.propose(1, 3))
			equal(f.t, "half way", describe(f.p()), "leader 3 epoch 2 isr [1 3] recovering")
			f.must(f.propose(1, 2, 3))
		}, "leader 3 epoch 2 isr [1 2 3]"},
		"floor lowered": {
			func(f *fixture) { f.down(2, 3); f.set(configPrefix+"t", `{"min.insync.replicas":"1"}`) },
			"leader 1 epoch 1 isr [1]"},
		"floor capped at the replica count": {func(f *fixture) {
			f.set(serverConfigKey, `{"min.insync.replicas":"9"}`)
			f.converge()
			equal(f.t, "floor", f.p().Floor, 3)
			f.down(1)
		}, "leader 2 epoch 2 isr [1 2 3]"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.create("t", 1, 3)
			c.do(f)
			f.converge()
			equal(t, "partition", describe(f.p()), c.want)
		})
	}
}

func TestRequestedChanges(t *testing.T) {
	propose := func(f *fixture, isr ...int32) error { return f.granted(f.propose(isr...), nil) }
	preferred := func(f *fixture) error { return f.granted(prefer(f.v, f.p())) }
	for name, c := range map[string]struct {
		do   func(*fixture) error
		want string
		err  error
	}{
		"shrink": {func(f *fixture) error { return propose(f, 1, 3) }, "leader 1 epoch 1 isr [1 3]", nil},
		"shrink stops at the floor": {
			func(f *fixture) error { return propose(f, 1) }, "leader 1 epoch 1 isr [1 2]", nil},
		"the leader stays": {func(f *fixture) error { return propose(f, 2, 3) }, "leader 1 epoch 1 isr [1 2 3]", nil},
		"swap": {
			func(f *fixture) error { _ = propose(f, 1, 3); return propose(f, 2, 1) }, "leader 1 epoch 1 isr [1 2]", nil},
		"swap for a fenced node": {
			func(f *fixture) error { _ = propose(f, 1, 3); f.down(2); return propose(f, 1, 2) },
			"leader 1 epoch 1 isr [1 3]", nil},
		"a draining node is not added": {
			func(f *fixture) error { _ = propose(f, 1, 3); f.drain(2); return propose(f, 1, 2, 3) },
			"leader 1 epoch 1 isr [1 3]", nil},
		"resign": {func(f *fixture) error { return f.resign(1, Unable) }, "leader 2 epoch 2 isr [2 3]", nil},
		"resign alone": {
			func(f *fixture) error { f.down(2, 3); return f.resign(1, Unable) },
			"leader 1 epoch 1 isr [1 2 3]", ErrNoCandidate},
		"reopened alone": {
			func(f *fixture) error { f.down(2, 3); return f.resign(1, Reopened) }, "leader 1 epoch 2 isr [1 2]", nil},
		"resign an old epoch": {
			func(f *fixture) error { return f.granted(resign(f.v, f.p(), 1, 0, Reopened)) },
			"leader 1 epoch 1 isr [1 2 3]", nil},
		"damaged replicas do not take turns": {func(f *fixture) error {
			_, _, _ = f.resign(2, Damaged), f.resign(3, Damaged), f.resign(1, Damaged)
			return f.resign(1, Damaged)
		}, "leader 1 epoch 1 isr [1 2 3] damaged [2 3 1]", ErrNoCandidate},
		"follower gives up": {
			func(f *fixture) error { return f.giveUp(2, false) }, "leader 1 epoch 2 isr [1 3] damaged [2]", nil},
		"leader gives up": {
			func(f *fixture) error { return f.giveUp(1, false) }, "leader 2 epoch 2 isr [2 3] damaged [1]", nil},
		"giving up outside the ISR raises the epoch": {
			func(f *fixture) error { _ = propose(f, 1, 3); return f.giveUp(2, false) },
			"leader 1 epoch 2 isr [1 3] damaged [2]", nil},
		"admission clears the mark": {
			func(f *fixture) error { _ = f.giveUp(2, false); return propose(f, 1, 2, 3) },
			"leader 1 epoch 2 isr [1 2 3]", nil},
		"the last copy is kept": {
			func(f *fixture) error { _, _ = f.giveUp(2, true), f.giveUp(3, true); return f.giveUp(1, false) },
			"leader 1 epoch 3 isr [1] damaged [2 3]", ErrLastCopy},
		"the last whole copy is kept": {
			func(f *fixture) error { _, _ = f.resign(2, Damaged), f.resign(3, Damaged); return f.giveUp(1, false) },
			"leader 1 epoch 1 isr [1 2 3] damaged [2 3]", ErrLastCopy},
		"the last copy is lost": {func(f *fixture) error {
			_, _, _ = f.giveUp(2, true), f.giveUp(3, true), f.giveUp(1, true)
			f.converge()
			return f.giveUp(2, false)
		}, "leader -1 epoch 4 isr [] damaged [2 3 1]", ErrLastCopy},
		"preferred already": {preferred, "leader 1 epoch 1 isr [1 2 3]", ErrNotNeeded},
		"preferred outside the ISR": {
			func(f *fixture) error { _ = f.resign(1, Unable); return preferred(f) },
			"leader 2 epoch 2 isr [2 3]", ErrNoCandidate},
		"preferred": {
			func(f *fixture) error { _, _ = f.resign(1, Unable), propose(f, 1, 2, 3); return preferred(f) },
			"leader 1 epoch 3 isr [1 2 3]", nil},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.create("t", 1, 3)
			if err := c.do(f); !errors.Is(err, c.err) {
				t.Errorf("error %v, want %v", err, c.err)
			}
			equal(t, "partition", describe(f.p()), c.want)
		})
	}
}

// A proposal that cannot be granted still ends, so that its leader stops waiting for the replica.
func TestProposalAlwaysEnds(t *testing.T) {
	f := newFixture(t)
	f.create("t", 1, 3)
	f.must(f.propose(1, 2))
	p := &Proposal{TP: first, Rev: f.p().Rev, ISR: []int32{1, 2, 3}, Epochs: map[int32]int64{3: f.v.Node(3).Epoch}}
	f.restart(3)
	f.must(alterISR(f.v, p))
	equal(t, "ISR", f.p().ISR, []int32{1, 2})
	if f.p().Rev <= p.Rev || alterISR(f.v, p) != nil {
		t.Error("the proposal is still in force")
	}
}

// Every change is rejected after each event that makes it wrong, and applies after an unrelated one.
func TestConditions(t *testing.T) {
	type events = []func(*fixture)
	restart := func(id int32) func(*fixture) { return func(f *fixture) { f.restart(id) } }
	down := func(id int32) func(*fixture) { return func(f *fixture) { f.down(id) } }
	touch := func(f *fixture) { f.must(f.propose(f.p().ISR...)) }
	valid := func(c *change, _ error) *change { return c }
	for name, c := range map[string]struct {
		decide func(*fixture) *change
		voids  events
	}{
		"T1": {func(f *fixture) *change { return register(f.v, 1, f.record("old"), false) },
			events{restart(1), func(f *fixture) { f.converge() }}},
		"T2": {func(f *fixture) *change { return valid(giveUp(f.v, f.p(), 2, true)) }, events{touch}},
		"T3": {func(f *fixture) *change { f.down(1); return unfence(f.v, f.v.Node(1)) },
			events{func(f *fixture) { f.must(register(f.v, 1, f.record("old"), false)) }}},
		"T4 shrink": {func(f *fixture) *change { return f.propose(1, 2) }, events{touch}},
		"T4 expand": {func(f *fixture) *change { f.must(f.propose(1, 2)); return f.propose(1, 2, 3) },
			events{touch, restart(3), down(3), func(f *fixture) { f.drain(3) },
				func(f *fixture) { _ = f.giveUp(3, false) }}},
		"T5": {func(f *fixture) *change { f.down(1); return reconcile(f.v, f.p(), 2, false) },
			events{touch, restart(2), down(2)}},
		"T5 unclean": {
			func(f *fixture) *change { f.must(f.propose(1, 2)); f.down(1, 2); return valid(force(f.v, f.p())) },
			events{down(3), func(f *fixture) { f.up(2) }}},
		"T5 unclean by a setting": {
			func(f *fixture) *change {
				f.must(f.propose(1, 2))
				f.down(1, 2)
				f.set(serverConfigKey, uncleanOn)
				return policy{nodes: 3}.converge(f.v)[0]
			},
			events{
				func(f *fixture) { f.set(serverConfigKey, "{}") },
				func(f *fixture) { f.set(configPrefix+"t", `{"unclean.leader.election.enable":"false"}`) },
			}},
		"T6": {func(f *fixture) *change { return create(f.v, TP{Topic: first.Topic, Partition: 1}, &f.p().record) },
			events{func(f *fixture) { f.write(topicOp("t", first.Topic, 2, "active")) }}},
		"T8": {func(f *fixture) *change { return valid(resign(f.v, f.p(), 1, 1, Unable)) }, events{touch, down(2)}},
		"T9": {func(f *fixture) *change { return fence(f.v, 3, 1)[0] }, events{restart(1), down(3)}},
		"the election of T9": {func(f *fixture) *change { return fence(f.v, 3, 1)[1] },
			events{restart(1), down(3), down(2), touch}},
		"drain": {func(f *fixture) *change { return drain(f.v, f.v.Node(1)) }, events{restart(1)}},
		"level": {func(f *fixture) *change { return raiseLevel(f.v, 3) }, events{restart(2)}},
	} {
		t.Run(name, func(t *testing.T) {
			unrelated := func(f *fixture) { f.create("other", 1, 1) }
			for i, event := range append(c.voids, unrelated) {
				f := newFixture(t)
				f.create("t", 1, 3)
				change := c.decide(f)
				event(f)
				if applied := f.try(change); applied != (i == len(c.voids)) {
					t.Errorf("after event %d: applied is %v", i, applied)
				}
			}
		})
	}
}

func TestFenceElectsInOneTransaction(t *testing.T) {
	f := newFixture(t)
	f.create("t", 30, 3)
	equal(t, "controller", f.v.Controller(), 1)
	f.must(fence(f.v, 2, 1)...)
	equal(t, "controller", f.v.Controller(), 2)
	equal(t, "census", f.v.Census(),
		Census{Nodes: 3, LiveNodes: 2, Partitions: 30, UnderReplicated: 30, NotPreferred: 10})
	equal(t, "leaders", leaderCounts(f.v), map[int32]int{2: 15, 3: 15})
}

func leaderCounts(v *View) map[int32]int {
	counts := map[int32]int{}
	for p := range v.Partitions() {
		counts[p.Leader]++
	}
	return counts
}

func TestEmptiedMarkSurvivesRestarts(t *testing.T) {
	f := newFixture(t)
	f.create("t", 1, 3)
	f.drain(1)
	for range 2 {
		f.must(register(f.v, 1, f.record("new"), false))
		if n := f.v.Node(1); !n.record.Emptied || n.Live || n.Draining {
			t.Fatalf("registered as %+v", n)
		}
	}
	f.must(abandon(f.v, 1)...)
	f.must(register(f.v, 1, f.record("new"), true))
	equal(t, "emptied", f.v.Node(1).record.Emptied, false)
	equal(t, "partition", describe(f.p()), "leader 2 epoch 2 isr [2 3] damaged [1]")
}

func TestLevelWaitsForAllNodes(t *testing.T) {
	f := newFixture(t)
	f.policy.nodes = 4
	f.converge()
	equal(t, "level", f.v.Level(), 0)
	equal(t, "due without the last node", f.v.LevelDue(4), false)
	f.restart(4)
	equal(t, "due with it", f.v.LevelDue(4), true)
	f.converge()
	equal(t, "due after the rise", f.v.LevelDue(4), false)
	equal(t, "level", f.v.Level(), Level)
}

func TestNameIsFreedByTheLastShard(t *testing.T) {
	f := newFixture(t)
	f.create("t", 2, 3)
	f.create(OffsetsTopic, 2, 0)
	_ = f.resign(1, Unable)
	f.set(configPrefix+"t", `{}`)
	if markGone(f.v, first.Topic, 0) != nil {
		t.Error("a topic that is not in deletion is marked")
	}
	f.write(topicOp("t", first.Topic, 2, "deleting"))
	for shard := range int32(2) {
		if f.converge(); f.v.Topic("t") == nil || f.p() != nil {
			t.Fatalf("before shard %d: topic %v, partition %v", shard, f.v.Topic("t"), f.p())
		}
		f.must(markGone(f.v, first.Topic, shard))
	}
	f.converge()
	_, configured := f.v.state.Get(configPrefix + "t")
	if f.v.Topic("t") != nil || configured || len(orphans(f.v)) > 0 {
		t.Fatalf("left: topic %v, settings %v, keys %v", f.v.Topic("t"), configured, orphans(f.v))
	}
	if f.create("t", 1, 3); f.p().LeaderEpoch <= 2 {
		t.Errorf("the leader epoch fell to %d", f.p().LeaderEpoch)
	}
}

func TestSweepAndCreationInEitherOrder(t *testing.T) {
	for _, sweptFirst := range []bool{false, true} {
		f := newFixture(t)
		f.place(Placement{Name: "t", ID: first.Topic, Count: 1})
		removal := sweep(f.v, partKey(first), orphans(f.v)[partKey(first)])
		if sweptFirst {
			f.must(removal)
		}
		f.write(topicOp("t", first.Topic, 1, "active"))
		if f.try(removal) {
			t.Fatal("a visible key was removed")
		}
		f.converge()
		equal(t, "partition", describe(f.p()), "leader 1 epoch 1 isr [1 2 3]")
	}
}

// After a gap one change carries the whole difference.
func TestViewAfterAGap(t *testing.T) {
	f := newFixture(t)
	f.create("t", 2, 3)
	f.create("u", 2, 3)
	old := f.v
	f.write(meta.Op{Key: topicPrefix + "t"})
	f.place(Placement{Name: "t", ID: idOf("again"), Count: 3})
	f.write(topicOp("t", idOf("again"), 3, "active"))
	f.place(Placement{Name: "u", ID: idOf("u"), First: 2, Count: 1})
	f.write(topicOp("u", idOf("u"), 3, "active"))
	f.restart(2)
	next := old.Next(f.v.state, meta.Change{Rev: f.v.rev, Ops: f.v.state.Since(old.state)})
	sameView(t, next, f.v)
	equal(t, "hosts the old topic", next.Hosts(1, first), false)
	equal(t, "allocations", testing.AllocsPerRun(10, func() { next.Hosts(1, TP{Topic: idOf("u")}) }), 0)
}

func TestUndecodableKeyIsLeftAlone(t *testing.T) {
	f := newFixture(t)
	f.create("t", 1, 3)
	good := encode(&f.p().record)
	f.set(partKey(first), `{"replicas":[1],"isr":[2],"floor":1}`)
	f.converge()
	if f.p() != nil || f.v.invalid[partKey(first)] == nil {
		t.Fatalf("partition %v, invalid keys %v", f.p(), f.v.invalid)
	}
	if f.set(partKey(first), string(good)); f.p() == nil || len(f.v.invalid) > 0 {
		t.Fatalf("partition %v, invalid keys %v", f.p(), f.v.invalid)
	}
}

// BenchmarkFailover is this package's share of a failover of 1,000 partitions: deciding it, and applying it to a view.
func BenchmarkFailover(b *testing.B) {
	f := newFixture(b)
	f.create("t", 1000, 3)
	for b.Loop() {
		_, ops := transaction(fence(f.v, 2, 1))
		c := meta.Change{Rev: f.v.rev + 1, Ops: ops}
		if offline := f.v.Next(f.v.state.With(c), c).Census().Offline; offline > 0 {
			b.Fatalf("%d partitions have no leader", offline)
		}
	}
}
