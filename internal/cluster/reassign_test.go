package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// fixtureOf has one live node for each rack name; "-" is no rack.
func fixtureOf(t testing.TB, racks string) *fixture {
	f := &fixture{t: t, v: NewView(nil, 0)}
	f.grow(racks)
	return f
}

func (f *fixture) grow(racks string) {
	for _, rack := range racks {
		f.policy.nodes++
		id, r := int32(f.policy.nodes), f.record("old")
		r.Rack = strings.Trim(string(rack), "-")
		f.must(register(f.v, id, r, false))
		f.up(id)
	}
}

// fiveNodes has the topic "t" on 1, 2 and 3.
func fiveNodes(t testing.TB) *fixture {
	f := fixtureOf(t, "-----")
	f.create("t", 1, 3)
	return f
}

// move reassigns first; without ids it cancels.
func (f *fixture) move(ids ...int32) error {
	f.t.Helper()
	return f.granted(f.policy.alter(f.v, f.p(), &Reassignment{Replicas: ids}))
}

func (f *fixture) mustMove(ids ...int32) {
	f.t.Helper()
	if err := f.move(ids...); err != nil {
		f.t.Fatal(err)
	}
}

// settle runs the controller until it has nothing to do.
func (f *fixture) settle() {
	f.t.Helper()
	for changes := f.policy.converge(f.v); len(changes) > 0; changes = f.policy.converge(f.v) {
		f.must(changes...)
	}
}

// catchUp admits every live replica, as leaders do, and settles.
func (f *fixture) catchUp() {
	f.t.Helper()
	var changes []*change
	for p := range f.v.Partitions() {
		proposal := Proposal{TP: p.TP, Rev: p.Rev, ISR: p.Replicas, Epochs: map[int32]int64{}}
		for _, id := range p.Replicas {
			proposal.Epochs[id] = f.v.Node(id).Epoch
		}
		if len(p.ISR) < len(p.Replicas) {
			changes = append(changes, alterISR(f.v, &proposal))
		}
	}
	f.must(changes...)
	f.settle()
}

func (f *fixture) want(what, state string) {
	f.t.Helper()
	p := f.p()
	got := fmt.Sprintf("%v floor %d %s", p.Replicas, p.Floor, describe(p))
	if p.Reassigning() {
		got += fmt.Sprintf(" +%v -%v", p.Adding, p.Removing)
	}
	equal(f.t, what, got, state)
}

func wantErr(t testing.TB, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: error %v, want %v", what, got, want)
	}
}

func TestReassignmentFinishesInOneStep(t *testing.T) {
	f := fiveNodes(t)
	f.mustMove(4, 5, 2)
	f.settle()
	f.want("begun", "[4 5 2 1 3] floor 2 leader 1 epoch 1 isr [2 1 3] +[4 5] -[1 3]")
	equal(t, "census", f.v.Census(), Census{Nodes: 5, LiveNodes: 5, Partitions: 1, NotPreferred: 1, Reassigning: 1})
	f.must(f.propose(1, 2, 3, 5))
	f.settle()
	f.want("one of two added", "[4 5 2 1 3] floor 2 leader 1 epoch 1 isr [5 2 1 3] +[4 5] -[1 3]")
	f.must(f.propose(1, 2, 3, 4, 5))
	stale := f.propose(1, 2, 3, 5)
	f.converge()
	f.want("finished", "[4 5 2] floor 2 leader 4 epoch 2 isr [4 5 2]")
	equal(t, "the old leader's proposal lands", f.try(stale), false)

	f.mustMove(5, 4, 2)
	f.want("reordered", "[5 4 2] floor 2 leader 4 epoch 2 isr [5 4 2]")
	f.mustMove(5, 4)
	f.want("a follower dropped", "[5 4] floor 2 leader 4 epoch 3 isr [5 4]")
}

func TestDeadReplicaDoesNotHoldUpAReassignment(t *testing.T) {
	f := fiveNodes(t)
	f.down(3)
	f.settle()
	f.mustMove(2, 3, 4)
	f.catchUp()
	f.want("finished", "[2 3 4] floor 2 leader 2 epoch 2 isr [2 4]")

	f.mustMove(2, 3)
	f.catchUp()
	f.want("the target could not commit", "[2 3 4] floor 2 leader 2 epoch 2 isr [2 4] +[] -[4]")
	f.up(3)
	f.catchUp()
	f.want("now it can", "[2 3] floor 2 leader 2 epoch 3 isr [2 3]")
}

func TestFloorFollowsTheFactorWhenAReassignmentFinishes(t *testing.T) {
	f := fixtureOf(t, "-----")
	f.create("t", 1, 1)
	f.mustMove(1, 2, 3, 4, 5)
	f.settle()
	f.want("begun", "[1 2 3 4 5] floor 1 leader 1 epoch 1 isr [1] +[2 3 4 5] -[]")
	f.catchUp()
	f.want("finished in the same epoch", "[1 2 3 4 5] floor 3 leader 1 epoch 1 isr [1 2 3 4 5]")
	f.set(configPrefix+"t", `{"min.insync.replicas":"4"}`)
	f.settle()
	f.mustMove(3, 2)
	f.want("lowered", "[3 2] floor 2 leader 3 epoch 2 isr [3 2]")
}

func TestCancelAndChangeOfTarget(t *testing.T) {
	f := fiveNodes(t)
	wantErr(t, "nothing to cancel", f.move(), ErrNoReassignment)
	f.mustMove(4, 5)
	f.must(f.propose(1, 2, 3, 4))
	f.mustMove(3, 2)
	f.want("the old replicas suffice for the new target", "[3 2] floor 2 leader 3 epoch 3 isr [3 2]")

	f.mustMove(4, 5)
	f.must(f.propose(2, 3, 4))
	f.mustMove(1, 2)
	f.want("one in sync stays, the other goes", "[1 2 3 4] floor 2 leader 3 epoch 4 isr [2 3 4] +[1] -[3 4]")
	f.down(2)
	f.settle()
	wantErr(t, "commits count on the added replica", f.move(), ErrLastCopy)
	f.up(2)
	f.must(f.propose(2, 3, 4))
	f.mustMove()
	f.want("canceled", "[3 2] floor 2 leader 3 epoch 5 isr [3 2]")

	f.mustMove(4, 5)
	f.down(2, 3)
	f.mustMove()
	f.want("canceled without a leader", "[3 2] floor 2 leader -1 epoch 6 isr [3 2]")
}

func TestReassignmentArguments(t *testing.T) {
	f := fiveNodes(t)
	for _, ids := range [][]int32{{}, {1, 1}, {1, 6}, {-1}, {1, 2, 3, 4, 5, 6}} {
		wantErr(t, fmt.Sprint(ids), f.move(ids...), ErrAssignment)
	}
	_, err := f.policy.alter(f.v, f.p(), &Reassignment{Replicas: []int32{1, 2}, KeepFactor: true})
	wantErr(t, "another factor", err, ErrFactor)
	f.down(4, 5)
	wantErr(t, "to nodes that are down", f.move(4, 5), ErrLastCopy)
	f.up(4)
	f.down(1, 2, 3)
	wantErr(t, "with no copy to be had", f.move(4), ErrLastCopy)
	f.want("unchanged", "[1 2 3] floor 2 leader -1 epoch 1 isr [1 2 3]")

	for _, lists := range []string{
		`"adding":[2]`, `"origin":[3]`, `"origin":[1,2],"removing":[1]`, `"origin":[1,2],"removing":[1,2]`, `"origin":[1]`,
	} {
		if _, err := decodePart([]byte(`{"replicas":[1,2],"floor":1,"leader":-1,` + lists + `}`)); err == nil {
			t.Errorf("%s is accepted", lists)
		}
	}
}

func TestUncleanElectionPrefersAnOldReplicaToAnAddedOne(t *testing.T) {
	f := fiveNodes(t)
	f.must(f.propose(1, 2))
	f.mustMove(4, 3)
	f.down(1, 2)
	wantErr(t, "election", f.granted(force(f.v, f.p())), nil)
	equal(t, "leader", f.p().Leader, 3)
}

func TestVacatedNodeEndsEmpty(t *testing.T) {
	for _, dead := range []bool{false, true} {
		f := fixtureOf(t, "----")
		f.create("t", 60, 3)
		f.create(OffsetsTopic, 8, 3)
		if dead {
			f.down(2)
		}
		wantErr(t, "vacate", f.granted(f.policy.markVacating(f.v, 2)), nil)
		f.settle()
		equal(t, "moves at a time", f.v.Census().Reassigning, vacateMoves)
		for _, p := range f.v.Topic(OffsetsTopic).Partitions {
			equal(t, "an internal partition waits", p.Reassigning(), p.HasReplica(2))
		}
		f.create("new", 4, 3)
		wantErr(t, "back to it", f.move(2), ErrAssignment)
		f.catchUp()
		f.catchUp()
		equal(t, "replicas", []int{f.v.Hosted(1), f.v.Hosted(2), f.v.Hosted(3), f.v.Hosted(4)}, []int{72, 0, 72, 72})
		wantErr(t, "a second node", f.granted(f.policy.markVacating(f.v, 3)), ErrNoRoom)
	}
}

func TestVacateKeepsTheLastCopy(t *testing.T) {
	f := newFixture(t)
	f.create("t", 1, 1)
	f.create(OffsetsTopic, 3, 3)
	wantErr(t, "unknown", f.granted(f.policy.markVacating(f.v, 4)), ErrUnknownNode)
	f.down(1)
	wantErr(t, "down", f.granted(f.policy.markVacating(f.v, 1)), ErrLastCopy)
	f.up(1)
	wantErr(t, "up", f.granted(f.policy.markVacating(f.v, 1)), nil)
	f.settle()
	f.catchUp()
	equal(t, "left", f.v.Hosted(1), 0)
	equal(t, "an internal topic shrinks", f.v.Topic(OffsetsTopic).Partitions[0].Factor(), 2)
}

func TestReassignSurvivesUnknownOutcomes(t *testing.T) {
	inWorld(t, func(w *world) {
		w.create("t", 1)
		node, ctx := w.nodes[2], context.Background()
		node.hidden.Store(true)
		ask := func(ids ...int32) error { return node.Reassign(ctx, []Reassignment{{TP: first, Replicas: ids}})[0] }
		w.check(ask(2))
		w.check(ask(3, 2))
		w.check(ask())
		wantErr(t, "canceled twice", ask(), ErrNoReassignment)
		wantErr(t, "unknown", node.Reassign(ctx, []Reassignment{{Replicas: []int32{1}}})[0], ErrUnknownPartition)
		w.check(node.Vacate(ctx, 2))
		w.sleep(time.Second)
		w.admit(1)
		equal(t, "replicas", w.view().Partition(first).Replicas, []int32{1})
		w.check(node.Keep(ctx, 2))
		w.check(ask(2))
	})
}
