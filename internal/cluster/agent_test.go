package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"sekali/internal/cluster/peer"
	"sekali/meta"
)

// The controller dies. One transaction, and so one round trip to the store, gives every partition a leader.
func TestFailoverTakesOneWrite(t *testing.T) {
	inWorld(t, func(w *world) {
		w.create("t", 1000)
		before := w.view().rev
		w.kill(1)
		w.sleep(storeLatency + time.Millisecond)
		v := w.view()
		equal(w.t, "revisions", v.rev-before, 1)
		equal(w.t, "leaders", leaderCounts(v), map[int32]int{2: 500, 3: 500})
		w.sleep(time.Second)
		for p := range w.view().Partitions() {
			equal(w.t, "the dead node is in sync", p.InISR(1), false)
		}
		equal(w.t, "elections", w.total(func(s Stats) int64 { return s.Elections }), 334)
		equal(w.t, "fences", w.fences(), 1)
	})
}

func TestFailoverWithUnknownOutcomes(t *testing.T) {
	inWorld(t, func(w *world) {
		w.create("t", 1600)
		for _, p := range w.nodes {
			p.hidden.Store(true)
			p.cutOff.Store(true)
		}
		w.kill(2)
		w.sleep(700 * time.Millisecond)
		w.nodes[1].cutOff.Store(false)
		w.sleep(200 * time.Millisecond)
		for p := range w.view().Partitions() {
			if p.Leader == NoNode || p.InISR(2) || p.LeaderEpoch != int32(1+one(p.Replicas[0] == 2)) {
				w.t.Fatalf("replicas %v: %s", p.Replicas, describe(p))
			}
		}
		equal(w.t, "elections", w.nodes[1].Stats().Elections, 533)
	})
}

func TestRestartedNodeGetsItsShareBack(t *testing.T) {
	inWorld(t, func(w *world) {
		w.create("t", 450)
		w.kill(3)
		w.sleep(time.Second)
		p := w.start(3, "old")
		<-p.Ready()
		w.admit(3)
		w.sleep(settleTime - 2*time.Second)
		equal(w.t, "leaders while it settles", leaderCounts(w.view())[3], 0)
		for led := 0; led < 150; {
			w.sleep(controllerTick)
			now := leaderCounts(w.view())[3]
			if now-led > preferredPerTick || p.now() > time.Minute {
				w.t.Fatalf("from %d to %d leaders", led, now)
			}
			led = now
		}
		tp := TP{Topic: first.Topic, Partition: 2}
		p.Resign(tp, w.view().Partition(tp).LeaderEpoch, Unable, nil)
		w.sleep(time.Second)
		w.admit(3)
		w.sleep(5 * time.Second)
		equal(w.t, "leaders after a resignation", leaderCounts(w.view())[3], 149)
		equal(w.t, "by the operator", p.Elect(context.Background(), []TP{tp, first, {}}, false),
			[]error{nil, ErrNotNeeded, ErrUnknownPartition})
		equal(w.t, "leaders", leaderCounts(w.view())[3], 150)
	})
}

func TestRoundsRestoreLeadersAndSweep(t *testing.T) {
	f := newFixture(t)
	f.create("t", 1, 3)
	c := newController(1, f.policy, Timers{}.withDefaults(), nil)
	run := func(from, to time.Duration) {
		for now := from; now < to; now += controllerTick {
			f.must(c.plan(f.v, f.v.Node(1).Epoch, now)...)
		}
	}
	run(0, 6*time.Minute)
	_ = f.resign(1, Unable)
	f.must(f.propose(1, 2, 3))
	f.place(Placement{Name: "never", ID: idOf("never"), Count: 2})
	f.set(goneKey(idOf("never"), 0), "{}")
	run(6*time.Minute, 7*time.Minute)
	equal(t, "young orphans", len(orphans(f.v)), 3)
	run(7*time.Minute, 10*time.Minute)
	equal(t, "old orphans", len(orphans(f.v)), 0)
	equal(t, "leader between rounds", f.p().Leader, 2)
	run(10*time.Minute, 10*time.Minute+3*time.Second)
	equal(t, "leader after a round", f.p().Leader, 1)
}

func TestOrderlyStop(t *testing.T) {
	for id := int32(1); id <= 2; id++ {
		inWorld(t, func(w *world) {
			w.create("t", 9)
			w.check(w.nodes[id].Drain(context.Background()))
			for p := range w.view().Partitions() {
				if p.Leader == NoNode || p.InISR(id) {
					w.t.Errorf("after the drain of %d: %s", id, describe(p))
				}
			}
			w.wantLive(1, 2, 3)
			w.check(w.nodes[id].Leave(context.Background()))
			w.sleep(2 * time.Second)
			w.kill(id)
			w.sleep(time.Second)
			w.wantLive(3-id, 3)
			equal(w.t, "fences", w.fences(), 0)

			<-w.start(id, "old").Ready()
			equal(w.t, "draining after the restart", w.view().Node(id).Draining, false)
		})
	}
}

func TestLastNodeStopsAtOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		w.nodes[3].cutOff.Store(true)
		w.kill(1)
		w.kill(2)
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		equal(w.t, "drain", w.nodes[3].Drain(ctx), ErrNoQuorum)
		equal(w.t, "leave", w.nodes[3].Leave(ctx), ErrNoQuorum)
	})
}

func TestSecondProcessEndsTheOlder(t *testing.T) {
	inWorld(t, func(w *world) {
		older := w.nodes[2]
		newer := w.start(2, "old")
		if err := <-older.fatal; !errors.Is(err, ErrSuperseded) || older.Current() {
			w.t.Errorf("the older process ends with %v", err)
		}
		w.sleep(10 * time.Second)
		w.wantLive(1, 2, 3)
		equal(w.t, "node epoch", w.view().Node(2).Epoch, newer.Epoch())
		equal(w.t, "the newer process is stopped", len(newer.fatal), 0)
	})
}

func TestUnknownLevelEndsTheNode(t *testing.T) {
	inWorld(t, func(w *world) {
		equal(w.t, "level", w.view().Level(), Level)
		w.write(meta.Op{Key: levelKey, Value: encode(levelRecord{Level: Level + 1})})
		if err := <-w.nodes[1].fatal; !errors.Is(err, ErrLevel) {
			w.t.Error(err)
		}
	})
}

// The node returns before anybody has noticed its absence, so only its own T2 takes it out of the ISR.
func TestLostCopiesGoBeforeUnfencing(t *testing.T) {
	for directory, want := range map[string]int{"old": 2, "new": 0} {
		inWorld(t, func(w *world) {
			w.write(meta.Op{Key: serverConfigKey, Value: []byte(`{"min.insync.replicas":"3"}`)})
			w.create("t", 3)
			w.nodes[1].end()
			done := make(chan error, 1)
			<-w.start(1, directory, func(p *process) { p.GiveUp(first, true, func(err error) { done <- err }) }).Ready()
			w.check(<-done)
			v, listed := w.view(), 0
			for p := range v.Partitions() {
				listed += one(p.InISR(1))
				if !p.InISR(1) && p.Rev > v.Node(1).liveRev {
					w.t.Errorf("live before it gave up: %s", describe(p))
				}
			}
			equal(w.t, "ISRs that list it", listed, want)
		})
	}
}

func TestLossOfTheLastCopyIsLogged(t *testing.T) {
	inWorld(t, func(w *world) {
		w.create("t", 1)
		for _, id := range []int32{1, 2, 3} {
			var lines strings.Builder
			w.nodes[id].end()
			p := w.start(id, "new", func(p *process) { p.cfg.Log = slog.New(slog.NewTextHandler(&lines, nil)) })
			<-p.Ready()
			w.sleep(time.Second)
			equal(w.t, "errors", strings.Count(lines.String(), "level=ERROR"), one(id == 3))
		}
	})
}

func TestUncleanElectionIsCounted(t *testing.T) {
	inWorld(t, func(w *world) {
		w.create("t", 1)
		w.nodes[1].ProposeISR(Proposal{TP: first, Rev: w.view().Partition(first).Rev, ISR: []int32{1, 2}})
		w.sleep(time.Second)
		w.nodes[1].GiveUp(first, true, nil)
		w.nodes[2].GiveUp(first, true, nil)
		w.sleep(time.Second)
		equal(w.t, "offline", w.view().Census().Offline, 1)
		w.write(meta.Op{Key: configPrefix + "t", Value: []byte(uncleanOn)})
		if p := w.view().Partition(first); p.Leader != 3 || !p.Recovering {
			w.t.Error(describe(p))
		}
		equal(w.t, "counted", w.total(func(s Stats) int64 { return s.UncleanElections }), 1)
	})
}

func TestDeletionAndClose(t *testing.T) {
	inWorld(t, func(w *world) {
		w.create("t", 1)
		_, err := w.nodes[3].Place(context.Background(), Placement{Name: OffsetsTopic, ID: idOf("o"), Count: 1})
		w.check(err)
		w.write(topicOp(OffsetsTopic, idOf("o"), 1, "active"), topicOp("t", first.Topic, 1, "deleting"))
		equal(w.t, "freed early", w.view().Topic("t") == nil, false)
		w.nodes[3].MarkGone(first.Topic, 0, 0)
		w.sleep(time.Second)
		equal(w.t, "freed", w.view().Topic("t") == nil, true)

		var errs []error
		w.nodes[3].cutOff.Store(true)
		for range 2 {
			w.nodes[3].GiveUp(TP{Topic: idOf("o")}, false, func(err error) { errs = append(errs, err) })
			w.nodes[3].Close()
		}
		equal(w.t, "before and after Close", errs, []error{ErrClosed, ErrClosed})
	})
}

// Every set of one-way cuts, up to the numbering of the nodes. A node is fenced if and only if it has no two-way link
// while the other two have theirs; then nothing changes until the network heals, and all return.
func TestEveryCutSettles(t *testing.T) {
	edges := [6][2]int32{{1, 2}, {2, 3}, {3, 1}, {2, 1}, {3, 2}, {1, 3}} // i and i+3 are one link
	rotate := func(set int) int { return set<<1&0o66 | set>>2&0o11 }
	for set := 1; set < 64; set++ {
		if rotate(set) < set || rotate(rotate(set)) < set {
			continue
		}
		t.Run(fmt.Sprintf("%06b", set), func(t *testing.T) {
			inWorld(t, func(w *world) {
				var whole [][2]int32
				for i, e := range edges {
					if set>>i&1 == 1 {
						w.net.Cut(e[0], e[1])
					} else if i < 3 && set>>(i+3)&1 == 0 {
						whole = append(whole, e)
					}
				}
				w.sleep(3500 * time.Millisecond)
				if len(whole) == 1 {
					w.wantLive(min(whole[0][0], whole[0][1]), max(whole[0][0], whole[0][1]))
				} else {
					w.wantLive(1, 2, 3)
				}
				settled := w.view().rev
				w.sleep(15 * time.Second)
				equal(w.t, "writes after it settled", w.view().rev-settled, 0)
				w.net.HealAll()
				w.sleep(5 * time.Second)
				w.wantLive(1, 2, 3)
				equal(w.t, "fences", w.fences(), int64(one(len(whole) == 1)))
			})
		})
	}
}

func TestNodeWithoutTheStoreIsFenced(t *testing.T) {
	inWorld(t, func(w *world) {
		p := w.nodes[1]
		p.cutOff.Store(true)
		w.sleep(5 * time.Second)
		w.wantLive(1, 2, 3)
		w.sleep(1500 * time.Millisecond)
		w.wantLive(2, 3)
		equal(w.t, "current", p.Current(), true)
		w.sleep(6 * time.Second)
		equal(w.t, "current", p.Current(), false)
		p.cutOff.Store(false)
		w.sleep(2 * time.Second)
		w.wantLive(1, 2, 3)
		equal(w.t, "current", p.Current(), true)
	})
}

// The store stands still for everybody, as when the disk of its leader does, and the nodes reach it again one by one.
func TestStalledStoreFencesNobody(t *testing.T) {
	inWorld(t, func(w *world) {
		for _, p := range w.nodes {
			p.cutOff.Store(true)
		}
		w.sleep(10 * time.Second)
		for id := int32(1); id <= 3; id++ {
			w.nodes[id].cutOff.Store(false)
			w.sleep(2 * time.Second)
		}
		w.sleep(10 * time.Second)
		equal(w.t, "fences", w.fences(), 0)
	})
}

func TestWronglyFencedNodeReturnsEverLater(t *testing.T) {
	inWorld(t, func(w *world) {
		w.create("t", 3)
		for _, pause := range []time.Duration{500 * time.Millisecond, time.Second, 2 * time.Second} {
			w.write(meta.Op{Key: nodeKey(livePrefix, 1)}, meta.Op{Key: nodeKey(livePrefix, 2)})
			w.sleep(pause - 100*time.Millisecond)
			w.wantLive(3)
			w.sleep(300 * time.Millisecond)
			w.wantLive(1, 2, 3)
			equal(w.t, "offline", w.view().Census().Offline, 0)
		}
		equal(w.t, "fenced", w.nodes[1].Stats().Fenced, 3)
	})
}

// A process that was stopped hears nobody when it wakes, which says nothing about the others.
func TestOwnPauseIsNoSilence(t *testing.T) {
	f := newFixture(t)
	d := newDetector(1, 3, Timers{Silence: 3 * time.Second}.withDefaults(), time.Second)
	// At each of these seconds node 2 responds, and node 3 is silent.
	suspects := func(second time.Duration) []int32 {
		now := second * time.Second
		d.observe(now, f.v)
		h := d.heartbeats(now, 1, f.v)[0]
		d.receive(now, 1, 2, &peer.Heartbeat{NodeEpoch: 1, Sent: now, Echo: h.Sent, EchoEpoch: 1})
		return h.Suspects
	}
	for _, second := range []time.Duration{1, 11, 12, 13} {
		equal(t, "suspects", suspects(second), nil)
	}
	equal(t, "suspects", suspects(14), []int32{3})
}

func TestShardThatIsAheadOfTheViewEndsADeletion(t *testing.T) {
	inWorld(t, func(w *world) {
		w.create(OffsetsTopic, 1)
		w.create("t", 1)
		w.nodes[3].cutOff.Store(true)
		w.write(topicOp("t", idOf("t"), 1, "deleting"))
		w.nodes[3].MarkGone(idOf("t"), 0, w.view().Rev())
		w.sleep(100 * time.Millisecond)
		equal(w.t, "in deletion", w.view().Topic("t").Deleting, true)
		w.nodes[3].cutOff.Store(false)
		w.sleep(time.Second)
		equal(w.t, "the name is free", w.view().Topic("t") == nil, true)
	})
}
