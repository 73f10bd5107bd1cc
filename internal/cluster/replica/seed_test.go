package replica

import (
	"context"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/storetest"
	"sekali/internal/vfs"
)

func seeds(s Stats) int64 { return s.Seeds }

// segments makes the world's partition one with small segments.
func (w *world) segments(bytes int, settings ...string) {
	set := map[string]string{"internal.segment.bytes": fmt.Sprint(bytes)}
	for pair := range slices.Chunk(settings, 2) {
		set[pair[0]] = pair[1]
	}
	w.tp = w.create("small", 1, set)[0]
}

// damage changes a byte in the first batch of a node's copy, and has it found.
func (w *world) damage(id int32) {
	w.kill(id)
	f, err := w.disks[id].OpenFile(path.Join(dataDir, "small-0/00000000000000000000.log"), os.O_RDWR, 0)
	ok(w.t, err)
	_, err = f.WriteAt([]byte{0xff}, batch.HeaderLen+6)
	ok(w.t, err)
	ok(w.t, f.Datasync())
	ok(w.t, f.Close())
	w.start(id)
	w.sleep(time.Second)
}

func (w *world) stumble(id int32) {
	var f plog.Fetch
	defer f.Release()
	if l := w.log(id, w.tp); l.Read(plog.ReadIn{BytesMax: 1, AtLeast1: true}, &f) == nil || !l.Damaged() {
		w.t.Fatal("the damage is not found")
	}
}

// closedSegments writes enough that the first segment is not scanned at a start.
func (w *world) closedSegments() {
	w.segments(1024)
	w.produce(1, slices.Repeat([]string{strings.Repeat("x", 200)}, 8)...)
	w.sleep(2 * time.Minute)
}

func TestAdmissionOfAGivenUpCopyFails(t *testing.T) {
	for name, lose := range map[string]func(*world){
		"disk":      func(w *world) { w.disks[3] = vfs.NewMem() },
		"directory": func(w *world) { ok(w.t, vfs.RemoveAll(w.disks[3], dataDir+"/pay-0")) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.kill(3)
				w.awaitISR(1, 2)
				w.produce(1, "a")
				w.proposals.set(true)
				w.start(3)
				w.until("an admission is proposed", 5*time.Second, func() bool { return w.nodes[1].m.Stats().Expands == 1 })
				epoch := w.key().LeaderEpoch
				w.kill(3)
				r := w.send(1, "waits for the proposed member")
				w.sleep(time.Second)
				equal(t, "pending", r.pending(), true)
				lose(w)
				w.start(3, func(n *node) { n.inbound.set(true) })
				w.until("it is live", 5*time.Second, func() bool { return w.view().Live(3) })
				w.proposals.set(false)
				w.sleep(time.Second)
				if key := w.key(); key.InISR(3) || key.LeaderEpoch <= epoch {
					t.Fatalf("the key is %+v", key)
				}
			})
		})
	}
}

func TestEmptiedNodeCatchesUpWithoutWrites(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		tps := w.create("many", 40, nil)
		for _, tp := range tps[:5] {
			for range 3 {
				w.await(w.append(1, tp, records(-1, 0, 0, strings.Repeat("x", 200<<10))), nil)
			}
		}
		w.kill(3)
		w.disks[3] = vfs.NewMem()
		w.start(3)
		w.sleep(ms)
		w.until("it is in all ISRs", 5*time.Second, func() bool { return w.view().Census().UnderReplicated == 0 })
		equal(t, "its end", w.log(3, tps[4]).Durable(), 3)
		equal(t, "seeds", w.total(seeds), 0)
	})
}

func TestLogStartInsideABatchIsSeeded(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.kill(3)
		w.await(w.send(1, slices.Repeat([]string{"a"}, 100)...), nil)
		w.await(w.deleteBefore(1, 50), nil)
		w.start(3)
		w.converge()
		equal(t, "seeds", w.total(seeds), 1)
		for _, id := range []int32{2, 3, 1} {
			w.moveTo(id)
			equal(t, "offsets", w.log(id, w.tp).Offsets(), plog.Offsets{Start: 50, Stable: 100, High: 100, End: 100})
			w.converge()
		}
	})
}

// committedValues is what a read_committed consumer ends with.
func (w *world) committedValues(id int32) (values []string) {
	var f plog.Fetch
	l := w.log(id, w.tp)
	equal(w.t, "stable offset", l.Offsets().Stable, l.Offsets().End)
	for _, v := range w.batches(id, w.tp) {
		ok(w.t, l.Read(plog.ReadIn{From: v.BaseOffset(), BytesMax: 1, AtLeast1: true, Committed: true}, &f))
		pid, _ := v.Producer()
		aborted := false
		for _, a := range f.Aborted {
			aborted = aborted || a.PID == pid && a.First <= v.BaseOffset() && v.BaseOffset() <= a.Last
		}
		if f.Release(); aborted || v.Attrs().Control() {
			continue
		}
		ok(w.t, v.Records(func(r batch.Record) error {
			if values = slices.DeleteFunc(values, func(s string) bool { return s == string(r.Key) }); r.Value != nil {
				values = append(values, string(r.Key))
			}
			return nil
		}))
	}
	slices.Sort(values)
	return values
}

func TestReplicaAwayDuringCompaction(t *testing.T) {
	for _, c := range []struct {
		hold   time.Duration
		commit bool
		seeds  int64
		want   []string
	}{
		{time.Second, false, 1, []string{"filler", "y"}},
		{time.Second, true, 1, []string{"filler", "x"}},
		{time.Hour, false, 0, []string{"filler", "y"}},
	} {
		t.Run(fmt.Sprint(c.hold, c.commit), func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.segments(1024, "cleanup.policy", "compact", "delete.retention.ms", "1000", "min.cleanable.dirty.ratio", "0")
				marker := func(commit bool) {
					l := w.nodes[1].m.Leader(w.tp)
					_, err := l.Log.AppendMarker(l.Epoch, batch.Marker{PID: 7, Commit: commit, Time: time.Now().UnixMilli()}, false)
					ok(t, err)
				}
				w.produce(1, "k")
				w.await(w.append(1, w.tp, records(7, 0, batch.AttrTransactional, "x")), nil)
				w.kill(3)
				tombstone := batch.Builder{BaseTime: time.Now().UnixMilli()}
				tombstone.Add(batch.Record{Key: []byte("k")})
				w.await(w.append(1, w.tp, tombstone.Done(0, -1, -1, -1)), nil)
				marker(c.commit)
				w.await(w.append(1, w.tp, records(7, 1, batch.AttrTransactional, "y")), nil)
				marker(!c.commit)
				for range 5 {
					w.produce(1, slices.Repeat([]string{"filler"}, 20)...)
					w.sleep(5 * time.Second)
					w.nodes[1].store.CleanDirtiest()
				}
				w.start(3)
				w.converge()
				equal(t, "seeds", w.total(seeds), c.seeds)
				equal(t, "on the leader", w.committedValues(1), c.want)
				for id := int32(2); id <= 3; id++ {
					w.moveTo(id)
					w.refill()
					equal(t, fmt.Sprint("on node ", id), w.committedValues(id), c.want)
				}
			}, func(cfg *Config) { cfg.Timers.Hold = c.hold })
		})
	}
}

// outrunNode3 stops node 3, writes 6 MB in segments of 1 MiB, and deletes the first record.
func (w *world) outrunNode3() {
	w.segments(1 << 20)
	w.kill(3)
	w.produce(1, slices.Repeat([]string{strings.Repeat("x", 250<<10)}, 12)...)
	w.await(w.deleteBefore(1, 1), nil)
}

func (w *world) awaitImageBytes(n int64) {
	w.t.Helper()
	w.until("the image arrives", time.Minute, func() bool { return w.nodes[3].m.Stats().SeedBytesReceived >= n })
}

func slowImages(c *Config) { c.SeedRate = 1 << 20 }

func TestSeedingIsThrottledAndResumes(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.outrunNode3()
		began := time.Now()
		w.start(3)
		w.awaitImageBytes(3<<20 + 200<<10)
		if took := time.Since(began); took < 2500*ms {
			t.Fatalf("3 MiB took %v", took)
		}
		equal(t, "time of a commit", w.await(w.send(1, "a"), nil), 0)
		w.await(w.deleteBefore(1, 3), nil) // the first segment is in no later image
		w.net.Reset(1, 3)
		w.awaitISR(1, 2, 3)
		if s := w.nodes[3].m.Stats(); s.Seeds != 1 || s.Seeding != 0 || s.SeedBytesReceived > 7<<20 {
			t.Fatalf("%+v", s)
		}
	}, slowImages)
}

func TestSeedingSurvives(t *testing.T) {
	for name, fault := range map[string]func(*world){
		"a new leader":       func(w *world) { w.moveTo(2) },
		"the leader's death": func(w *world) { w.kill(1); w.awaitLeader(2) },
		"its own power loss": func(w *world) { w.kill(3, vfs.CrashPlan{KeepUnsynced: 50}) },
		"a long cut":         func(w *world) { w.isolate(3); w.sleep(time.Minute) },
		"a full disk":        func(w *world) { w.fill(3); w.sleep(10 * time.Second) },
		"the topic's deletion": func(w *world) {
			ok(w.t, storetest.BeginDelete(w.nodes[1].store, w.tp.Topic))
			w.sleep(time.Second)
		},
		"the log start's moves": func(w *world) { w.produce(1, "a", "b"); w.await(w.deleteBefore(1, 13), nil) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.outrunNode3()
				w.start(3)
				w.awaitImageBytes(2 << 20)
				fault(w)
				w.converge()
				equal(t, "replicas being seeded", w.total(func(s Stats) int64 { return s.Seeding }), 0)
			}, slowImages)
		})
	}
}

func TestManyPartitionsAreSeededInTurn(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		tps := w.create("many", 3*fetchesMax, nil)
		w.kill(3)
		for _, w.tp = range tps {
			w.produce(1, "a", "b")
			w.await(w.deleteBefore(1, 1), nil)
		}
		w.start(3)
		w.converge()
		equal(t, "seeds", w.total(seeds), 3*fetchesMax)
	})
}

func TestDamagedCopyIsSeeded(t *testing.T) {
	for name, leads := range map[string]bool{"follower": false, "leader": true} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.closedSegments()
				w.damage(3)
				w.awaitISR(1, 2, 3)
				if leads {
					w.moveTo(3)
					w.awaitISR(1, 2, 3)
				}
				w.stumble(3)
				w.until("it is seeded", 5*time.Second, func() bool { return w.total(seeds) == 1 })
				w.converge()
				if key := w.key(); key.Leader == 3 || len(key.Damaged) > 0 {
					t.Fatalf("the key is %+v", key)
				}
			})
		})
	}
}

func TestLastWholeCopyIsNeverGivenUp(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.closedSegments()
		w.kill(3)
		w.awaitISR(1, 2)
		w.damage(1)
		w.start(3, func(n *node) { n.inbound.set(true) })
		w.until("it is proven", time.Minute, func() bool { return w.nodes[1].Epoch() != 0 && w.view().Proven(w.key(), 1) })
		w.kill(2)
		w.awaitLeader(1)
		w.stumble(1)
		w.sleep(time.Minute)
		if key := w.key(); key.Leader != 1 || w.nodes[1].m.Leader(w.tp) == nil || w.total(seeds) != 0 {
			t.Fatalf("the key is %+v", key)
		}
		w.heal()
		w.start(2)
		w.until("it is seeded", time.Minute, func() bool { return w.total(seeds) == 1 })
	})
}

func TestCopyThatDoesNotOpenIsSeeded(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.closedSegments()
		w.kill(3)
		ok(t, w.disks[3].Remove(dataDir+"/small-0/00000000000000000000.log"))
		w.start(3)
		w.sleep(ms)
		w.converge()
		equal(t, "seeds", w.total(seeds), 1)
	})
}

func TestUncleanElectionReplacesLongerCopies(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.tp = w.create("loose", 1, map[string]string{"min.insync.replicas": "1"})[0]
		w.produce(1, "a")
		w.nodes[3].inbound.set(true)
		w.nodes[2].inbound.set(true)
		w.produce(1, "only on 1")
		w.awaitISR(1)
		w.sleep(time.Minute) // the mark is filed
		w.kill(1)
		w.kill(2)
		w.kill(3)
		w.start(2)
		w.start(3)
		w.until("nobody leads", 10*time.Second, func() bool {
			return w.view().Live(2) && w.key().Leader == cluster.NoNode
		})
		w.sleep(50 * ms)
		ok(t, w.nodes[2].Elect(context.Background(), []TP{w.tp}, true)[0])
		delete(w.acked, w.tp)
		w.awaitLeader(2)
		w.produce(2, "b", "c")
		w.converge()
		equal(t, "seeds", w.total(seeds), 1)
	})
}

func TestLastCopyThatDoesNotOpenIsKept(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		topics, err := w.nodes[1].store.CreateTopics(store.NewTopic{Name: "one", Partitions: 1, Assignment: [][]int32{{3}}})
		ok(t, err)
		w.tp = TP{Topic: topics[0].ID}
		w.awaitLeader(3)
		w.produce(3, "a")
		w.kill(3)
		dir := path.Join(dataDir, "one-0")
		ok(t, store.WritePartitionID(w.disks[3], dir, store.TopicID{1}))
		w.start(3)
		w.sleep(time.Minute)
		equal(t, "ISR", w.key().ISR, []int32{3})
		equal(t, "lost copies", len(w.nodes[3].store.Lost()), 1)
		ok(t, store.WritePartitionID(w.disks[3], dir, w.tp.Topic))
		w.sleep(troubleMax)
		w.awaitLeader(3)
	})
}

func TestFollowerOutrunInItsSessionIsSeeded(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		m := w.nodes[1].m
		m.call(func() { m.windows = [lanes]int64{live: 1, bulk: 1} })
		w.sleep(ms)
		w.net.Delay(1, 2, 10*ms)
		w.send(1, "a")
		w.sleep(ms)
		equal(t, "time of a commit that waits for the window", w.await(w.send(1, "b"), nil), 19*ms)
		w.nodes[3].inbound.set(true)
		w.produce(1, "sent", "sent in the other lane", "waits for the window", "c")
		w.await(w.deleteBefore(1, 6), nil)
		w.converge()
		equal(t, "seeds", w.total(seeds), 1)
	})
}

// A leader whose disk was put back to an earlier state must not make the others forget what they have committed.
func TestCommittedRecordsAreNeverCut(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.produce(1, "a", "b")
		w.sleep(2 * tick)
		f := w.nodes[3].m
		f.call(func() {
			p := f.partitions[w.tp]
			f.onDiverged(f.link(1), peer.Diverged{
				TP: w.tp, Epoch: p.follow.epoch, Session: p.follow.session, LastEpoch: p.follow.epoch, End: 1,
			})
		})
		w.sleep(time.Minute)
		equal(t, "rejected truncations", f.Stats().TruncationsRejected, 1)
		equal(t, "its end", w.log(3, w.tp).Offsets().End, 2)
		w.moveTo(2)
	})
}

func TestMarkedLastCopyIsVerifiedAtOnce(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.closedSegments()
		w.damage(1)
		for id := int32(2); id <= 3; id++ {
			w.nodes[id].inbound.set(true)
			w.nodes[id].GiveUp(w.tp, true, nil)
		}
		w.awaitISR(1)
		w.kill(1)
		ledger, err := store.ReadReplicas(w.disks[1], dataDir)
		ok(t, err)
		ledger.Copies[store.Replica{ID: w.tp.Topic}] = true
		ok(t, store.WriteReplicas(w.disks[1], dataDir, ledger))
		n := w.start(1)
		w.until("the damage is found", 10*time.Second, func() bool { return n.m.cfg.Heal.Stats().Found > 0 })
	}, healing)
}
