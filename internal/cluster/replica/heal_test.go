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
	"sekali/internal/cluster/heal"
	"sekali/internal/cluster/peer"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
	"sekali/segment"
)

// Positions in a batch.
const (
	inBase, inLength, inEpoch, inMagic, inCRC, inDelta = 7, 11, 15, 16, 18, 26
	inRecords                                          = batch.HeaderLen + 9
)

const smallDir = dataDir + "/small-0/"

// healing gives every node a heal.Service.
func healing(c *Config) {
	c.Heal = heal.New(heal.Config{
		ID: c.ID, Store: c.Store, Agent: c.Agent.(*node).Agent, Net: c.Net, Clock: c.Clock, Log: c.Log, View: c.View,
		Receipts: c.Receipts,
	})
}

// withHealer starts the node's heal.Service, if it has one, and gives it its share of what the network reports.
func (n *node) withHealer(rest peer.Handler) peer.Handler {
	h := n.m.cfg.Heal
	if h == nil {
		return rest
	}
	h.Start(n.m.Changed)
	return peer.Handler{
		Up:    func(id int32) { h.Up(id); rest.Up(id) },
		Broke: func(id int32, gone bool) { h.Broke(id, gone); rest.Broke(id, gone) },
		Message: func(from int32, m peer.Message) {
			if r, is := m.(*peer.Replication); is && r.HasRange() {
				h.Receive(from, r)
			} else {
				rest.Message(from, m)
			}
		},
	}
}

// numbered writes batches of one record, three to a segment of 1 KiB.
func (w *world) numbered(n int) {
	for i := range n {
		w.produce(w.key().Leader, fmt.Sprintf("%0120d", i))
	}
}

// flip changes bits of the batch at an offset of a node's copy.
func (w *world) flip(id int32, offset int64, at int, bits byte) {
	w.t.Helper()
	names, err := w.disks[id].ReadDir(smallDir)
	ok(w.t, err)
	for _, name := range names {
		all, err := vfs.ReadFile(w.disks[id], smallDir+name)
		for rest := all; err == nil && path.Ext(name) == segment.LogSuffix; {
			pos, v := len(all)-len(rest)+at, batch.View(nil)
			if v, rest, err = batch.Next(rest); err == nil && v.BaseOffset() == offset {
				w.alter(id, smallDir+name, func(f vfs.File) error {
					_, err := f.WriteAt([]byte{all[pos] ^ bits}, int64(pos))
					return err
				})
				return
			}
		}
	}
	w.t.Fatalf("node %d has no batch at offset %d", id, offset)
}

func (w *world) alter(id int32, name string, change func(vfs.File) error) {
	w.t.Helper()
	f, err := w.disks[id].OpenFile(name, os.O_RDWR, 0)
	ok(w.t, err)
	ok(w.t, change(f))
	ok(w.t, f.Datasync())
	ok(w.t, f.Close())
}

// whileAllAreDown kills the nodes once their marks are filed, and starts them after harm.
func (w *world) whileAllAreDown(harm func()) {
	w.sleep(3 * time.Second)
	for _, n := range w.nodes[1:] {
		n.cutOff.Store(true)
	}
	for id := range int32(4) {
		w.kill(id)
	}
	harm()
	for id := int32(1); id <= 3; id++ {
		w.start(id)
	}
}

// scrub has each running node verify its copy.
func (w *world) scrub() {
	for _, n := range w.nodes {
		if n == nil {
			continue
		}
		if l, err := n.store.Partition(store.TP{Topic: "small"}); err == nil {
			l.VerifyAnew()
			_ = l.Scrub(0, func(_, _ int64) bool { return true }) // what it finds marks the log
		}
	}
	w.sleep(time.Second)
}

// findings counts those of a kind on the running nodes.
func (w *world) findings(kind string) (count int) {
	for _, n := range w.nodes {
		if n == nil {
			continue
		}
		for _, f := range n.m.cfg.Heal.Findings() {
			if f.Kind == kind {
				count++
			}
		}
	}
	return count
}

func (w *world) awaitHealed() {
	w.t.Helper()
	w.until("nothing is damaged", time.Minute, func() bool {
		w.scrub()
		return w.findings(status.KindDamaged)+w.findings(status.KindLost)+len(w.key().Damaged) == 0
	})
	w.refill()
	w.produce(w.key().Leader, "afterwards")
}

func TestDifferentBatchesAreDamagedOnEveryReplica(t *testing.T) {
	for _, at := range []int{inBase, inLength, inEpoch, inMagic, inCRC, inDelta, inRecords} {
		for name, size := range map[string]int{"sealed": 1024, "scanned": 1 << 20, "running": 1 << 20} {
			t.Run(fmt.Sprint(name, at), func(t *testing.T) {
				inWorld(t, func(t *testing.T, w *world) {
					w.segments(size)
					w.numbered(12)
					epoch, harm := w.key().LeaderEpoch, func() {
						w.flip(1, 3, at, 16)
						w.flip(2, 4, at, 16)
						w.flip(3, 8, at, 16)
					}
					if name == "running" {
						harm()
					} else {
						w.whileAllAreDown(harm)
					}
					w.awaitHealed()
					equal(t, "seeds", w.total(seeds), 0)
					equal(t, "healed ranges", w.findings(status.KindHealed), 3)
					if name == "running" {
						equal(t, "leader epoch", w.key().LeaderEpoch, epoch)
						equal(t, "bytes received", w.nodes[1].m.cfg.Heal.Stats().BytesReceived, int64(len(w.batches(1, w.tp)[3])))
					}
				}, healing)
			})
		}
	}
}

// A falling epoch casts doubt on two batches. Node 2 can send only the first, which turns out to be enough.
func TestRangeThatIsWholeAfterAPartIsReportedHealed(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1 << 20)
		w.numbered(12)
		w.whileAllAreDown(func() {
			w.flip(1, 3, inEpoch, 16)
			w.flip(2, 4, inRecords, 16)
		})
		w.kill(3)
		w.until("both ranges are healed", time.Minute, func() bool { return w.findings(status.KindHealed) == 2 })
		w.start(3)
		w.awaitHealed()
		equal(t, "seeds", w.total(seeds), 0)
	}, healing)
}

func TestEmptyReplicaIsRebuiltFromTwoDamagedOnes(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1024)
		w.numbered(12)
		w.whileAllAreDown(func() {
			w.flip(1, 3, inRecords, 1)
			w.flip(2, 7, inRecords, 1)
			w.disks[3] = vfs.NewMem()
		})
		w.refill()
		w.awaitHealed()
	}, healing)
}

// Each fault is on the preferred leader, and no other replica could send an image.
func TestFaultInALeadersFilesMovesNoLogStart(t *testing.T) {
	remove := func(name string) func(*world) { return func(w *world) { ok(w.t, w.disks[1].Remove(name)) } }
	cut := func(name string, size int64) func(*world) {
		return func(w *world) { w.alter(1, name, func(f vfs.File) error { return f.Truncate(size) }) }
	}
	log := func(base int64) string { return smallDir + segment.Name(base, segment.LogSuffix) }
	starts := path.Join(dataDir, store.StartFile)
	for name, harm := range map[string]func(*world){
		"no first segment": remove(log(0)), "short first segment": cut(log(0), 500), "empty first segment": cut(log(0), 0),
		"no middle segment": remove(log(3)), "short middle segment": cut(log(3), 500), "empty middle segment": cut(log(3), 0),
		"no last segment": remove(log(9)), "short last segment": cut(log(9), 500),
		"no log starts": remove(starts), "empty time index": cut(smallDir+segment.Name(0, segment.TimeSuffix), 0),
		"wrong log start": func(w *world) {
			b, err := vfs.ReadFile(w.disks[1], starts)
			ok(w.t, err)
			wrong := strings.Replace(string(b), "small 0 1", "small 0 9", 1)
			equal(w.t, "unchanged", wrong == string(b), false)
			ok(w.t, vfs.WriteFileAtomic(w.disks[1], dataDir, store.StartFile, []byte(wrong)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.segments(1024)
				w.numbered(12)
				w.await(w.deleteBefore(1, 1), nil)
				w.whileAllAreDown(func() {
					harm(w)
					w.flip(2, 6, inRecords, 1)
					w.flip(3, 7, inRecords, 1)
				})
				w.awaitHealed()
				equal(t, "log starts", []int64{w.log(2, w.tp).Offsets().Start, w.log(3, w.tp).Offsets().Start}, []int64{1, 1})
				w.await(w.deleteBefore(w.key().Leader, 1), nil) // a leader that has forgotten it starts lower
			}, healing)
		})
	}
}

func TestShortTimeIndexExpiresNothing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(2048, "index.interval.bytes", "1", "retention.ms", "3600000")
		for _, hours := range []time.Duration{5, 4, 0, 5, 5, 5, 0, 0} {
			b := batch.Builder{BaseTime: time.Now().Add(-hours * time.Hour).UnixMilli()}
			b.Add(batch.Record{Value: make([]byte, 260)})
			w.await(w.append(1, w.tp, b.Done(0, -1, -1, -1)), nil)
		}
		w.whileAllAreDown(func() {
			for id := int32(1); id <= 3; id++ { // whichever leads
				w.alter(id, smallDir+segment.Name(0, segment.TimeSuffix), func(f vfs.File) error { return f.Truncate(12) })
			}
		})
		w.refill()
		w.sleep(5 * time.Second)
		equal(t, "log start", w.log(2, w.tp).Offsets().Start, 0)
	}, healing)
}

func TestCopyGetsNoWrongLastEpoch(t *testing.T) {
	slow.Test(t)
	var old []byte
	for name, harm := range map[string]func(*world){
		"high in the middle": func(w *world) { w.flip(1, 2, inEpoch, 64) },
		"high at the end":    func(w *world) { w.flip(1, 4, inEpoch, 64) },
		"negative":           func(w *world) { w.flip(1, 4, inEpoch-3, 128) },
		"base offset":        func(w *world) { w.flip(1, 4, inBase, 1) },
		"length":             func(w *world) { w.flip(1, 4, inLength, 1) },
		"old file":           func(w *world) { ok(w.t, vfs.WriteFileAtomic(w.disks[1], smallDir, plog.EpochFile, old)) },
		"damaged file":       func(w *world) { ok(w.t, vfs.WriteFileAtomic(w.disks[1], smallDir, plog.EpochFile, old[:7])) },
	} {
		for _, age := range []time.Duration{0, 2 * time.Minute} { // above and below the recovery point
			t.Run(fmt.Sprint(name, " ", age), func(t *testing.T) {
				inWorld(t, func(t *testing.T, w *world) {
					w.segments(1 << 20)
					w.numbered(4)
					old = fmt.Appendf(nil, "0\n1\n%d 0\n", w.key().LeaderEpoch)
					w.moveTo(2)
					w.awaitISR(1, 2, 3)
					w.numbered(1)
					want := w.key().LeaderEpoch
					w.sleep(age)
					w.whileAllAreDown(func() { harm(w) })
					w.refill()
					equal(t, "last epoch", w.log(1, w.tp).Position().LastEpoch, want)
					w.awaitHealed()
				}, healing)
			})
		}
	}
}

func (w *world) awaitLoss() cluster.Loss {
	w.t.Helper()
	w.scrub()
	w.until("a loss is listed", time.Minute, func() bool { return len(w.key().Losses()) == 1 })
	return w.key().Losses()[0]
}

func TestRangeThatNoReplicaHasIsGivenUpOnAll(t *testing.T) {
	for _, replicas := range [][]int32{{1}, {1, 2, 3}} {
		for name, c := range map[string]struct{ size, offset int64 }{
			"sealed": {1024, 4}, "scanned": {1 << 20, 4}, "last": {1 << 20, 11},
		} {
			t.Run(fmt.Sprint(name, replicas), func(t *testing.T) {
				inWorld(t, func(t *testing.T, w *world) {
					s := w.nodes[1].store
					config, err := store.ParseTopic(map[string]string{"internal.segment.bytes": fmt.Sprint(c.size)}, s.Defaults())
					ok(t, err)
					topics, err := s.CreateTopics(
						store.NewTopic{Name: "small", Partitions: 1, Assignment: [][]int32{replicas}, Config: config})
					ok(t, err)
					w.tp = TP{Topic: topics[0].ID}
					w.sleep(time.Second)
					w.numbered(12)
					w.whileAllAreDown(func() {
						for _, id := range replicas {
							w.flip(id, c.offset, inRecords, 1)
							if id > 1 { // the gaps differ: offsets 3 and 5 have a good copy
								w.flip(id, int64(2*id-1), inRecords, 1)
							}
						}
					})
					loss := w.awaitLoss()
					w.sleep(10 * time.Second)
					equal(t, "the loss", []int64{loss.First, loss.Next}, []int64{c.offset, c.offset + 1})
					equal(t, "findings", []int{w.findings(status.KindLost), w.findings(status.KindGivenUp)}, []int{len(replicas), 0})
					if name == "sealed" {
						w.produce(w.key().Leader, "meanwhile")
					}
					ok(t, w.nodes[2].AcceptLoss(context.Background(), w.tp, loss))
					w.awaitHealed()
					delete(w.acked[w.tp], c.offset)
					equal(t, "given up", w.batches(1, w.tp)[c.offset].GivenUp(), true)
					equal(t, "seeds", w.total(seeds), 0)
					_, err = w.disks[1].Stat(smallDir + segment.Name(c.offset, segment.CutSuffix))
					ok(t, err)
				}, healing)
			})
		}
	}
}

func TestRangeIsNotLostWhileAReplicaIsDown(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1024)
		w.numbered(6)
		w.kill(3)
		w.flip(1, 1, inRecords, 1)
		w.flip(2, 1, inRecords, 1)
		w.scrub()
		w.sleep(20 * time.Second)
		equal(t, "damaged, lost", []int{w.findings(status.KindDamaged), len(w.key().Losses())}, []int{2, 0})
		w.produce(w.key().Leader, "meanwhile")
		w.start(3)
		w.awaitHealed()
		equal(t, "seeds", w.total(seeds), 0)
	}, healing)
}

func TestVanishedDirectoryOfALeaderIsNoticed(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1 << 20)
		w.numbered(3)
		ok(t, vfs.RemoveAll(w.disks[1], path.Clean(smallDir)))
		w.until("another node leads", 4*time.Second, func() bool { return w.key().Leader > 1 })
		w.awaitHealed()
	}, healing)
}

func TestBatchThatAClientFetchesAgainIsVerified(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1 << 20)
		w.numbered(3)
		w.flip(1, 1, inRecords, 1)
		for range 3 {
			var f plog.Fetch
			_ = w.log(1, w.tp).Read(plog.ReadIn{From: 1, BytesMax: 1 << 20}, &f)
			f.Release()
		}
		w.until("it is healed", time.Second, func() bool { return w.findings(status.KindHealed) == 1 })
	}, healing)
}

// Without healing, as below its feature level.
func TestCopyIsNotDiscardedForAnImageThatCannotArrive(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.closedSegments()
		w.flip(1, 7, inRecords, 1)
		w.flip(2, 7, inRecords, 1)
		w.net.Delay(3, 1, 10*ms)
		m := w.nodes[3].m
		m.call(func() {
			m.partitions[w.tp].copy = copyState{corrupt: true, crowding: true}
			m.assign(w.tp)
		})
		w.sleep(30 * time.Second)
		equal(t, "batches of the last good copy", len(w.batches(3, w.tp)), 8)
		equal(t, "given up", slices.Contains(w.key().Damaged, 3), true)
		w.tune = healing
		w.whileAllAreDown(func() {})
		w.awaitHealed()
	})
}
