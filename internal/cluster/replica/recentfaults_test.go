package replica

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
	"sekali/internal/vfs"
	"sekali/segment"
)

// slowWrites delays the healing of a node that was just started.
func (n *node) slowWrites() {
	n.fs.Add(vfs.Rule{Op: "writeat", Match: "*.log", Nth: 1, Delay: 300 * ms})
}

func TestDamagedEndDoesNotShowWhereACopyEnded(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1 << 20)
		w.recent(4)
		w.crashAll()
		w.flip(1, 3, inRecords, 1)
		w.flip(2, 3, inRecords, 1)
		w.flip(2, 2, inRecords, 1)
		w.start(2).slowWrites()
		w.start(1)
		w.sleep(20 * time.Second)
	}, healing)
}

func TestCopyWithOlderDamageDoesNotShowWhereItEnded(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1 << 20)
		w.numbered(2)
		w.sleep(3 * time.Second)
		w.recent(5)
		w.crashAll()
		w.flip(1, 3, inRecords, 1)
		for _, offset := range []int64{5, 2, 0} {
			w.flip(2, offset, inRecords, 1)
		}
		w.start(2).slowWrites()
		w.start(1)
		w.sleep(20 * time.Second)
		equal(t, "ISR", w.key().ISR, []int32{1, 2})
	}, healing)
}

func TestGapsOnBothSidesOfAnEpochChangeLoseNothing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1 << 20)
		w.recent(3)
		w.moveTo(2)
		w.recent(3)
		w.crashAll()
		w.blank(1, 2)
		w.blank(2, 3)
		w.start(1)
		w.start(2)
		w.sleep(20 * time.Second)
	}, healing)
}

func TestFailedRequestForABorderCutsNothing(t *testing.T) {
	for nth := 1; nth <= 6; nth++ {
		inWorld(t, func(t *testing.T, w *world) {
			w.segments(1 << 20)
			w.recent(3)
			w.moveTo(2)
			w.recent(3)
			w.crashAll()
			w.blank(1, 2)
			w.start(2).fs.Add(vfs.Rule{Op: "readdir", Match: "small-0", Nth: nth, Times: 2, Err: syscall.EMFILE})
			w.start(1)
			w.sleep(5 * time.Second)
			equal(t, "cuts", w.findings(status.KindDiscarded), 0)
		}, healing)
	}
}

func TestInterruptedSkipOfARecentLossKeepsTheLaterBatches(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1 << 20)
		w.recent(4)
		w.crashAll()
		for id := int32(1); id <= 3; id++ {
			w.flip(id, 1, inRecords, 1)
			w.start(id).fs.Add(vfs.Rule{Op: "rename", Match: "*.log", Nth: 1, Err: syscall.ENOSPC})
		}
		w.sleep(10 * time.Second)
		delete(w.acked[w.tp], 1)
		_, err := w.nodes[1].m.cfg.Heal.Losses("", true)
		ok(t, err)
		w.awaitHealed()
	}, healing)
}

// resizeFirstSegment changes the length of a stopped node's file by so many bytes.
func (w *world) resizeFirstSegment(id int32, by int) {
	name := smallDir + segment.Name(0, segment.LogSuffix)
	w.alter(id, name, func(f vfs.File) error { return f.Truncate(int64(len(w.file(id, name)) + by)) })
}

func TestTornCopyOpensOnAFullDisk(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(7000)
		w.recent(3)
		w.crashAll()
		w.resizeFirstSegment(1, -1000)
		w.start(1).fs.Add(vfs.Rule{Op: "writeat", Match: "*.log", Nth: 1, Times: -1, Err: syscall.ENOSPC})
		w.start(2)
		w.sleep(20 * time.Second)
		equal(t, "led", w.key().Leader != cluster.NoNode, true)
	}, healing)
}

func TestPaddedSegmentIsNotRewrittenForATornBatch(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(7000)
		w.recent(3)
		w.crashAll()
		w.resizeFirstSegment(1, -1000)
		w.resizeFirstSegment(1, 5000)
		w.start(1).fs.Add(vfs.Rule{Op: "rename", Match: "*.log", Do: func() { t.Error("the segment is rewritten") }})
		w.start(2)
		w.sleep(5 * time.Second)
		equal(t, "cuts", w.findings(status.KindDiscarded), 0)
	}, healing)
}

func TestFailedRequestForAnEpochStopsNoCopy(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1 << 20)
		w.numbered(3)
		right := w.key().LeaderEpoch
		w.moveTo(2)
		bits := byte(right ^ w.key().LeaderEpoch)
		w.sleep(3 * time.Second)
		w.crashAll()
		w.flip(1, 2, inEpoch, bits)
		w.start(2).fs.Add(vfs.Rule{Op: "readdir", Match: "small-0", Nth: 1, Times: 2, Err: syscall.EMFILE})
		w.start(1)
		w.sleep(20 * time.Second)
		equal(t, "halts", len(w.nodes[1].m.Halts()), 0)
		equal(t, "epoch", w.log(1, w.tp).EpochAt(2), right)
	}, healing)
}

func TestDamageAcrossTheRecoveryPointIsHealed(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1 << 20)
		w.numbered(2)
		w.sleep(time.Second)
		w.nodes[2].m.Close()
		ok(t, w.nodes[2].store.Close(t.Context()))
		w.kill(2)
		w.refill()
		w.recent(4)
		w.crashAll()
		w.flip(2, 2, inRecords, 1)
		w.flip(2, 1, inRecords, 1)
		w.flip(1, 4, inRecords, 1)
		w.resumeWith(1, 2)
	}, healing)
}

func TestCopiesThatAreDamagedToTheirEndCutNoOther(t *testing.T) {
	for short := int32(1); short <= 2; short++ {
		for _, lost := range [][]int64{{2}, {2, 6}} {
			inWorld(t, func(t *testing.T, w *world) {
				w.segments(1 << 20)
				w.recent(0)
				for i := range 5 {
					w.await(w.send(w.key().Leader, strings.Repeat(fmt.Sprint(i), 1500), "second"), nil)
				}
				w.crashAll()
				for id := int32(1); id <= 3; id++ {
					for offset := int64(8); offset >= 2; offset -= 2 {
						if id <= short || slices.Contains(lost, offset) {
							w.flip(id, offset, inRecords, 1)
						}
					}
					w.start(id).fs.Add(vfs.Rule{Op: "rename", Match: "*.log", Nth: 1, Delay: 3 * time.Second})
				}
				for _, offset := range lost {
					w.sleep(20 * time.Second)
					delete(w.acked[w.tp], offset)
					listed, err := w.nodes[1].m.cfg.Heal.Losses("", true)
					ok(t, err)
					equal(t, "losses", len(listed), 1)
					equal(t, "first, last", []int64{listed[0].First, listed[0].Last}, []int64{offset, offset + 1})
				}
				w.awaitHealed()
				equal(t, "offset of the last old batch", w.batches(1, w.tp)[4].BaseOffset(), int64(8))
			}, healing)
		}
	}
}
