package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"sekali/internal/clock"
)

const healAfter = 10 * time.Minute

// disks gives every node so much free space, and every in-sync copy 100 bytes.
func (f *fixture) disks(free int64) disks {
	d := disks{}
	for _, n := range f.v.nodes {
		d[n.ID] = disk{at: unlimited, free: free, sizes: map[TP]int64{}}
	}
	for p := range f.v.Partitions() {
		for _, id := range p.ISR {
			d[id].sizes[p.TP] = 100
		}
	}
	return d
}

func (f *fixture) rebuild(gone int32, d disks) []RebuildStep {
	f.t.Helper()
	f.settle()
	steps := f.policy.planRebuild(f.v, gone, d)
	f.must(f.policy.beginRebuild(f.v, steps)...)
	return steps
}

// rebuilder is that of a node which has everybody's usage.
func (f *fixture) rebuilder(id int32) *rebuilder {
	a := NewAgent(Config{ID: id, Nodes: f.policy.nodes, Clock: clock.Real(),
		HealAfter: func() time.Duration { return healAfter }})
	a.epoch.Store(f.v.Node(id).Epoch)
	a.current.Store(true)
	a.survey.next, a.survey.reports = unlimited, f.disks(1<<20)
	return &rebuilder{Agent: a, absent: map[int32]absence{}}
}

func (b *rebuilder) look(f *fixture, now time.Duration) *Rebuild {
	f.settle()
	b.observe(f.v, now)
	return b.assess(f.v, now)
}

func TestRebuildWaitsAcrossControllersAndOutages(t *testing.T) {
	f := fiveNodes(t)
	old, next := f.rebuilder(1), f.rebuilder(2)
	equal(t, "with all nodes up", old.look(f, 0), nil)
	f.down(3)
	equal(t, "wait", old.look(f, time.Hour).Wait, healAfter)
	equal(t, "on another node", next.look(f, time.Hour), nil)
	f.down(1)
	if r := next.look(f, 2*time.Hour); !strings.Contains(r.Held, "several") || r.Steps != nil {
		t.Errorf("with two nodes gone: %+v", r)
	}
	f.up(1)
	equal(t, "wait of the new controller", next.look(f, 2*time.Hour).Wait, lastNodeWait)
	f.down(5)
	r := next.look(f, 2*time.Hour+lastNodeWait)
	equal(t, "beside an empty node that is down", fmt.Sprint(r.Wait, r.Steps[0].To), "0s [1 2 4]")
	f.up(3)
	equal(t, "after the return", next.look(f, 3*time.Hour), nil)
	f.down(3)
	equal(t, "wait of the next absence", next.look(f, 4*time.Hour).Wait, healAfter)
	delete(next.survey.reports, 4)
	equal(t, "hold", next.look(f, 5*time.Hour).Held, "the nodes [4] have not reported their free space yet")
	f.set(levelKey, `{"level":2}`)
	equal(t, "hold", next.assess(f.v, 5*time.Hour).Held, "it needs the feature level 3, and the cluster has 2")
	next.cfg.HealAfter = func() time.Duration { return 0 }
	equal(t, "when it is off", next.look(f, 6*time.Hour), nil)
}

func TestRebuildKeepsACopyThatMayBeNeeded(t *testing.T) {
	for _, c := range []struct {
		want string
		harm func(*edit)
	}{
		{blockedOffline, func(e *edit) { e.ISR, e.Leader = []int32{3}, NoNode }},
		{blockedOffline, func(e *edit) { e.Proofs, e.Leader = nil, NoNode }},
		{blockedUnclean, func(e *edit) { e.Recovering = true }},
		{blockedDamage, func(e *edit) { e.Damaged = []int32{1, 2} }},
		{blockedDamage, func(e *edit) { e.Lost = []Loss{{First: 1, Next: 2}} }},
	} {
		for _, begun := range []bool{false, true} {
			f := fiveNodes(t)
			f.settle()
			f.down(3)
			if f.settle(); begun {
				f.rebuild(3, f.disks(1000))
			}
			e := f.v.edit(f.p())
			c.harm(&e)
			f.must(e.change())
			equal(t, "reason", f.rebuild(3, f.disks(1000))[0].Blocked, c.want)
			if f.p().Leader != NoNode {
				f.catchUp()
			}
			equal(t, c.want, []bool{f.p().HasReplica(3), f.p().Reassigning()}, []bool{true, begun})
			if c.want == blockedDamage && f.p().Losses() != nil {
				f.up(3)
				f.catchUp()
				equal(t, "kept after the return, until the range is healed", f.p().HasReplica(3), true)
			}
			if c.want == blockedUnclean {
				equal(t, "removal", f.granted(f.policy.markVacating(f.v, 3)), nil)
				f.settle()
				f.catchUp()
				equal(t, "replicas after a removal", f.p().Replicas, []int32{1, 2, 4})
			}
		}
	}
}

func TestRemovalOfAnotherNodeKeepsTheMissingCopy(t *testing.T) {
	for name, release := range map[string]func(*fixture){
		"its removal": func(f *fixture) { equal(t, "removal", f.granted(f.policy.markVacating(f.v, 3)), nil) },
		"its return":  func(f *fixture) { f.up(3) },
	} {
		f := fiveNodes(t)
		f.settle()
		f.down(3)
		f.rebuild(3, f.disks(1000))
		f.down(2)
		e := f.v.edit(f.p())
		e.ISR, e.Recovering = []int32{1}, true
		f.must(e.change())
		equal(t, "removal", f.granted(f.policy.markVacating(f.v, 2)), nil)
		f.settle()
		f.catchUp()
		equal(t, "in sync", slices.Sorted(slices.Values(f.p().ISR)), []int32{1, 4, 5})
		equal(t, "kept", f.p().HasReplica(3), true)
		release(f)
		f.catchUp()
		equal(t, "after "+name, slices.Sorted(slices.Values(f.p().Replicas)), []int32{1, 4, 5})
	}
}

func TestRebuildIsNotWrittenAfterANodeCameOrWent(t *testing.T) {
	for _, happen := range []func(*fixture){func(f *fixture) { f.up(3) }, func(f *fixture) { f.down(2) }} {
		f := fiveNodes(t)
		f.down(3)
		changes := f.policy.beginRebuild(f.v, f.policy.planRebuild(f.v, 3, f.disks(1000)))
		happen(f)
		equal(t, "written", f.try(changes...), false)
	}
}

func TestRebuildLeavesADestinationThatFails(t *testing.T) {
	f := fiveNodes(t)
	f.down(3)
	equal(t, "without space", f.rebuild(3, f.disks(99))[0].Blocked, blockedSpace)
	d := f.disks(100)
	f.rebuild(3, d)
	equal(t, "replicas", f.p().Replicas, []int32{1, 2, 4, 3})
	d[4] = disk{full: true}
	f.rebuild(3, d)
	equal(t, "after a disk filled", f.p().Replicas, []int32{1, 2, 5, 3})
	d[5] = d[4]
	equal(t, "after both did", f.rebuild(3, d)[0].Blocked, blockedFull)
	f.up(3)
	f.down(5)
	f.rebuild(5, f.disks(100))
	equal(t, "after the node returned and its successor went", f.p().Replicas, []int32{1, 2, 3})
}

func TestRebuildMovesTopicsWithIDsWhole(t *testing.T) {
	f := fixtureOf(t, "----")
	f.settle()
	for _, name := range []string{"s", "t"} {
		f.place(Placement{Name: name, ID: idOf(name), Count: 2, Assignment: [][]int32{{1, 2, 3}, {1, 2, 3}}})
		f.write(topicOp(name, idOf(name), 2, "active"))
		f.set(configPrefix+name, `{"sekali.dedup.window.ms":"1000"}`)
	}
	f.down(3)
	equal(t, "with space for one partition", f.rebuild(3, f.disks(199))[0].Blocked, blockedSpace)

	changes := f.policy.beginRebuild(f.v, f.policy.planRebuild(f.v, 3, f.disks(400)))
	equal(t, "changes, one for each topic", len(changes), 2)
	f.must(changes...)
	equal(t, "moving", f.v.Census().Reassigning, 4)

	f.catchUp()
	equal(t, "left", f.v.Hosted(3), 0)
}

// Every round plans from the view alone, as a new controller does, and from sizes that have become old.
func TestRebuildOfRandomClusters(t *testing.T) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		f := fixtureOf(t, []string{"---", "----", "aabbc", "aabbcc"}[seed%4])
		f.settle()
		f.create("t", 1+r.Int32N(70), 2+r.IntN(2))
		f.create("single", 3, 1)
		f.create(OffsetsTopic, 4, 3)
		gone, free, before := 1+r.Int32N(3), []int64{450, 1 << 20}[r.IntN(2)], f.v
		d := f.disks(free)
		f.down(gone)
		for f.rebuild(gone, d); f.v.Census().Reassigning > 0; f.rebuild(gone, d) {
			equal(t, "too many moves", f.v.Census().Reassigning > vacateMoves, false)
			if r.IntN(3) > 0 {
				f.catchUp()
			}
		}
		for p := range f.v.Partitions() {
			old := before.Partition(p.TP).Replicas
			stays := len(old) == 1 || len(old) == f.policy.nodes
			if len(p.Replicas) != len(old) || without(except(old, gone), p.ISR) != nil ||
				stays && !slices.Equal(old, p.Replicas) || !stays && free > 450 && p.HasReplica(gone) {
				t.Fatalf("seed %d: without node %d, %v becomes %+v", seed, gone, old, p)
			}
		}
		for _, n := range f.v.nodes {
			equal(t, "overfull", int64(f.v.Hosted(n.ID)-before.Hosted(n.ID))*100 > free, false)
		}
		if seed%4 == 3 && free > 450 {
			f.wantRacks(3)
		}
	}
}

func TestSpreadByBytes(t *testing.T) {
	f := fixtureOf(t, "--")
	f.create("t", 4, 1)
	plan := func(factor int, free int64) ([]Move, []Load, error) {
		d := f.disks(free)
		d[1].sizes[first] = 300
		l, err := f.policy.resized(f.v, factor)
		equal(t, "error", err, nil)
		return l.spreadBytes(d)
	}
	moves, loads, err := plan(0, 1000)
	equal(t, "plan", fmt.Sprint(len(moves), loads, err), "1 [{1 400 300} {2 200 300}] <nil>")
	moves, _, err = plan(0, 99)
	equal(t, "without space", fmt.Sprint(moves, err), "[] <nil>")
	_, _, err = plan(2, 399)
	equal(t, "two replicas are rejected", errors.Is(err, ErrAssignment), true)

	a := f.rebuilder(1).Agent
	delete(a.survey.reports, 2)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = a.survey.await(ctx, f.v)
	equal(t, "a silent node is an error", errors.Is(err, ErrNodeDown), true)
}

func TestOnlyAnEmptyNodeThatStaysAwayIsMarkedAsHealed(t *testing.T) {
	f := fiveNodes(t)
	b := f.rebuilder(1)
	healed := func(now time.Duration) (ids []int32) {
		b.look(f, now)
		for c := b.markHealed(f.v, now); c != nil; c = b.markHealed(f.v, now) {
			f.must(c...)
		}
		roster := f.v.roster(f.policy.nodes)
		return slices.DeleteFunc(roster.IDs(), func(id int32) bool { return !roster.Member(id).Healed })
	}
	f.down(3)
	f.down(5)
	equal(t, "at once", healed(0), []int32{})
	equal(t, "later", healed(healAfter), []int32{5})
	f.up(5)
	equal(t, "after the return", healed(2*healAfter), []int32{})
	f.down(5)
	healed(3 * healAfter)
	b.cfg.HealAfter = func() time.Duration { return 0 }
	equal(t, "without healing", healed(5*healAfter), []int32{})
}
