package replica

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/segment"
)

func (w *world) file(id int32, name string) []byte {
	w.t.Helper()
	b, err := vfs.ReadFile(w.disks[id], name)
	ok(w.t, err)
	return b
}

func TestLastMemberTakesBackWhatLayAboveItsMark(t *testing.T) {
	for _, size := range []int64{0, 500} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.segments(1 << 20)
				w.numbered(5)
				w.sleep(3 * time.Second)
				w.kill(3)
				w.awaitISR(1, 2)
				w.sleep(10 * time.Second)
				earlier := w.disks[2].Snapshot()
				w.numbered(4)
				w.sleep(10 * time.Second)
				w.nodes[1].cutOff.Store(true)
				w.kill(2)
				w.kill(1)
				w.disks[2] = earlier
				w.alter(2, smallDir+segment.Name(0, segment.LogSuffix), func(f vfs.File) error { return f.Truncate(size) })
				ok(t, vfs.WriteFileAtomic(w.disks[1], smallDir, store.TopicIDFile, []byte("unreadable")))
				w.start(1)
				w.start(3)
				w.awaitISR(2)
				w.kill(1)
				w.start(2)
				w.sleep(10 * time.Second)
				_, err := w.nodes[2].store.Partition(store.TP{Topic: "small"})
				equal(t, "closed while the longest copy is down", errors.Is(err, store.ErrLost), true)
				w.refill()
				equal(t, "batches", len(w.batches(2, w.tp)), 9)
				w.awaitHealed()
			}, healing)
		})
	}
}

func TestDoubtedBatchThatTheOthersHaveDeletedIsReplaced(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1024)
		w.numbered(5)
		w.sleep(10 * time.Second)
		w.kill(3)
		w.flip(3, 4, inEpoch, 64)
		w.awaitISR(1, 2)
		w.numbered(7)
		w.await(w.deleteBefore(1, 10), nil)
		w.sleep(2 * time.Minute)
		w.refill()
		w.awaitHealed()
	}, healing)
}

func TestLossIsNotSkippedIfTheLogMightNotOpenAgain(t *testing.T) {
	ctx := context.Background()
	for _, reason := range []string{"outcome of a transaction", "node 3 lacks the free space"} {
		t.Run(reason, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.segments(1024)
				w.numbered(12)
				flipAll := func(offset int64) {
					for id := int32(1); id <= 3; id++ {
						w.flip(id, offset, inRecords, 1)
					}
				}
				flipAll(3)
				loss, deciding := w.awaitLoss(), cluster.Loss{First: 5, Next: 6, Deciding: true}
				undo := func() { w.disks[3].SetCapacity(1 << 40) }
				if strings.Contains(reason, "space") {
					w.disks[3].SetCapacity(w.disks[3].Used() + 1<<19)
				} else {
					flipAll(5)
					ok(t, w.nodes[1].ListLoss(ctx, w.tp, deciding))
					undo = func() { flipAll(5) }
				}
				w.scrub()
				listed, err := w.nodes[1].m.cfg.Heal.Losses("", true)
				if ok(t, err); !strings.Contains(listed[0].Kept, reason) || w.key().Losses()[0].Accepted {
					t.Fatalf("not rejected: %+v", listed)
				}
				serving := w.log(3, w.tp)
				ok(t, w.nodes[1].AcceptLoss(ctx, w.tp, loss)) // as if the obstacle had come after the command
				w.sleep(10 * time.Second)
				ok(t, serving.Err())
				undo()
				w.awaitHealed()
				delete(w.acked[w.tp], 3)
			}, healing)
		})
	}
}

func TestReopenedLogStaysDamaged(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1024)
		w.numbered(12)
		w.sleep(2 * time.Minute)
		w.kill(3)
		w.flip(1, 1, inRecords, 1)
		w.flip(2, 1, inRecords, 1)
		w.scrub()
		w.sleep(10 * time.Second)
		for id := int32(1); id <= 2; id++ {
			w.log(id, w.tp).Fail("write", errors.New("a passing fault"))
			ok(t, w.nodes[id].store.Reopen(store.TP{Topic: "small"}))
		}
		w.sleep(5 * time.Second)
		equal(t, "findings, marks", []int{w.findings(status.KindDamaged), len(w.key().Damaged)}, []int{2, 2})
		w.start(3)
		w.awaitHealed()
	}, healing)
}

func TestDirectoryOfAnotherTopicServesNoRange(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1024)
		w.numbered(12)
		own := w.file(3, smallDir+store.TopicIDFile)
		restartWith := func(id []byte) {
			w.kill(3)
			ok(t, vfs.WriteFileAtomic(w.disks[3], smallDir, store.TopicIDFile, id))
			w.start(3)
		}
		w.sleep(3 * time.Second)
		w.flip(1, 1, inRecords, 1)
		w.flip(2, 1, inRecords, 1)
		restartWith(w.file(3, dataDir+"/pay-0/"+store.TopicIDFile))
		w.scrub()
		w.sleep(10 * time.Second)
		equal(t, "healed, lost", []int{w.findings(status.KindHealed), w.findings(status.KindLost)}, []int{0, 0})
		restartWith(own)
		w.awaitHealed()
	}, healing)
}

func TestHighEpochAtTheEndOfASegmentIsHealed(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1024)
		w.numbered(12)
		w.whileAllAreDown(func() {
			w.flip(1, 8, inEpoch, 64)
			ok(t, vfs.IgnoreMissing(w.disks[1].Remove(smallDir+plog.EpochFile)))
		})
		w.awaitHealed()
		equal(t, "seeds", w.total(seeds), 0)
	}, healing)
}
