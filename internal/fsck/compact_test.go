package fsck

import (
	"errors"
	"fmt"
	"testing"

	"sekali/batch"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/storetest"
	"sekali/internal/vfs"
)

// fillTable writes a compacted topic: idempotent and plain producers, transactions of both outcomes, all codecs.
func (h *home) fillTable(from int) error {
	for i := from; i < from+90; i++ {
		pid, attrs := int64(i%4)-1, batch.Attrs(i%5)
		if i%3 == 0 {
			pid, attrs = 70+int64(i%2), attrs|batch.AttrTransactional
		}
		if _, err := h.Put("table", 0, pid, 0, attrs, values(fmt.Sprint("t", i), 1+i%6)...); err != nil {
			return err
		}
		if i%6 == 3 {
			for pid := int64(70); pid < 72; pid++ {
				if err := h.End("table", 0, pid, 0, i%4 == 1); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

var tableSettings = map[string]string{"cleanup.policy": "compact", "internal.segment.bytes": "4096",
	"index.interval.bytes": "400", "delete.retention.ms": "1000", "min.cleanable.dirty.ratio": "0"}

// TestCheckCompactionCutShort: a compaction that dies before any of the renames by which it puts segments into place
// has damaged nothing, and the next start ends or undoes it.
func TestCheckCompactionCutShort(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	h := mustOpenHome(t, m)
	if err := errors.Join(h.Create("table", 1, tableSettings), h.fillTable(0)); err != nil {
		t.Fatal(err)
	}
	h.Tick(70)
	h.MustClose(t)
	written := files(t, m, homeDir)
	cut := func(m *vfs.Mem) *vfs.Mem { return m.Crash(vfs.CrashPlan{}) }
	for _, end := range []func(*vfs.Mem) *vfs.Mem{(*vfs.Mem).Kill, cut} {
		renames := 0
		for dies := true; dies; renames++ {
			dies = dieCompacting(t, laidOut(t, written), renames+1, end)
		}
		if renames < 8 {
			t.Errorf("compaction ended after %d renames", renames-1)
		}
	}
}

// dieCompacting is a compaction that dies before a rename. False: it came to its end before.
func dieCompacting(t *testing.T, m *vfs.Mem, rename int, end func(*vfs.Mem) *vfs.Mem) (dies bool) {
	t.Helper()
	fs := vfs.Inject(m)
	h := mustOpenHome(t, fs)
	fs.Add(vfs.Rule{Op: "rename", Match: "*.swap", Nth: rename, Do: func() { dies = true }})
	fs.Add(vfs.Rule{Op: "rename", Match: "*.swap", Nth: rename, Times: -1, Err: errDead})
	h.Store.CleanDirtiest()
	after := end(m)
	h.Abandon()
	if rep := checkHome(t, after); rep.Damage > 0 {
		t.Fatalf("death before rename %d: %s", rename, said(rep))
	}
	mustOpenHome(t, after).MustClose(t)
	if rep := checkHome(t, after); rep.Damage+rep.Notes > 0 {
		t.Fatalf("death before rename %d, after a start: %s", rename, said(rep))
	}
	return dies
}

// TestCheckCompacted: check finds nothing to say of a log that was compacted again and again, its markers and
// tombstones gone in part, after a clean stop and after a process death.
func TestCheckCompacted(t *testing.T) {
	m := vfs.NewMem()
	h := mustOpenHome(t, m)
	if err := h.Create("table", 1, tableSettings); err != nil {
		t.Fatal(err)
	}
	cleaned := 0
	for round := range 4 {
		if err := h.fillTable(round * 90); err != nil {
			t.Fatal(err)
		}
		h.Tick(70)
		for h.Store.CleanDirtiest() {
			cleaned++
		}
	}
	l, err := h.Log("table", 0)
	if err != nil {
		t.Fatal(err)
	}
	if size := l.Size(); cleaned < 4 || size > 40<<10 {
		t.Fatalf("%d times compacted, %d bytes are left", cleaned, size)
	}
	dead := m.Kill()
	h.Abandon()
	if d := damages(checkHome(t, dead)); len(d) > 0 {
		t.Errorf("after a process death: %+v", d)
	}
	mustOpenHome(t, dead).MustClose(t)
	if d := damages(checkHome(t, dead)); len(d) > 0 {
		t.Errorf("after a clean stop: %+v", d)
	}
}

// TestCheckCompactedBefore: holes that compaction left under an earlier policy are no damage, and no reason to cut the
// log, where the file that tells of the compaction is damaged.
func TestCheckCompactedBefore(t *testing.T) {
	m := vfs.NewMem()
	h := mustOpenHome(t, m)
	if err := errors.Join(h.Create("table", 1, tableSettings), h.fillTable(0)); err != nil {
		t.Fatal(err)
	}
	h.Tick(70)
	if !h.Store.CleanDirtiest() {
		t.Fatal("nothing was compacted")
	}
	set := map[string]string{"cleanup.policy": "delete", "retention.ms": "-1"}
	if err := storetest.Alter(h.Store, h.Store.Catalog().ByName["table"].ID, set); err != nil {
		t.Fatal(err)
	}
	h.MustClose(t)
	written := files(t, m, homeDir)
	name := homeDir + "/" + store.CleanerFile
	written[name][len("0\n1\ntable 0 ")] ^= 1
	rep := checkHome(t, laidOut(t, written))
	if p := rep.Partitions[0]; rep.Damage != 1 || p.Damage > 0 || p.fix != nil {
		t.Error(said(rep))
	}
}

// TestCheckCompactedAcrossRoll: the snapshot of a roll in the middle of a transaction knows where that began; the check
// does not miss the batches in the log once compaction has dropped them.
func TestCheckCompactedAcrossRoll(t *testing.T) {
	for _, c := range []struct {
		bump   int16 // of the epoch at each end, as in transactions v2
		commit bool
	}{{0, false}, {0, true}, {1, false}, {1, true}} {
		m := vfs.NewMem()
		h := mustOpenHome(t, m)
		ok(t, h.Create("table", 1, tableSettings))
		for round := range int16(3) {
			for range 2 {
				_, err := h.Put("table", 0, 70, round*c.bump, batch.AttrTransactional, values("a", 1)...)
				ok(t, err)
			}
			for range 40 {
				_, err := h.Put("table", 0, -1, 0, 0, values("b", 3)...)
				ok(t, err)
			}
			h.Tick(1)
			ok(t, h.End("table", 0, 70, (round+1)*c.bump, c.commit))
		}
		if !h.Store.CleanDirtiest() {
			t.Fatal("nothing was compacted")
		}
		if rep := checkHome(t, m.Kill()); rep.Damage > 0 {
			t.Errorf("%+v: %s", c, said(rep))
		}
		h.Abandon()
	}
}
