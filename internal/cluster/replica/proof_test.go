package replica

import (
	"testing"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

func (w *world) snapshot(id int32) *vfs.Mem {
	w.sleep(10 * ms)
	return w.disks[id].Snapshot()
}

// restore kills all nodes, and gives one an earlier state of its disk.
func (w *world) restore(id int32, disk *vfs.Mem) {
	for _, n := range w.nodes {
		if n != nil {
			n.Close() // so that none fences another
		}
	}
	for other := range int32(4) {
		w.kill(other)
	}
	w.disks[id] = disk
}

func TestShortCopyLosesTheComparison(t *testing.T) {
	for _, second := range []int32{2, 3} {
		inWorld(t, func(t *testing.T, w *world) {
			w.produce(1, "a")
			old := w.snapshot(1)
			w.produce(1, "b", "c")
			w.restore(1, old)
			w.start(1)
			w.start(second)
			w.awaitLeader(second)
			w.produce(second, "d")
			w.refill()
			equal(t, "unproven partitions", w.view().Census().Unproven, 0)
			equal(t, "end", w.log(1, w.tp).Offsets().End, 4)
		})
	}
}

func TestLoneRestartedMemberWaits(t *testing.T) {
	for _, returns := range []bool{true, false} {
		inWorld(t, func(t *testing.T, w *world) {
			w.kill(3)
			w.awaitISR(1, 2)
			w.produce(1, "a")
			old := w.snapshot(1)
			w.produce(1, "b")
			w.restore(1, old)
			w.start(1)
			w.start(3)
			w.sleep(time.Minute)
			equal(t, "awaited", w.view().Awaited(w.key()), []int32{2})
			equal(t, "a preferred election", w.nodes[3].Elect(t.Context(), []TP{w.tp}, false)[0], cluster.ErrNoCandidate)
			if returns {
				w.start(2)
				w.awaitLeader(2)
				return
			}
			ok(t, w.nodes[3].Elect(t.Context(), []TP{w.tp}, true)[0])
			w.awaitLeader(1)
			equal(t, "unclean elections", w.nodes[3].Stats().UncleanElections, 1)
			delete(w.acked[w.tp], 1)
		})
	}
}

// The restored copy has the higher last epoch and the longer log, but of a tail that it had cut.
func TestCutTailDoesNotWin(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.produce(1, "a")
		w.nodes[3].inbound.set(true)
		w.produce(1, "b")
		w.awaitISR(1, 2)
		w.nodes[1].inbound.set(true)
		w.nodes[2].inbound.set(true)
		w.send(1, "committed by a later leader")
		w.moveTo(2)
		w.send(2, "cut", "too")
		old := w.snapshot(2)
		w.moveTo(1)
		w.nodes[1].inbound.set(false)
		w.nodes[2].inbound.set(false)
		w.until("it is committed", time.Second, func() bool { return w.log(1, w.tp).Offsets().High == 3 })
		want := w.batches(1, w.tp)
		w.restore(2, old)
		w.refill()
		equal(t, "batches", w.batches(2, w.tp), want)
	})
}

// A leader whose log shrinks under it keeps its proof, so only its followers can notice.
func TestProvenFollowerDeposesAShortLeader(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.produce(1, "a")
		m := w.nodes[2].m
		m.call(func() { m.truncated(m.partitions[w.tp], 0, 1, plog.ErrCommitted) })
		w.proposals.set(true)
		w.awaitLeader(2)
		equal(t, "ISR", w.key().ISR, []int32{2, 3})
		equal(t, "halted copies", len(m.Halts()), 0)
	})
}

func TestUnprovenFollowerDeposesNobody(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.proposals.set(true)
		w.nodes[2].Disprove(w.tp, nil)
		w.sleep(100 * ms)
		m := w.nodes[2].m
		m.call(func() { m.truncated(m.partitions[w.tp], 0, 1, plog.ErrCommitted) })
		w.sleep(time.Second)
		equal(t, "leader", w.key().Leader, 1)
		equal(t, "halted copies", m.Halts(), []Halt{{"pay-0", 1, plog.ErrCommitted, false}})
		w.kill(2)
	})
}

// Without its checkpoint a node cannot tell a missing first segment from a deleted one.
func TestMissingHeadMovesNoLogStart(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.closedSegments()
		w.sleep(3 * time.Second)
		disk := w.snapshot(1)
		ok(t, disk.Remove(dataDir+"/small-0/00000000000000000000.log"))
		ok(t, disk.Remove(dataDir+"/"+store.StartFile))
		w.restore(1, disk)
		w.refill()
		for id := int32(1); id <= 3; id++ {
			equal(t, "log start", w.log(id, w.tp).Offsets().Start, 0)
		}
	})
}

// A stored mark is no evidence for the batches below it: the files of one node can be of different ages.
func TestMarkVouchesForNoTail(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.produce(1, "a", "b", "c")
		log, epoch := w.log(1, w.tp), w.key().LeaderEpoch
		for want, h := range map[[2]int64]cluster.History{
			{3, int64(epoch)}: {Epoch: epoch + 1, Epochs: []peer.EpochEnd{{Epoch: epoch, End: 9}}},
			{2, int64(epoch)}: {Epoch: epoch + 1, Epochs: []peer.EpochEnd{{Epoch: epoch, End: 2}}},
			{0, -1}:           {Epoch: epoch + 1, Epochs: []peer.EpochEnd{{Epoch: epoch - 1, End: 3}}},
			{3, -1}:           {Epoch: epoch + 1, Start: 5, Epochs: []peer.EpochEnd{{Epoch: epoch - 1, End: 9}}},
		} {
			got := agreedEnd(log, log.Position(), h)
			equal(t, "end and epoch", [2]int64{got.End, int64(got.Epoch)}, want)
		}
	})
}
