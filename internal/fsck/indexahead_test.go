package fsck

import (
	"encoding/binary"
	"testing"

	"sekali/index"
	"sekali/internal/broker/settings"
	"sekali/internal/vfs"
)

// The index is flushed with the entries of batches above the recovery point, and a power cut may take just those.
func TestIndexAheadOfALogThatEndsAtItsRecoveryPoint(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	h := mustOpenHome(t, m)
	ok(t, h.Create("t", 2, nil))
	for i := range int32(6) {
		_, err := h.Put("t", i%2, 7, 0, 0, "v")
		ok(t, err)
	}
	h.Tick(70)
	o := Options{FS: m.Crash(vfs.CrashPlan{}), Dir: h.Store.Dir(), Config: settings.Defaults()}
	h.Abandon()
	addEntries := func() {
		change(t, o, "t-0/00000000000000000000.index", func(b []byte) []byte {
			return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, 3), 5000)
		})
		change(t, o, "t-0/00000000000000000000.txnindex", func(b []byte) []byte {
			return index.AppendTxnIndex(b, []index.AbortedTxn{{PID: 8, First: 3, Last: 4, Stable: 5}})
		})
	}
	addEntries()
	if rep := checkHome(t, o.FS); rep.Damage > 0 || rep.Partitions[0].Recovery != 3 {
		t.Fatal(said(rep))
	}
	served(t, o)
	addEntries()
	if rep := checkHome(t, o.FS); rep.Damage < 2 {
		t.Fatal("after a clean shutdown: ", said(rep))
	}
}
