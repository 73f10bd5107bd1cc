package fsck

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"testing"

	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/segment"
)

// TestUnsavedEpochs: after crashes the epoch file lacks the epochs above the recovery point, or is missing. That is no
// damage, and a wrong epoch in a batch there is still repaired without the loss of a record.
func TestUnsavedEpochs(t *testing.T) {
	for _, closedFirst := range []bool{false, true} {
		m := vfs.NewMem()
		for life := range 4 {
			h := mustOpenHome(t, m)
			if life == 0 {
				ok(t, h.Create(topicOrders, 1, nil))
				ok(t, h.Create(topicTxn, 1, nil))
			}
			for i := 0; i < 3 && life < 3; i++ {
				_, err := h.Put(topicOrders, 0, -1, 0, 0, fmt.Sprint(life, i))
				ok(t, err)
			}
			if life == 0 && closedFirst {
				h.MustClose(t)
				continue
			}
			m = m.Kill()
			h.Abandon()
		}
		ok(t, store.WriteOffsets(m, homeDir, store.MarkFile, store.Offsets{{Topic: topicOrders}: 9}))
		if rep := checkHome(t, m); rep.Damage > 0 {
			t.Fatal(said(rep))
		}
		was := files(t, m, homeDir)
		name := homeDir + "/" + topicOrders + "-0/" + segment.Name(0, segment.LogSuffix)
		size := 12 + int(binary.BigEndian.Uint32(was[name][8:])) // of each batch
		want, _ := healed(t, "as it is", laidOut(t, was))
		// Offsets 0 to 8 have the epochs 1 1 1 2 2 2 3 3 3, and the metadata is at 4.
		for _, c := range []struct{ offset, epoch int }{{3, 4}, {4, 4}, {3, 99}, {4, 99}, {4, 0}, {5, 1}, {6, 0}, {0, 99}} {
			what := fmt.Sprintf("closed first %v, offset %d of epoch %d", closedFirst, c.offset, c.epoch)
			now := maps.Clone(was)
			now[name] = slices.Clone(was[name])
			binary.BigEndian.PutUint32(now[name][c.offset*size+12:], uint32(c.epoch))
			got, rep := healed(t, what, laidOut(t, now))
			if rep.Damage == 0 || !maps.EqualFunc(got, want, slices.Equal) {
				t.Errorf("%s: records %v, want %v\n%s", what, got, want, said(rep))
			}
		}
	}
}
