package broker

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
	"sekali/meta"
)

func (p tieredPart) wantRestarts(want float64) {
	p.t.Helper()
	if got := scrape(p.t, p.metrics)[`sekali_storage_faults_total{op="restart at tier end"}`]; got != want {
		p.t.Errorf("%v restarts at the tier end are reported, not %v", got, want)
	}
}

func (c *trio) tieredLeader(id int32) tieredPart {
	c.t.Helper()
	p := tieredAt(c.node(id))
	eventually(c.t, "the leader", func() bool { return p.core.Leads(p.store.Catalog().ByName["t"], 0) })
	return p
}

// shorterThanTier returns the disk of a node whose log ends at offset 3, and whose tier at 20. The log knows
// the first batch of producer 7.
func shorterThanTier(t *testing.T) *vfs.Mem {
	n := startNode(t, tiersTo(t, nil))
	n.topic("t", 1, tieredTopic("local.retention.bytes", "-2"))
	acknowledged(t, n.node.dial(), rawclient.Produce(9, "t", 0, rawclient.BatchAt(rawclient.Time, 0, 7, 0, 0, 1, 9)), 0)
	tieredAt(n.node).write(1, 3)
	n.stop()
	early := n.fs.Snapshot()
	p := tieredAt(startNodeOn(t, n.fs, tiersTo(t, nil)).node)
	p.alter()
	p.write(3, 20)
	p.awaitMoved(20)
	p.stop()
	names, err := early.ReadDir("/data/t-0")
	err = errors.Join(err, vfs.RemoveAll(n.fs, "/data/t-0"), n.fs.MkdirAll("/data/t-0", 0o755))
	for _, name := range append(names, "../"+store.StartFile, "../"+store.RecoveryFile, "../"+store.MarkFile) {
		name = path.Join("/data/t-0", name)
		b, failed := vfs.ReadFile(early, name)
		err = errors.Join(err, failed, vfs.WriteFileAtomic(n.fs, path.Dir(name), path.Base(name), b))
	}
	if err != nil {
		t.Fatal(err)
	}
	return n.fs
}

func TestTieredRestartSurvivesPowerCuts(t *testing.T) {
	t.Parallel()
	short := shorterThanTier(t)
	const ownChanges = 17 // those after them are of an ordinary start, and are only sampled
	for at, cut := int64(1), true; cut; at += 1 + at/ownChanges*6 {
		for _, kept := range []int{0, 100} {
			fs, after := short.Snapshot(), make(chan *vfs.Mem, 1)
			files := vfs.Inject(fs)
			var begun atomic.Bool
			var count atomic.Int64
			for _, op := range []string{"writeat", "truncate", "datasync", "rename", "remove", "syncdir"} {
				files.Add(vfs.Rule{Op: op, Do: func() {
					if begun.Load() && count.Add(1) == at {
						after <- fs.Crash(vfs.CrashPlan{KeepUnsynced: kept})
					}
				}})
			}
			c := Defaults()
			c.Listeners, c.Admin, c.Store.FS, c.Store.Dir = nil, "", files, "/data"
			c.Log = slog.New(slog.NewTextHandler(lossWatch{&begun}, nil))
			tiersTo(t, nil)(&c)
			s, err := Open(t.Context(), c)
			if !begun.Swap(false) {
				t.Fatalf("no loss was logged: %v", err)
			}
			if err == nil {
				_ = s.Shutdown(t.Context()) // it fails after a cut
			}
			if cut = len(after) > 0; cut {
				fs = <-after
			}
			p := tieredAt(startNodeOn(t, fs, tiersTo(t, nil)).node)
			retry := rawclient.Produce(9, "t", 0, rawclient.Batch(0, 7, 0, 1, 1, 9))
			got := call[*kmsg.ProduceResponse](t, p.c, retry).Topics[0].Partitions[0]
			if l := p.local(); l == nil || l.Offsets().Start != 20 || got.ErrorCode == 0 {
				t.Fatalf("a cut at change %d that keeps %d%%: open %t, a possible retry gets %+v", at, kept, l != nil, got)
			}
			p.write(20, 21)
			p.wantRecords(0, 21)
			p.stop()
		}
	}
}

// lossWatch is a log that notes a report of lost data.
type lossWatch struct{ seen *atomic.Bool }

func (w lossWatch) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("data loss")) {
		w.seen.Store(true)
	}
	return len(line), nil
}

func TestTieredUncleanLeaderWithOtherRecordsRestarts(t *testing.T) {
	inBubble(t, testTieredUncleanLeaderWithOtherRecordsRestarts)
}

func testTieredUncleanLeaderWithOtherRecordsRestarts(t *testing.T) {
	c := startTrio(t, tiersTo(t, newBucket()))
	unclean := []string{"min.insync.replicas", "1", "unclean.leader.election.enable", "true"}
	c.createWith("t", 1, tieredTopic(append(unclean, "remote.storage.enable", "false")...), 1, 2)
	p := c.tieredLeader(1)
	p.write(0, 2)
	c.stop(2)
	acknowledged(t, p.c, idempotent(7, 0, 30), 2)
	c.stop(1)
	c.start(2)
	p = c.tieredLeader(2)
	p.alter(unclean...)
	p.write(2, 20)
	p.awaitMoved(20)
	c.stop(2)
	c.start(1)
	p = c.tieredLeader(1)
	p.write(20, 25)
	p.wantRecords(0, 25)
	p.wantRestarts(1)
	c.start(2)
	c.awaitISR("t", 2)
}

func TestARestartKeepsTheRecordsBelowTheTierEnd(t *testing.T) {
	t.Parallel()
	p := tieredAt(startNodeOn(t, shorterThanTier(t), tiersTo(t, nil)).node)
	if f := awaitFinding(p.node, "tier_unverified"); !strings.Contains(f.Text, "offsets 0 to 2 ") || !f.Resolved {
		t.Fatalf("%+v", f)
	}
}

// Node 1 is stale and restarts at the tier end. Node 2 then has the only copy on a disk of the later tiered records.
func TestReplicasKeepWhatARestartLeavesToTheBucket(t *testing.T) {
	inBubble(t, testReplicasKeepWhatARestartLeavesToTheBucket)
}

func testReplicasKeepWhatARestartLeavesToTheBucket(t *testing.T) {
	for _, untiered := range []int64{0, 1} { // which decides whether node 2 can follow as it is
		b := newBucket()
		c := startTrio(t, tiersTo(t, b))
		c.createWith("t", 1, tieredTopic("local.retention.bytes", "-2", "min.insync.replicas", "1", "segment.ms", "1",
			"unclean.leader.election.enable", "true"), 2, 1)
		p := c.tieredLeader(2)
		p.write(0, 2)
		c.stop(1)
		p.write(2, 20)
		p.tickUntil("all uploads", func(l *plog.Log) bool { return plog.Tiered(l).Mark().End == 20 })
		b.down.Store(true)
		p.write(20, 20+untiered)
		c.stop(2)
		c.start(1)
		c.tieredLeader(1)
		c.start(2)
		c.awaitISR("t", 2)
		for id, last := range map[int32]int64{1: 1, 2: 19} {
			f := awaitFinding(c.node(id), "tier_unverified")
			if !strings.Contains(f.Text, fmt.Sprintf("offsets 0 to %d ", last)) {
				t.Fatalf("node %d: %+v", id, f)
			}
		}
	}
}

// No checksum covers a batch's leader epoch, so an upload can put a wrong one into the key.
// withWrongTierEpoch has five records, of which the last is not uploaded, and a damaged epoch in the tier's key.
// The bucket is down afterwards.
func withWrongTierEpoch(t *testing.T, b *testBucket, replicas ...int32) *trio {
	c := startTrio(t, func(c *Config) {
		tiersTo(t, b)(c)
		c.Cluster.Receipts, c.Cluster.ResumeAfter = c.Cluster.Receipts.Clone(), time.Second // each start is a reboot
		c.Cluster.Stall = time.Minute
	})
	c.createWith("t", 1, tieredTopic("local.retention.bytes", "-2"), replicas...)
	p := c.tieredLeader(1)
	p.write(0, 4)
	p.tickUntil("an upload", func(l *plog.Log) bool { return plog.Tiered(l).Mark().Holds() })
	b.down.Store(true)
	acknowledged(t, p.c, idempotent(7, 0, 1), 4)
	keys, id := store.TierMeta{MetadataStore: c.meta, Store: p.store}, p.store.Catalog().ByName["t"].ID
	key, _ := keys.Key(tierformat.ID{Topic: id})
	key.Epoch += 64
	wrong := []meta.Op{{Key: tierformat.ID{Topic: id}.Key(), Value: key.Encode()}}
	if _, err := keys.Txn(t.Context(), nil, wrong); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestTieredWrongEpochCostsNoRecordsWhenTwoResume(t *testing.T) {
	inBubble(t, testTieredWrongEpochCostsNoRecordsWhenTwoResume)
}

func testTieredWrongEpochCostsNoRecordsWhenTwoResume(t *testing.T) {
	c := withWrongTierEpoch(t, newBucket(), 1, 2, 3)
	for id := int32(1); id <= 3; id++ {
		log := c.node(id).store.Catalog().ByName["t"].Partitions[0]
		eventually(t, "the commit", func() bool { return log.Offsets().High == 5 })
		c.gate(id).shut()
	}
	for id := int32(1); id <= 3; id++ {
		c.kill(id)
		if err := vfs.IgnoreMissing(c.disks[id].Remove("/data/" + store.StopFile)); err != nil {
			t.Fatal(err)
		}
	}
	c.start(1)
	c.start(2)
	eventually(t, "the end of the wait", func() bool { return partitionIn(c.node(1).core.View(), "t", 0).Recovering })
	p := c.tieredLeader(1)
	eventually(t, "the last record", func() bool { return len(p.fetchAt(4).RecordBatches) > 0 })
	p.wantRestarts(0)
}

func TestTieredWrongEpochCostsNoRecordsAboveAStaleHighWatermark(t *testing.T) {
	inBubble(t, testTieredWrongEpochCostsNoRecordsAboveAStaleHighWatermark)
}

func testTieredWrongEpochCostsNoRecordsAboveAStaleHighWatermark(t *testing.T) {
	for _, replicas := range [][]int32{{1}, {1, 2, 3}} {
		c := withWrongTierEpoch(t, newBucket(), replicas...)
		for id := int32(1); id <= 3; id++ {
			c.gate(id).shut()
		}
		for id := int32(1); id <= 3; id++ {
			c.kill(id)
			for _, name := range []string{store.StopFile, store.CleanFile, store.MarkFile, store.RecoveryFile} {
				if err := vfs.IgnoreMissing(c.disks[id].Remove("/data/" + name)); err != nil {
					t.Fatal(err)
				}
			}
		}
		for id := int32(1); id <= 3; id++ {
			c.start(id)
		}
		var leader *node
		eventually(t, "a leader", func() bool {
			for _, id := range replicas {
				if n := c.node(id); n.core.Leads(n.store.Catalog().ByName["t"], 0) {
					leader = n
				}
			}
			return leader != nil
		})
		p := tieredAt(leader)
		if p.wantRestarts(0); p.local().Offsets().End != 5 {
			t.Errorf("replicas %v: the leader has %+v of 5 acknowledged records", replicas, p.local().Offsets())
		}
	}
}

func TestTieredWrongEpochCostsNoRecords(t *testing.T) {
	inBubble(t, testTieredWrongEpochCostsNoRecords)
}

func testTieredWrongEpochCostsNoRecords(t *testing.T) {
	c := withWrongTierEpoch(t, newBucket(), 1, 2)
	for _, id := range []int32{2, 1} {
		c.leadWith(id)
		p := c.tieredLeader(id)
		eventually(t, "the last record", func() bool { return len(p.fetchAt(4).RecordBatches) > 0 })
		acknowledged(t, p.c, idempotent(7, 0, 1), 4)
		p.wantRestarts(0)
	}
}

func TestTieredWrongEpochIsCorrectedAndUploadsGoOn(t *testing.T) {
	inBubble(t, testTieredWrongEpochIsCorrectedAndUploadsGoOn)
}

func testTieredWrongEpochIsCorrectedAndUploadsGoOn(t *testing.T) {
	b := newBucket()
	p := withWrongTierEpoch(t, b, 1, 2).tieredLeader(1)
	eventually(t, "the wrong epoch", func() bool { return plog.Tiered(p.local()).Diverged() })

	b.down.Store(false)
	eventually(t, "the right epoch", func() bool { return !plog.Tiered(p.local()).Diverged() })

	p.write(5, 20)
	p.tickUntil("further uploads", func(l *plog.Log) bool { return plog.Tiered(l).Mark().End > 5 })
	p.wantRestarts(0)
}

func TestTieredWrittenModeNeedsNoRestart(t *testing.T) {
	t.Parallel()
	written := func(c *Config) { c.Store.Written = true }
	for _, trim := range []bool{false, true} {
		n := startNode(t, tiersTo(t, nil), written)
		n.topic("t", 1, tieredTopic("local.retention.bytes", "-2"))
		p := tieredAt(n.node)
		acknowledged(t, p.c, idempotent(7, 0, 1), 0)
		p.write(1, 20)
		p.tickUntil("an upload", func(l *plog.Log) bool { return plog.Tiered(l).Mark().Holds() })
		if p.write(20, 30); trim {
			p.deleteBelow(30)
		}
		fs := n.fs.Crash(vfs.CrashPlan{})
		n.abandon()
		p = tieredAt(startNodeOn(t, fs, tiersTo(t, nil), written).node)
		p.wantRestarts(0)
		acknowledged(t, p.c, idempotent(7, 0, 1), 0)
	}
}
