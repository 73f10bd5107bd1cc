package cluster

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"sekali/meta"
)

func TestAbandonNeedsADeadNodeAndAnotherCopy(t *testing.T) {
	inWorld(t, func(w *world) {
		ctx, a := context.Background(), w.nodes[1]
		w.create("t", 3)
		ops, err := a.PlaceAll(ctx, []Placement{{Name: "only", ID: idOf("only"), Count: 1, Assignment: [][]int32{{3}}}})
		w.check(err)
		w.write(append(ops, topicOp("only", idOf("only"), 1, "active"))...)
		for id, want := range map[int32]error{3: ErrLive, 4: ErrUnknownNode} {
			if err := a.Abandon(ctx, id, true); !errors.Is(err, want) {
				t.Errorf("node %d: %v", id, err)
			}
		}
		w.kill(3)
		w.sleep(time.Second)
		before := w.view().Rev()
		if err := a.Abandon(ctx, 3, false); !errors.Is(err, ErrLastCopy) || !strings.Contains(err.Error(), "only-0") {
			t.Errorf("with the last copy: %v", err)
		}
		equal(t, "revision after a rejection", w.view().Rev(), before)
		for range 2 {
			w.check(a.Abandon(ctx, 3, true))
		}
		for p := range w.view().Partitions() {
			equal(t, "in an ISR", p.InISR(3), false)
		}
		equal(t, "vacant", w.view().roster(3).Member(3).Vacant, true)
	})
}

func TestOneEmptiedNodeLeavesAtATime(t *testing.T) {
	f := newFixture(t)
	f.create("t", 1, 1)
	for _, id := range []int32{1, 2} {
		equal(t, "vacating", f.granted(f.policy.markVacating(f.v, id)), nil)
	}
	equal(t, "with a replica", f.granted(f.policy.retire(f.v, 1)), errHosting)
	equal(t, "not vacated", f.granted(f.policy.retire(f.v, 3)), errHosting)
	equal(t, "empty", f.granted(f.policy.retire(f.v, 2)), nil)
	f.write(meta.Op{Key: topicPrefix + "t"})
	if err := f.granted(f.policy.retire(f.v, 1)); !errors.Is(err, ErrBusy) {
		t.Errorf("beside another removal: %v", err)
	}
	f.write(f.v.roster(3).Forget(2)...)
	equal(t, "after it", f.granted(f.policy.retire(f.v, 1)), nil)
	equal(t, "members", f.policy.members(f.v), []int32{1, 3})
	equal(t, "registration", f.v.Node(2), nil)
	equal(t, "next id", f.v.roster(3).NextID(), 4)
}

func TestRosterKeepsWhatItDoesNotKnow(t *testing.T) {
	f := newFixture(t)
	f.set(RosterKey, `{"nodes":[{"id":2,"peer":"b:1","x":1}],"y":2}`)
	equal(t, "rewritten", string(f.v.roster(3).With(Member{ID: 1, Peer: "a:1"}).Op().Value),
		`{"nodes":[{"id":1,"peer":"a:1"},{"id":2,"peer":"b:1","x":1}],"y":2}`)
	for _, bad := range []string{`{`, `{"nodes":[]}`, `{"nodes":[{"id":-1}]}`, `{"nodes":[{"id":2},{"id":2}]}`} {
		f.set(RosterKey, bad)
		equal(t, bad, f.v.roster(3).IDs(), []int32{1, 2, 3})
	}
}

// A majority is that of the voters among the nodes that the view lists.
func TestDetectorFollowsRosterAndVoters(t *testing.T) {
	f, now, voters := newFixture(t), time.Second, []int32{1}
	d := newDetector(1, 1, Timers{}.withDefaults(), now)
	d.voters = func() []int32 { return voters }
	f.write(Founders(make([]string, 5)).Op())
	d.observe(now, f.v)
	equal(t, "the only voter", d.hearsMajority(now), true)
	voters = []int32{1, 2, 3}
	d.contact(4).echo, d.contact(5).echo = now, now
	equal(t, "with learners alone", d.hearsMajority(now), false)
	d.contact(3).echo = now
	f.write(f.v.roster(0).Forget(2)...)
	d.observe(now, f.v)
	equal(t, "with another voter", d.hearsMajority(now), true)
	equal(t, "heartbeats", len(d.heartbeats(now, 1, f.v)), 3)
}
