package replica

import (
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
	"sekali/segment"
)

func (w *world) crashAll() { w.restore(1, w.snapshot(1)) }

// resumeWith starts some nodes, which have to take a write, and then the rest, which take another.
func (w *world) resumeWith(ids ...int32) {
	w.t.Helper()
	for _, id := range ids {
		w.start(id)
	}
	w.sleep(20 * time.Second)
	equal(w.t, "ISR", w.key().ISR, ids)
	w.numbered(1)
	w.refill()
	w.awaitHealed()
	equal(w.t, "seeds", w.total(seeds), 0)
}

// recent writes batches of several sectors, which the stored marks do not follow.
func (w *world) recent(n int) {
	for _, node := range w.nodes[1:] {
		if node != nil {
			node.noTicks.Store(true)
		}
	}
	for i := range n {
		w.produce(w.key().Leader, strings.Repeat(fmt.Sprint(i), 1500))
	}
}

// blank overwrites the batch at an offset with zeros.
func (w *world) blank(id int32, offset int64) {
	names, err := w.disks[id].ReadDir(smallDir)
	ok(w.t, err)
	for _, name := range names {
		all := w.file(id, smallDir+name)
		for v, rest, err := batch.Next(all); err == nil; v, rest, err = batch.Next(rest) {
			if path.Ext(name) == segment.LogSuffix && v.BaseOffset() == offset {
				w.alter(id, smallDir+name, func(f vfs.File) error {
					_, err := f.WriteAt(make([]byte, len(v)), int64(len(all)-len(rest)-len(v)))
					return err
				})
				return
			}
		}
	}
	w.t.Fatalf("node %d has no batch at offset %d", id, offset)
}

func TestRecentDamageOnEveryCopyLosesNothing(t *testing.T) {
	slow.Test(t)
	flipIn := func(at int) func(*world, int32, int64) {
		return func(w *world, id int32, offset int64) { w.flip(id, offset, at, 4) }
	}
	for name, harm := range map[string]func(*world, int32, int64){
		"records": flipIn(inRecords), "length": flipIn(inLength), "base": flipIn(inBase), "zeros": (*world).blank,
	} {
		for _, size := range []int{1 << 20, 7000} {
			for _, offsets := range [][3]int64{{0, 4, 2}, {2, 5, 1}, {5, 3, 4}} { // the epoch changes at 3
				t.Run(fmt.Sprint(name, size, offsets), func(t *testing.T) {
					inWorld(t, func(t *testing.T, w *world) {
						w.segments(size)
						w.recent(3)
						w.moveTo(2)
						w.recent(3)
						w.crashAll()
						for i, offset := range offsets {
							harm(w, int32(i+1), offset)
						}
						w.resumeWith(1, 2)
						equal(t, "batches", len(w.batches(1, w.tp)), 8)
					}, healing)
				})
			}
		}
	}
}

func TestMembersWithTheSameRecentDamageWaitForTheThird(t *testing.T) {
	for _, offset := range []int64{1, 3} {
		inWorld(t, func(t *testing.T, w *world) {
			w.segments(1 << 20)
			w.recent(4)
			w.crashAll()
			for id := int32(1); id <= 2; id++ {
				w.flip(id, offset, inRecords, 1)
				w.start(id)
			}
			w.sleep(time.Minute)
			w.kill(1) // a second start knows as much as the first
			w.start(1)
			w.sleep(time.Minute)
			equal(t, "leader", w.key().Leader, cluster.NoNode)
			equal(t, "findings", w.findings(status.KindDamaged), 2)
			w.refill()
			w.awaitHealed()
			equal(t, "batches", len(w.batches(1, w.tp)), 5)
		}, healing)
	}
}

func TestRecentBatchThatNoCopyHasCostsNoOther(t *testing.T) {
	for _, offset := range []int64{1, 3} {
		inWorld(t, func(t *testing.T, w *world) {
			w.segments(1 << 20)
			w.recent(4)
			w.crashAll()
			for id := int32(1); id <= 3; id++ {
				w.flip(id, offset, inRecords, 1)
				w.start(id)
			}
			w.sleep(10 * time.Second)
			if delete(w.acked[w.tp], offset); offset == 3 {
				equal(t, "cuts", w.findings(status.KindDiscarded), 3)
				return
			}
			lost, err := w.nodes[1].m.cfg.Heal.Losses("", true)
			ok(t, err)
			equal(t, "losses, first, last", []int64{int64(len(lost)), lost[0].First, lost[0].Last}, []int64{1, 1, 1})
			w.awaitHealed()
		}, healing)
	}
}

func TestWaitingCopyCanBeElectedUncleanly(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1 << 20)
		w.kill(3)
		w.awaitISR(1, 2)
		w.recent(3)
		w.crashAll()
		w.blank(1, 1)
		w.start(1)
		w.start(3)
		w.sleep(time.Minute)
		equal(t, "awaited", w.view().Awaited(w.key()), []int32{2})
		ok(t, w.nodes[3].Elect(t.Context(), []TP{w.tp}, true)[0])
		w.awaitISR(1, 3)
		delete(w.acked[w.tp], 1)
		delete(w.acked[w.tp], 2)
	}, healing)
}
