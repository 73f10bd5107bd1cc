package fsck

import (
	"io"
	"path"
	"testing"

	"sekali/broker"
	"sekali/internal/storetest"
	"sekali/internal/vfs"
	"sekali/internal/wal"
	"sekali/store"
)

// cutWithRing is a directory after a power cut, whose records lie below the durable mark and in the ring alone.
func cutWithRing(t *testing.T) Options {
	t.Helper()
	m := vfs.NewMem()
	h := storetest.MustOpenHome(t, m, func(c *store.Config) { c.WAL, c.WALBytes = true, 1<<20 })
	if err := h.Create("t", 2, nil); err != nil {
		t.Fatal(err)
	}
	for i := range int32(6) {
		if _, err := h.Put("t", i%2, 7, 0, 0, "v"); err != nil {
			t.Fatal(err)
		}
	}
	h.Tick(3)
	o := Options{FS: m.Crash(vfs.CrashPlan{}), Dir: h.Store.Dir(), Config: broker.Defaults()}
	h.Abandon()
	return o
}

func TestCheckSeesWhatOnlyTheRingHolds(t *testing.T) {
	o := cutWithRing(t)
	before := storetest.Sum(storetest.Files(t, o.FS, o.Dir))
	rep, err := Check(o)
	if err != nil || rep.Damage > 0 || rep.Partitions[0].End != 3 || rep.Partitions[1].End != 3 {
		t.Fatalf("%+v, %v", rep, err)
	}
	if storetest.Sum(storetest.Files(t, o.FS, o.Dir)) != before {
		t.Fatal("the check has changed the directory")
	}
}

func TestRepairBesideARing(t *testing.T) {
	for lost, ends := range map[string][2]int{"t-0/00000000000000000000.log": {0, 3}, wal.RingFile: {0, 0}} {
		o := cutWithRing(t)
		if err := o.FS.Remove(path.Join(o.Dir, lost)); err != nil {
			t.Fatal(err)
		}
		for mended, tries := false, 0; !mended; tries++ {
			rep, err := Check(o)
			if err == nil {
				mended, err = Repair(o, rep, io.Discard, func() bool { return true })
			}
			if err != nil || rep.Damage == 0 || tries > 1 {
				t.Fatalf("without %s: %+v, %v", lost, rep, err)
			}
		}
		rep, err := Check(o)
		if features, _ := store.Features(o.FS, o.Dir); err != nil || features != nil {
			t.Fatalf("without %s: %v, %v", lost, features, err)
		}
		for i, p := range rep.Partitions {
			if int(p.Records) != ends[i] || p.End != 3 {
				t.Errorf("without %s: %+v", lost, p)
			}
		}
	}
}
