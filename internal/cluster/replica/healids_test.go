package replica

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/idmap"
	"sekali/internal/vfs"
	"sekali/plog"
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
					w.until("a node leads", time.Minute, func() bool {
						return w.key().Leader > 0 && w.nodes[w.key().Leader].m.Leader(w.tp) != nil
					})
					equal(t, "a new leader knows the damage", w.log(w.key().Leader, w.tp).Damaged(), true)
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
