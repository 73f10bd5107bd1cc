package replica

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

func (w *world) sendID(id int) *receipt {
	w.t.Helper()
	b := batch.Builder{BaseTime: time.Now().UnixMilli()}
	b.Add(batch.Record{Value: make([]byte, 220), Headers: []batch.Header{{Key: "message-id", Value: fmt.Append(nil, id)}}})
	return w.append(w.key().Leader, w.tp, b.Done(0, -1, -1, -1))
}

func TestARecordThatWasGivenUpCanBeSentAgain(t *testing.T) {
	const ids, lost = 12, 4
	for name, afterAccept := range map[string]func(*world){
		"running": func(*world) {},
		"killed at once": func(w *world) {
			for id := range int32(4) {
				w.kill(id)
			}
		},
		"killed later": func(w *world) { w.whileAllAreDown(func() {}) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.segments(1024, "sekali.dedup.window.ms", "3600000", "sekali.dedup.max.ids", "1000")
				w.sleep(time.Second)
				for id := range ids {
					w.await(w.sendID(id), nil)
				}
				w.sleep(70 * time.Second) // until the ids are in files
				arrived := time.Now().Add(-time.Minute).UnixMilli()
				for id := int32(1); id <= 3; id++ {
					w.flip(id, lost, inRecords, 1)
				}
				loss := w.awaitLoss()
				if w.sleep(5 * time.Second); name == "running" {
					w.await(w.sendID(lost), plog.ErrIDPending)
					w.whileAllAreDown(func() {})
					w.await(w.sendIDSoon(lost), plog.ErrIDPending)
					w.sleep(5 * time.Second)
				}
				ok(t, w.nodes[2].AcceptLoss(t.Context(), w.tp, loss))
				delete(w.acked[w.tp], lost)
				afterAccept(w)
				w.refill()
				for range 2 { // the second time from the rewritten files
					w.sleep(5 * time.Second)
					for id := int32(1); id <= 3; id++ {
						l := w.log(id, w.tp)
						runs, _, _ := l.IDs()
						stale, err := vfs.Exists(w.disks[id], smallDir+idmap.StaleFile)
						ok(t, err)
						equal(t, "ids", l.IDStats().IDs, int64(ids-1))
						equal(t, "stale files", stale, false)
						equal(t, "renewed ids", slices.ContainsFunc(runs, func(r idmap.Run) bool { return r.Ms() > arrived }), false)
					}
					w.whileAllAreDown(func() {})
					w.refill()
				}
				for _, id := range []int{lost - 1, lost + 1} {
					r := w.sendID(id)
					w.await(r, nil)
					equal(t, "the original's offset", r.offset, int64(id))
				}
				r := w.sendID(lost)
				w.await(r, nil)
				equal(t, "the new offset", r.offset, int64(ids+2))
			}, healing)
		})
	}
}

// sendIDSoon sends an id as soon as a leader judges it.
func (w *world) sendIDSoon(id int) (r *receipt) {
	w.t.Helper()
	w.until("a leader judges ids", time.Minute, func() bool {
		if leader := w.key().Leader; leader <= 0 || w.nodes[leader].m.Leader(w.tp) == nil {
			return false
		}
		r = w.sendID(id)
		return r.pending() || !errors.Is(r.err, plog.ErrIDsUnavailable)
	})
	return r
}

func (w *world) wantIDAt(id int, offset int64) {
	w.t.Helper()
	r := w.sendIDSoon(id)
	w.await(r, nil)
	equal(w.t, fmt.Sprint("the offset of id ", id), r.offset, offset)
}

// loseID4 files the ids 0 to 11, and damages the record of id 4 on every node.
func (w *world) loseID4(maxIDs string) {
	w.segments(1024, "sekali.dedup.window.ms", "3600000", "sekali.dedup.max.ids", maxIDs)
	for id := range 12 {
		w.wantIDAt(id, int64(id))
	}
	w.sleep(70 * time.Second)
	for id := int32(1); id <= 3; id++ {
		w.flip(id, 4, inRecords, 1)
	}
}

func TestARestartedLeaderDropsNoDuplicateOfALostRecord(t *testing.T) {
	for _, listed := range []bool{false, true} {
		t.Run(fmt.Sprint("listed ", listed), func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				if w.loseID4("100"); listed {
					w.awaitLoss()
				}
				w.whileAllAreDown(func() {
					for _, disk := range w.disks[1:] {
						ok(t, store.WriteOffsets(disk, dataDir, store.MarkFile, store.Offsets{}))
					}
				})
				w.await(w.sendIDSoon(4), plog.ErrIDPending)
				ok(t, w.nodes[1].AcceptLoss(t.Context(), w.tp, w.awaitLoss()))
				delete(w.acked[w.tp], 4)
				w.refill()
				w.wantIDAt(4, 12)
			}, healing)
		})
	}
}

// keepIDFiles returns a function that puts a stopped node's id files back as they are now.
func (w *world) keepIDFiles(id int32) (restore func()) {
	names, err := w.disks[id].ReadDir(smallDir)
	ok(w.t, err)
	i := slices.IndexFunc(names, func(name string) bool { return strings.HasPrefix(name, idmap.FilePrefix) })
	b := w.file(id, smallDir+names[i])
	return func() { ok(w.t, vfs.WriteFileAtomic(w.disks[id], smallDir, names[i], b)) }
}

// giveUpKeepingIDs accepts the loss of id 4. Some nodes keep their id files, as release 0.3.0 does.
func (w *world) giveUpKeepingIDs(nodes ...int32) {
	var restores []func()
	for _, id := range nodes {
		restores = append(restores, w.keepIDFiles(id))
	}
	ok(w.t, w.nodes[1].AcceptLoss(w.t.Context(), w.tp, w.awaitLoss()))
	delete(w.acked[w.tp], 4)
	w.refill()
	w.whileAllAreDown(func() {
		for _, restore := range restores {
			restore()
		}
	})
	w.refill()
	equal(w.t, "ids", w.log(nodes[0], w.tp).IDStats().IDs, 12)
}

func TestARecordThatAnOlderReleaseGaveUpCanBeSentAgain(t *testing.T) {
	inWorld(t, func(_ *testing.T, w *world) {
		w.loseID4("100")
		w.giveUpKeepingIDs(1, 2, 3)
		w.wantIDAt(4, 12)
		w.moveTo(2)
		w.wantIDAt(4, 12)
		w.wantIDAt(3, 3)
		w.wantIDAt(5, 5)
	}, healing)
}

func TestIDsOfLostRecordsPushNoOthersOutOfAFollower(t *testing.T) {
	for _, replays := range []bool{false, true} {
		t.Run(fmt.Sprint("replays ", replays), func(t *testing.T) {
			inWorld(t, func(_ *testing.T, w *world) {
				w.loseID4("12")
				w.giveUpKeepingIDs(2)
				w.moveTo(1)
				w.refill()
				if w.wantIDAt(4, 12); replays {
					w.kill(2)
					w.refill()
				}
				w.moveTo(2)
				w.wantIDAt(0, 0)
				w.wantIDAt(4, 12)
			}, healing)
		})
	}
}
