package replica

import (
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/plog"
	"sekali/internal/testkit/storetest"
	"sekali/internal/vfs"
)

func frames(s Stats) int64  { return s.FramesSent }
func shrinks(s Stats) int64 { return s.ShrinksLink + s.ShrinksStall + s.ShrinksLag }

func within(t *testing.T, what string, took, limit time.Duration) {
	t.Helper()
	if took > limit {
		t.Fatalf("%s took %v, more than %v", what, took, limit)
	}
}

// slowDisk delays every flush of a node's segments.
func (w *world) slowDisk(id int32, d time.Duration) {
	w.nodes[id].noTicks.Store(true)
	w.nodes[id].fs.Add(vfs.Rule{Op: "datasync", Match: "*.log", Delay: d})
}

func TestCommitNeedsEveryFlushAndNoTimer(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		equal(t, "time of a commit", w.await(w.send(1, "a"), nil), 0)
		w.sleep(2 * tick)
		equal(t, "an idle follower's high watermark", w.log(3, w.tp).Offsets().High, 1)
		before := w.total(frames)
		w.sleep(time.Minute)
		equal(t, "frames while idle", w.total(frames), before)
		equal(t, "allocations", testing.AllocsPerRun(10, func() {
			if l := w.nodes[1].m.Leader(w.tp); !l.Writable() || !l.Settled() || w.nodes[2].m.Leader(w.tp) != nil {
				t.Error("the leader does not serve, or a follower does")
			}
		}), 0)
		for id := int32(1); id <= 3; id++ {
			w.slowDisk(id, 100*ms)
			equal(t, "time of a commit", w.await(w.send(1, "b"), nil), 100*ms)
			w.nodes[id].fs.Clear()
		}
		equal(t, "shrinks", w.total(shrinks), 0)
	})
}

func TestManyPartitionsShareFramesAndFailOverTogether(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		tps := w.create("many", 200, nil)
		round := func(id int32) {
			var receipts []*receipt
			held := make(chan struct{})
			w.nodes[id].m.call(func() { <-held }) // as under load
			for _, tp := range tps {
				receipts = append(receipts, w.append(id, tp, records(-1, 0, 0, "a")))
			}
			close(held)
			for _, r := range receipts {
				w.await(r, nil)
			}
		}
		before := w.nodes[1].m.Stats().FramesSent
		round(1)
		if n := w.nodes[1].m.Stats().FramesSent - before; n > 4 {
			t.Fatalf("%d frames for one batch in each partition", n)
		}
		w.kill(1)
		within(t, "the failover", w.until("node 2 leads all", time.Second, func() bool {
			return w.nodes[2].m.Stats().Leaders == 201
		}), 300*ms)
		round(2)
	})
}

func TestNoAcknowledgementWhileBothFollowersAreFrozen(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.nodes[2].inbound.set(true)
		w.nodes[3].inbound.set(true)
		first, retry := w.append(1, w.tp, records(7, 0, 0, "a")), w.append(1, w.tp, records(7, 0, 0, "a"))
		w.sleep(30 * time.Second)
		equal(t, "pending", first.pending() && retry.pending(), true)
		equal(t, "size of the ISR", len(w.key().ISR), 2)
		equal(t, "shrinks", w.total(shrinks), 1)
		equal(t, "writable", w.nodes[1].m.Leader(w.tp).Writable(), false)
		lags := w.nodes[1].m.Lags()
		if len(lags) != 2 || lags[0].Offsets != 1 || lags[0].Behind < 29*time.Second || lags[0].InSync == lags[1].InSync {
			t.Fatalf("lags: %+v", lags)
		}
		w.heal()
		w.await(first, nil)
		w.await(retry, nil)
		equal(t, "offset of the retry", retry.offset, first.offset)
	})
}

func TestRestartedLeaderDoesNotResumeItsEpoch(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.produce(1, "a")
		w.kill(3)
		w.awaitISR(1, 2)
		epoch := w.key().LeaderEpoch
		w.slowDisk(1, time.Second)
		lost := w.send(1, "copied but not flushed by the leader")
		w.sleep(10 * ms)
		equal(t, "the follower's durable end", w.log(2, w.tp).Durable(), 2)
		w.kill(2)
		w.kill(1, vfs.CrashPlan{})
		w.receipts[1] = nil
		w.start(1)
		w.start(3)
		w.until("node 2 is awaited", 10*time.Second, func() bool { return w.view().Awaited(w.key()) != nil })
		w.sleep(time.Second)
		ok(t, w.nodes[1].Elect(t.Context(), []TP{w.tp}, true)[0])
		w.awaitLeader(1)
		if lost.err == nil || w.key().LeaderEpoch <= epoch {
			t.Fatalf("%v; the key is %+v", lost.err, w.key())
		}
		w.produce(1, "other bytes at that offset")
		w.start(2)
		w.awaitISR(1, 2, 3)
		equal(t, "truncations", w.nodes[2].m.Stats().Truncations, 1)
		kept, err := vfs.ReadFile(w.disks[2], dataDir+"/pay-0/00000000000000000001.cut")
		ok(t, err)
		equal(t, "bytes kept", len(kept), len(records(-1, 0, 0, "copied but not flushed by the leader")))
	})
}

func TestPausedLeaderLosesItsWaitersAndItsTail(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.produce(1, "a")
		w.await(w.confirm(1), nil)
		old := w.nodes[1].m.Leader(w.tp)
		w.isolate(1)
		waiting, confirm, deletion := w.send(1, "lost"), w.confirm(1), w.deleteBefore(1, 1)
		within(t, "the failover", w.awaitLeader(2), 4*time.Second)
		w.produce(2, "b", "c")
		w.await(w.deleteBefore(2, 1), nil)
		w.sleep(6 * time.Second)
		equal(t, "pending", waiting.pending() && confirm.pending() && deletion.pending(), true)
		w.heal()
		for _, r := range []*receipt{waiting, confirm, deletion} {
			w.await(r, plog.ErrDeposed)
		}
		w.await(call(func(done func(error)) { w.nodes[1].m.Confirm(w.tp, old.Epoch, done) }), plog.ErrDeposed)
		w.awaitISR(1, 2, 3)
		equal(t, "truncations", w.nodes[1].m.Stats().Truncations, 1)
		var want []Event
		for _, kind := range []EventKind{Gained, Settled, Lost} {
			want = append(want, Event{Kind: kind, TP: w.tp, Topic: "pay", Epoch: old.Epoch, Log: old.Log})
		}
		equal(t, "events", w.nodes[1].events, want)
	})
}

func TestFailedFlushEndsTheEpoch(t *testing.T) {
	for name, alone := range map[string]bool{"another leads": false, "no other can": true} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.produce(1, "a")
				next := int32(2)
				if alone {
					w.kill(3)
					w.awaitISR(1, 2)
					w.kill(2)
					w.start(3, func(n *node) { n.inbound.set(true) })
					w.until("node 2 is fenced", 10*time.Second, func() bool { return !w.view().Live(2) })
					next = 1
				}
				epoch := w.key().LeaderEpoch
				w.nodes[1].fs.Add(vfs.Rule{Op: "datasync", Match: "*.log", Nth: 1, Err: syscall.EIO})
				w.await(w.send(1, "b"), plog.ErrOffline)
				w.until("a new epoch", 2*time.Minute, func() bool {
					l := w.nodes[1].m.Leader(w.tp)
					if l != nil && l.Epoch == epoch {
						t.Fatal("the epoch is led again")
					}
					return w.key().LeaderEpoch > epoch
				})
				w.heal()
				w.awaitLeader(next)
				w.produce(next, "c")
			})
		})
	}
}

func TestStalledFollowerHoldsCommitsBriefly(t *testing.T) {
	for name, stall := range map[string]func(*world){
		"stopped":    func(w *world) { w.nodes[3].inbound.set(true) },
		"slow flush": func(w *world) { w.slowDisk(3, time.Second) },
		"cut off":    func(w *world) { w.isolate(3) },
		"killed":     func(w *world) { w.kill(3) },
		"disk full":  func(w *world) { w.fill(3) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.produce(1, "a")
				stall(w)
				within(t, "a lone write", w.await(w.send(1, "b"), nil), 300*ms)
				equal(t, "ISR", w.key().ISR, []int32{1, 2})
				for range 50 {
					w.sleep(100 * ms)
					within(t, "a later write", w.await(w.send(1, "c"), nil), 0)
				}
			})
		})
	}
}

// fill lets every write to a node's segments find the disk full.
func (w *world) fill(id int32) {
	for _, op := range []string{"writeat", "writevat"} {
		w.nodes[id].fs.Add(vfs.Rule{Op: op, Match: "*.log", Err: syscall.ENOSPC})
	}
}

func TestStalledFollowerHoldsConfirmAndDeleteRecords(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.produce(1, "a", "b")
		w.await(w.deleteBefore(1, 1), nil)
		equal(t, "a follower's start", w.log(3, w.tp).Offsets().Start, 1)
		w.nodes[3].inbound.set(true)
		deletion := w.deleteBefore(1, 2)
		w.sleep(time.Second)
		equal(t, "pending", deletion.pending(), true)
		if took := w.await(w.confirm(1), nil); took < 200*ms || took > 300*ms {
			t.Fatalf("the confirm round took %v", took)
		}
		w.await(deletion, nil)
		equal(t, "ISR", w.key().ISR, []int32{1, 2})
	})
}

// A follower that is always a little later than the others never meets the high watermark by itself.
func TestFollowerIsAdmittedUnderLoad(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.kill(3)
		w.net.Delay(1, 3, 15*ms)
		w.start(3)
		for i := 0; len(w.key().ISR) < 3 || i < 10; i++ {
			if w.send(1, "a"); i > 300 {
				t.Fatal("the follower is not admitted")
			}
			w.sleep(5 * ms)
		}
	})
}

func TestLeaderIsDemotedForItsDisk(t *testing.T) {
	t.Run("slow", func(t *testing.T) {
		inWorld(t, func(t *testing.T, w *world) {
			w.slowDisk(1, 5*time.Second)
			if took := w.await(w.send(1, "a"), plog.ErrDeposed); took < 2*time.Second || took > 2200*ms {
				t.Fatalf("it was deposed after %v", took)
			}
			w.awaitLeader(2)
			w.produce(2, "b")
		})
	})
	t.Run("writes hang", func(t *testing.T) {
		inWorld(t, func(t *testing.T, w *world) {
			other := w.create("other", 1, nil)[0]
			w.moveTo(2)
			w.awaitISR(1, 2, 3)
			w.nodes[1].noTicks.Store(true)
			w.nodes[1].fs.Add(vfs.Rule{Op: "writeat", Match: "*.log", Nth: 1, Delay: 10 * time.Second})
			w.produce(2, "holds up node 1")
			w.tp = other
			within(t, "the demotion", w.awaitLeader(2), 3*time.Second)
			w.produce(2, "a")
			w.sleep(10 * time.Second)
		})
	})
	t.Run("all are slow", func(t *testing.T) {
		inWorld(t, func(t *testing.T, w *world) {
			for id := int32(1); id <= 3; id++ {
				w.slowDisk(id, 3*time.Second)
			}
			w.produce(1, "a")
			equal(t, "ISR", w.key().ISR, []int32{1, 2, 3})
		})
	})
	t.Run("all are full", func(t *testing.T) {
		inWorld(t, func(t *testing.T, w *world) {
			for id := int32(1); id <= 3; id++ {
				w.fill(id)
			}
			before := w.key().LeaderEpoch
			for range 100 {
				w.await(w.send(w.key().Leader, "a"), plog.ErrFull)
				w.sleep(200 * ms)
			}
			equal(t, "elections", w.key().LeaderEpoch-before, 2)
		})
	})
}

func TestTwoQuickChangesOfLeader(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.produce(1, "a")
		w.isolate(1)
		for range 5 {
			w.send(1, "only on 1")
		}
		w.sleep(ms)
		equal(t, "the first tail's end", w.log(1, w.tp).Durable(), 6)
		w.kill(1)
		w.net.HealAll()
		w.awaitLeader(2)
		w.net.Cut(2, 3)
		for range 3 {
			w.send(2, "only on 2")
		}
		w.sleep(ms)
		equal(t, "the second tail's end", w.log(2, w.tp).Durable(), 4)
		w.kill(2)
		w.net.Reset(2, 3)
		w.net.HealAll()
		w.start(1)
		w.awaitLeader(3)
		w.produce(3, strings.Split("0123456789", "")...)
		w.start(2)
		w.converge()
		equal(t, "batches", len(w.batches(2, w.tp)), 11)
		for id := int32(1); id <= 3; id++ {
			w.moveTo(id)
			w.produce(id, "z")
			w.converge()
		}
	})
}

func TestSameLeaderInAnotherEpoch(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.produce(1, "a")
		w.net.Cut(1, 3)
		dropped := w.send(1, "on 1 and 2")
		w.sleep(10 * ms)
		w.proposals.set(true)
		w.isolate(2)
		w.net.Reset(1, 3)
		w.net.Heal(1, 3)
		w.nodes[3].inbound.set(true)
		w.sleep(4 * time.Second)
		w.moveTo(3)
		w.nodes[1].inbound.set(true)
		w.await(dropped, plog.ErrDeposed)
		w.nodes[3].inbound.set(false)
		w.nodes[1].inbound.set(false)
		w.produce(3, "other", "records")
		w.moveTo(1)
		equal(t, "the end of the paused node", w.log(2, w.tp).Offsets().End, 2)
		equal(t, "it is in the ISR", w.key().InISR(2), false)
		w.heal()
		w.until("it is in the ISR again", 2*time.Minute, func() bool { return w.key().InISR(2) })
		equal(t, "truncations by then", w.nodes[2].m.Stats().Truncations, 1)
		equal(t, "its end by then", w.log(2, w.tp).Durable(), 3)
		w.converge()
		equal(t, "truncations", w.nodes[2].m.Stats().Truncations, 1)
	})
}

func TestNewLeaderSettlesAtItsEpochStart(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.produce(1, "a", "b", "c")
		w.nodes[3].inbound.set(true)
		w.kill(1) // before it has told the last high watermark
		w.awaitLeader(2)
		w.sleep(2 * time.Second)
		l := w.nodes[2].m.Leader(w.tp)
		if at := l.Log.Offsets(); l.Settled() || !l.Writable() || at.High >= 3 || len(w.nodes[2].events) != 1 {
			t.Fatalf("%+v, events %+v", at, w.nodes[2].events)
		}
		w.nodes[3].inbound.set(false)
		w.sleep(10 * ms)
		if at := l.Log.Offsets(); !l.Settled() || at.High != 3 || w.nodes[2].events[1].Kind != Settled {
			t.Fatalf("%+v, events %+v", at, w.nodes[2].events)
		}
	})
}

// The three views may stand at different revisions for as long as the metadata store has no majority.
func TestCopyingNeedsNoMetadata(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.nodes[2].cutOff.Store(true)
		other := w.create("other", 1, nil)[0]
		w.nodes[1].cutOff.Store(true)
		w.nodes[3].cutOff.Store(true)
		w.net.Reset(1, 2)
		w.sleep(time.Minute)
		equal(t, "time of a commit", w.await(w.send(1, "a"), nil), 0)
		w.await(w.confirm(1), nil)
		r := w.append(1, other, records(-1, 0, 0, "a"))
		w.sleep(time.Second)
		equal(t, "pending while its shrink is", r.pending(), true)
	})
}

func TestRequestFromANewerViewWaits(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		var rejected atomic.Int64
		w.net.Filter(func(_, _ int32, m peer.Message) time.Duration {
			if r, is := m.(*peer.Replication); is {
				rejected.Add(int64(len(r.Refused)))
			}
			return 0
		})
		w.nodes[2].cutOff.Store(true)
		w.nodes[1].Resign(w.tp, w.key().LeaderEpoch, cluster.Unable, nil)
		w.sleep(time.Second)
		w.nodes[2].cutOff.Store(false)
		w.awaitLeader(2)
		equal(t, "time of a commit", w.await(w.send(2, "a"), nil), 0)
		equal(t, "rejections", rejected.Load(), 0)
	})
}

func TestPowerLossEverywhere(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		for round := range uint64(3) {
			id := w.key().Leader
			for i := range 20 {
				w.produce(id, fmt.Sprint(round, i))
			}
			w.send(id, "in flight")
			w.net.Isolate(id)
			for id := int32(1); id <= 3; id++ {
				w.kill(id, vfs.CrashPlan{Seed: round, KeepUnsynced: int(round) * 40, Garble: true})
			}
			w.converge()
		}
	})
}

func TestSlowTruncationStallsNoOtherPartition(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other := w.create("other", 1, nil)[0]
		w.net.Cut(1, 2)
		w.send(1, "on 1 and 3")
		w.sleep(10 * ms)
		w.nodes[3].noTicks.Store(true)
		w.nodes[3].fs.Add(vfs.Rule{Op: "truncate", Match: dataDir + "/pay-0/*.log", Nth: 1, Delay: 3 * time.Second})
		w.kill(1)
		w.net.Reset(1, 2)
		w.net.HealAll()
		w.awaitLeader(2)
		w.sleep(100 * ms)
		equal(t, "time of a commit", w.await(w.append(2, other, records(-1, 0, 0, "a")), nil), 0)
		if took := w.await(w.send(2, "b"), nil); took < 2*time.Second {
			t.Fatalf("the truncation took only %v", took)
		}
	})
}

func TestDeletedTopicEndsItsRoles(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		tp := w.create("other", 1, nil)[0]
		w.nodes[3].inbound.set(true)
		r := w.append(1, tp, records(-1, 0, 0, "a"))
		ok(t, storetest.BeginDelete(w.nodes[2].store, tp.Topic))
		w.sleep(50 * ms)
		if r.pending() || r.err == nil || w.nodes[1].m.Leader(tp) != nil {
			t.Fatalf("the deleted partition is still led: %v", r.err)
		}
		equal(t, "roles", w.total(func(s Stats) int64 { return s.Leaders + s.Followers }), 3)
	})
}

func TestDeadLeaderLagsByWhatWasWrittenSince(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.produce(1, "a")
		w.kill(1)
		w.awaitISR(2, 3)
		w.until("node 2 leads", time.Second, func() bool { return w.nodes[2].m.Leader(w.tp) != nil })
		equal(t, "lag after the failover", w.nodes[2].m.Lags()[0].Offsets, 0)
		w.produce(2, "b")
		equal(t, "lag after a write", w.nodes[2].m.Lags()[0].Offsets, 1)
	})
}

func TestTailWaitsForRoomForItsCopy(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.produce(1, "a")
		w.isolate(1)
		w.send(1, "tail")
		w.awaitLeader(2)
		w.kill(1)
		w.heal()
		w.produce(2, "b")
		var full *vfs.Active
		n := w.start(1, func(n *node) {
			withoutRoomToKeep(n)
			full = n.fs.Add(vfs.Rule{Op: "writeat", Match: "*.cut.tmp", Err: syscall.ENOSPC})
		})
		w.sleep(5 * time.Second)
		equal(t, "truncations on a full disk", n.m.Stats().Truncations, 0)
		equal(t, "findings", len(n.m.Halts()), 1)
		full.Remove()
		w.awaitISR(1, 2, 3)
		equal(t, "findings", len(n.m.Halts()), 0)
		kept, err := vfs.ReadFile(w.disks[1], dataDir+"/pay-0/00000000000000000001.cut")
		ok(t, err)
		equal(t, "bytes kept", len(kept), len(records(-1, 0, 0, "tail")))
	})
}

func TestTailOnAFullDiskIsKeptInTheReserve(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.produce(1, "a")
		w.isolate(1)
		w.send(1, "tail")
		w.awaitLeader(2)
		w.kill(1)
		w.produce(2, "b")
		w.start(1)
		w.disks[1].SetCapacity(w.disks[1].Used())
		w.heal()
		w.sleep(10 * time.Second)
		kept, err := vfs.ReadFile(w.disks[1], dataDir+"/pay-0/00000000000000000001.cut")
		ok(t, err)
		equal(t, "bytes kept", len(kept), len(records(-1, 0, 0, "tail")))
		equal(t, "truncations", w.nodes[1].m.Stats().Truncations, 1)
		w.disks[1].SetCapacity(1 << 40)
		w.awaitISR(1, 2, 3)
	})
}
