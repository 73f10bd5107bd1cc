package fsck

import (
	"errors"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"sekali/internal/broker/settings"
	"sekali/internal/storage/store"
	"sekali/internal/storage/wal"
	"sekali/internal/testkit/storetest"
	"sekali/internal/vfs"
	"sekali/meta"
)

// cutWithRing is a directory after a power cut, whose records lie below the durable mark and in the ring alone.
func cutWithRing(t *testing.T) Options {
	t.Helper()
	m := vfs.NewMem()
	h := mustOpenHome(t, m, func(c *store.Config) { c.WAL, c.WALBytes = true, 1<<20 })
	ok(t, h.Create("t", 2, nil))
	for i := range int32(6) {
		if _, err := h.Put("t", i%2, 7, 0, 0, "v"); err != nil {
			t.Fatal(err)
		}
	}
	h.fileMarks(t)
	o := Options{FS: m.Crash(vfs.CrashPlan{}), Dir: h.Store.Dir(), Config: settings.Defaults()}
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

// change replaces a file of the directory by what fn makes of it, and removes it for nil.
func change(t *testing.T, o Options, name string, fn func([]byte) []byte) {
	t.Helper()
	name = path.Join(o.Dir, name)
	b, err := vfs.ReadFile(o.FS, name)
	ok(t, err)
	if b = fn(b); b == nil {
		ok(t, o.FS.Remove(name))
		return
	}
	ok(t, vfs.WriteFileAtomic(o.FS, path.Dir(name), path.Base(name), b))
}

func removed([]byte) []byte { return nil }

func flipped(at int) func([]byte) []byte {
	return func(b []byte) []byte { b[at] ^= 1; return b }
}

// repairFully repairs until nothing is left to repair.
func repairFully(t *testing.T, o Options) {
	t.Helper()
	for done, tries := false, 0; !done; tries++ {
		rep, err := Check(o)
		ok(t, err)
		if rep.Damage == 0 || tries > 1 {
			t.Fatal(said(rep))
		}
		done, err = Repair(o, rep, io.Discard, func() bool { return true })
		ok(t, err)
	}
}

// served starts and stops a store on the directory, and returns the records of each partition. Both end at offset 3.
func served(t *testing.T, o Options) (records [2]int64) {
	t.Helper()
	mustOpenHome(t, o.FS).MustClose(t)
	rep := checkHome(t, o.FS)
	for i, p := range rep.Partitions {
		if records[i] = p.Records; p.End != 3 || rep.Damage > 0 {
			t.Fatal(said(rep))
		}
	}
	return records
}

func TestRepairBesideARing(t *testing.T) {
	for name, c := range map[string]struct {
		how     func([]byte) []byte
		records [2]int64
	}{
		"t-0/00000000000000000000.log": {removed, [2]int64{0, 3}},
		"t-0/" + store.TopicIDFile:     {removed, [2]int64{3, 3}},
		"t-1/" + store.TopicIDFile:     {flipped(25), [2]int64{3, 3}},
		store.FeaturesFile:             {removed, [2]int64{3, 3}},
		store.FormatFile:               {flipped(3), [2]int64{3, 3}},
		meta.LogName:                   {removed, [2]int64{3, 3}},
		wal.ControlFile:                {removed, [2]int64{0, 0}},
		wal.RingFile:                   {flipped(120), [2]int64{2, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			o := cutWithRing(t)
			change(t, o, name, c.how)
			repairFully(t, o)
			if got := served(t, o); got != c.records {
				t.Fatalf("%v records, want %v", got, c.records)
			}
		})
	}
}

// The repair of one partition leaves the records of another in the ring, although they have no place just now.
func TestRepairOfOnePartitionKeepsTheRing(t *testing.T) {
	o := cutWithRing(t)
	change(t, o, "t-0/00000000000000000000.log", removed)
	ok(t, o.FS.Rename(o.Dir+"/t-1", "/away"))
	o.Only = []string{"t-0"}
	repairFully(t, o)
	ok(t, o.FS.Rename("/away", o.Dir+"/t-1"))
	if got := served(t, o); got != [2]int64{0, 3} {
		t.Fatal(got)
	}
}

// A damaged round above the durable mark takes its partition offline, so the check must find and the repair cover it.
func TestCheckFindsLossAboveTheMark(t *testing.T) {
	o := cutWithRing(t)
	ok(t, store.WriteOffsets(o.FS, o.Dir, store.MarkFile, store.Offsets{}))
	change(t, o, wal.RingFile, flipped(4*wal.BlockBytes+120))
	if rep := checkHome(t, o.FS); !strings.Contains(said(rep), "below 3 were acknowledged (says "+wal.RingFile) {
		t.Fatal(said(rep))
	}
	repairFully(t, o)
	if got := served(t, o); got != [2]int64{2, 3} {
		t.Fatal(got)
	}
}

func TestLostRingMarksEveryReplica(t *testing.T) {
	o := Options{FS: nodeHome(t), Dir: homeDir, Config: settings.Defaults()}
	ok(t, store.WriteFeatures(o.FS, o.Dir, "cluster", "wal"))
	repairFully(t, o)
	replicas, err := store.ReadReplicas(o.FS, o.Dir)
	ok(t, err)
	if marks := slices.Collect(maps.Values(replicas.Copies)); !slices.Equal(marks, []bool{true, true}) {
		t.Fatal(replicas.Copies)
	}
}

func TestDumpOfARing(t *testing.T) {
	o := cutWithRing(t)
	shows := func(name string, with DumpOptions, text string, times int) error {
		t.Helper()
		var out strings.Builder
		err := Dump(o.FS, path.Join(o.Dir, name), &out, with)
		if strings.Count(out.String(), text) != times {
			t.Errorf("%s: want %q %d times: %v\n%s", name, text, times, err, &out)
		}
		return err
	}
	const log = "t-1/00000000000000000000.log"
	ok(t, shows(wal.ControlFile, DumpOptions{}, "ring_bytes=1048576 first_round=1", 1))
	ok(t, shows(wal.RingFile, DumpOptions{JSON: true}, `"partition":1,"segment":"`+log, 3))
	ok(t, shows(wal.RingFile, DumpOptions{Records: true}, "value=v", 6))
	ok(t, shows(log, DumpOptions{Records: true, StoppedDir: o.Dir}, "value=v", 3))
	ok(t, shows(log, DumpOptions{Records: true}, "value=v", 0))
	change(t, o, wal.RingFile, flipped(wal.BlockBytes+120))
	err := shows(wal.RingFile, DumpOptions{}, "valid=false", 1)
	if damage, _ := errors.AsType[*DamageError](err); damage == nil || damage.pos != wal.BlockBytes {
		t.Fatal(err)
	}
}

func TestRepairKeepsWhatIsLeftOfAShortenedRing(t *testing.T) {
	o := cutWithRing(t)
	change(t, o, wal.RingFile, func(b []byte) []byte { return b[:4*wal.BlockBytes] })
	if rep := checkHome(t, o.FS); !strings.Contains(said(rep), "it lacks its last") {
		t.Fatal(said(rep))
	}
	repairFully(t, o)
	if got := served(t, o); got != [2]int64{2, 2} {
		t.Fatal(got)
	}
}

func TestCheckNamesATornRound(t *testing.T) {
	o := cutWithRing(t)
	change(t, o, wal.RingFile, flipped(5*wal.BlockBytes+120))
	if rep := checkHome(t, o.FS); !strings.Contains(said(rep), "records of t-1 up to offset 2") {
		t.Fatal(said(rep))
	}
}

func TestCheckSeesNoOldBatchOfARecycledFile(t *testing.T) {
	m := vfs.NewMem()
	h := mustOpenHome(t, m, func(c *store.Config) { c.WAL, c.WALBytes, c.Recycle = true, 1<<20, true })
	ok(t, h.Create("t", 1, map[string]string{"internal.segment.bytes": "17000", "retention.bytes": "17000"}))
	for range 14 {
		h.Tick(2)
		_, err := h.Put("t", 0, 7, 0, 0, strings.Repeat("x", 4000))
		ok(t, err)
	}
	o := Options{FS: m.Crash(vfs.CrashPlan{}), Dir: h.Store.Dir(), Config: settings.Defaults()}
	h.Abandon()
	last := wal.SegmentPath(path.Join(o.Dir, "t-0"), 12)
	if st, err := o.FS.Stat(last); err != nil || st.Size < 17000 {
		t.Fatalf("the last segment is not recycled: %+v, %v", st, err)
	}
	before := storetest.Sum(storetest.Files(t, o.FS, o.Dir))
	rep, err := Check(o)
	if err != nil || rep.Damage > 0 || rep.Partitions[0].End != 14 || strings.Contains(said(rep), "torn") {
		t.Fatalf("%s, %v", said(rep), err)
	}
	ok(t, Dump(o.FS, last, io.Discard, DumpOptions{}))
	if storetest.Sum(storetest.Files(t, o.FS, o.Dir)) != before {
		t.Fatal("the check has changed the directory")
	}
}
