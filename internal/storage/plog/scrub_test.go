package plog

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"

	"pgregory.net/rapid"

	"sekali/batch"
	"sekali/internal/vfs"
	"sekali/pidmap"
	"sekali/segment"
)

// flip turns one bit of a stored file over, as rot does.
func flip(t testing.TB, fs vfs.FS, name string, at int64, bit int) {
	t.Helper()
	f, err := fs.OpenFile(path.Join(testDir, name), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b := make([]byte, 1)
	if _, err := f.ReadAt(b, at); err != nil {
		t.Fatal(err)
	}
	b[0] ^= 1 << bit
	if _, err := f.WriteAt(b, at); err != nil {
		t.Fatal(err)
	}
}

// copied is another disk with the files of the log as they are.
func copied(t testing.TB, from vfs.FS) *vfs.Mem {
	t.Helper()
	to := vfs.NewMem()
	names, err := from.ReadDir(testDir)
	err = errors.Join(err, to.MkdirAll(testDir, 0o755), to.SyncDir("/data"), to.SyncDir("/"))
	for _, name := range names {
		b, bad := vfs.ReadFile(from, path.Join(testDir, name))
		err = errors.Join(err, bad, vfs.WriteFileAtomic(to, testDir, name, b))
	}
	if err != nil {
		t.Fatal(err)
	}
	return to
}

// fetchBatch reads the one batch that holds offset.
func fetchBatch(l *Log, offset int64, committed, copies bool) (batch.View, error) {
	var f Fetch
	defer f.Release()
	err := l.Read(ReadIn{From: offset, BytesMax: 1, AtLeast1: true, Committed: committed, Copy: copies}, &f)
	if err != nil || len(f.Parts) == 0 {
		return nil, err
	}
	return bytes.Clone(f.Parts[0]), nil
}

// mixed fills a log with several segments: plain and transactional batches, markers, three start epochs.
func mixed(r *rig) (want map[int64]batch.View) {
	r.t.Helper()
	for start := range int32(3) {
		for i := range int32(12) {
			r.p(1, 0, start*36+i*3, 3)
			if i%4 != 0 {
				continue
			}
			ask := in(values(5, 0, start*3+i/4, batch.AttrTransactional, "txn"))
			_, err := r.log.Append(ask)
			if rej := (*RejectError)(nil); errors.As(err, &rej) {
				ask.Guard = rej.Decision.Guard
				_, err = r.log.Append(ask)
			}
			if err == nil {
				_, err = r.log.AppendMarker(0, batch.Marker{PID: 5, CoordEpoch: 1, Commit: i == 0, Time: testWall}, false)
			}
			if err != nil {
				r.t.Fatal(err)
			}
			r.sync()
		}
		r.restart()
	}
	want = map[int64]batch.View{}
	for at := int64(0); at < r.log.Offsets().High; {
		v, err := fetchBatch(r.log, at, false, false)
		if err != nil {
			r.t.Fatal(err)
		}
		for ; at <= v.LastOffset(); at++ {
			want[at] = v
		}
	}
	return want
}

// TestFlippedBitsAfterRestart: wherever a bit of a log is flipped while it is closed, nothing but what was written is
// served, to no kind of reader; what is refused is the batch that holds the bit, and no more than lies between two
// index entries; everything else is served, and the log takes appends. Damage in what a start has to read keeps the log
// closed.
func TestFlippedBitsAfterRestart(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Config.SegmentBytes, o.Config.IndexInterval = 1500, 400 })
	want := mixed(r)
	r.close()
	var logs []string
	names, err := r.fs.ReadDir(testDir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if strings.HasSuffix(name, segment.LogSuffix) {
			logs = append(logs, name)
		}
	}
	clean, marks, opened, tried := r.mem, maps.Clone(r.marks.at), 0, 0
	for _, name := range logs {
		st, err := clean.Stat(path.Join(testDir, name))
		if err != nil {
			t.Fatal(err)
		}
		for at := int64(0); at < st.Size; at += 41 {
			tried++
			what := fmt.Sprintf("%s, bit %d of byte %d", name, tried%8, at)
			r.mem, r.marks.at = copied(t, clean), maps.Clone(marks)
			r.fs, r.ev.faults = r.mem, nil
			flip(t, r.mem, name, at, tried%8)
			if err := r.tryOpen(true); err != nil {
				if !Corrupt(err) {
					t.Fatalf("%s: %v", what, err)
				}
				continue
			}
			r.sync()
			opened++
			r.refused(what, want)
			r.log.Close()
		}
	}
	if len(logs) < 4 || opened < tried/2 {
		t.Fatalf("%d of %d damaged logs could be opened, %d segments", opened, tried, len(logs))
	}
}

// refused reads every offset in every way and holds it against what was written.
func (r *rig) refused(what string, want map[int64]batch.View) {
	r.t.Helper()
	bad := map[int64]bool{}
	for at, v := range want {
		for way := range 4 {
			got, err := fetchBatch(r.log, at, way&1 != 0, way&2 != 0)
			if damaged(err) {
				bad[v.BaseOffset()] = true
				continue
			}
			if err != nil || !bytes.Equal(got, v) {
				r.t.Fatalf("%s: offset %d, way %d: %v, %v", what, at, way, got, err)
			}
		}
	}
	told := 0
	for _, f := range r.ev.faulted() {
		if strings.HasPrefix(f, "checksum: ") {
			told++
		}
	}
	if len(bad) == 0 || len(bad) > 6 || told != 1 {
		r.t.Fatalf("%s: batches %v are refused, told %v", what, bad, r.ev.faulted())
	}
	if out, err := r.p(9, 0, 0, 1); err != nil || out.Base != int64(len(want)) {
		r.t.Fatalf("%s: an append: %+v, %v", what, out, err)
	}
}

// scrub verifies all of a log anew that nobody has damaged.
func (r *rig) scrub(t *rapid.T) {
	if r.log.Err() != nil {
		return
	}
	r.log.VerifyAnew()
	err := r.log.Scrub(0, func(_, _ int64) bool { return true })
	if left, damaged := r.log.Unverified(); err != nil || left != 0 || damaged != 0 {
		t.Fatalf("%v, %d bytes left, %d damaged: %v", err, left, damaged, r.ev.faulted())
	}
}

// TestScrub finds what nobody reads, a piece at a time, and passes over what retention took meanwhile. Who reads up to
// the damage gets all that lies before it.
func TestScrub(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Config.SegmentBytes = 600 })
	for i := range int32(40) {
		r.p(1, 0, i*2, 2)
	}
	r.close()
	flip(t, r.fs, logName(0), 70, 3)
	r.open(true)
	before, _ := r.log.Unverified()
	if before == 0 || before > r.log.Size() {
		t.Fatalf("%d of %d bytes are unverified", before, r.log.Size())
	}
	pieces, bytes := 0, int64(0)
	twoPieces := func(_, n int64) bool { pieces++; bytes += n; return pieces < 2 }
	if err := r.log.Scrub(0, twoPieces); err != nil || pieces != 2 {
		t.Fatalf("%d pieces, %v", pieces, err)
	}
	if left, damaged := r.log.Unverified(); left != before-bytes || damaged == 0 {
		t.Fatalf("%d bytes left after %d of %d, %d damaged", left, bytes, before, damaged)
	}
	if f := r.ev.faulted(); len(f) != 1 || !strings.Contains(f[0], logName(0)) {
		t.Fatalf("told %v", f)
	}
	err := r.log.Scrub(0, func(_, _ int64) bool {
		if pieces++; pieces == 4 {
			if err := r.log.DeleteBefore(30); err != nil {
				t.Fatal(err)
			}
			r.log.Tick(testWall)
		}
		return true
	})
	if left, damaged := r.log.Unverified(); err != nil || left != 0 || damaged != 0 {
		t.Fatalf("%v, %d bytes left, %d damaged", err, left, damaged)
	}
}

// TestDamagedOriginal: an old duplicate whose original is damaged stays proven, and its producer goes on.
func TestDamagedOriginal(t *testing.T) {
	r := newRig(t)
	for i := range int32(20) {
		r.p(1, 0, i*2, 2)
	}
	r.restart()
	r.run(1, []step{{"an old one", 0, 2, 2, 2, true, ok}})
	r.close()
	flip(t, r.fs, logName(0), int64(len(numbered(1, 0, 0, 2)))+65, 0)
	r.open(true)
	r.run(1, []step{
		{"the damaged one", 0, 2, 2, 0, false, pidmap.DuplicateOld},
		{"its neighbour", 0, 4, 2, 4, true, ok},
		{"the next", 0, 40, 2, 40, false, ok},
	})
}

// TestCleanStopsAtDamage: compaction copies no damage under a new checksum. The log goes on, what lies before the
// damage is compacted, and it is told once.
func TestCleanStopsAtDamage(t *testing.T) {
	r := newRig(t, compactedOptions)
	for i := range 60 {
		b := batch.Builder{BaseTime: testWall}
		b.Add(batch.Record{Key: []byte{byte(i % 3)}, Value: fmt.Append(nil, "value ", i)})
		if _, err := r.log.Append(in(b.Done(0, -1, -1, -1))); err != nil {
			t.Fatal(err)
		}
		r.sync()
	}
	r.close()
	names, err := r.fs.ReadDir(testDir)
	if err != nil {
		t.Fatal(err)
	}
	names = slices.DeleteFunc(names, func(n string) bool { return !strings.HasSuffix(n, segment.LogSuffix) })
	flip(t, r.fs, names[2], 100, 1)
	r.open(true)
	in := CleanIn{Now: r.clk.Wall(), Keys: 100}
	if _, err := r.log.Clean(in); !damaged(err) {
		t.Fatalf("compaction of damage: %v", err)
	}
	for range 3 {
		if _, err := r.log.Clean(in); err != nil {
			t.Fatal(err)
		}
	}
	first, err := fetchBatch(r.log, 0, false, false)
	if err != nil || first.BaseOffset() == 0 {
		t.Fatalf("nothing was compacted: %v, %v", first, err)
	}
	if f := r.ev.faulted(); len(f) != 1 || !strings.Contains(f[0], names[2]) {
		t.Fatalf("told %v", f)
	}
	if _, err := r.p(1, 0, 0, 1); err != nil {
		t.Fatal(err)
	}
}

// TestUnreadable: what the disk does not give is refused, not taken for damage for good: the next scrub tries again,
// and the log serves all the while. Damage stays.
func TestUnreadable(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Config.SegmentBytes = 600 })
	for i := range int32(40) {
		r.p(1, 0, i*2, 2)
	}
	inj := r.inject()
	flip(t, r.mem, logName(0), 70, 3)
	scrub := func() (damaged int64) {
		if err := r.log.Scrub(0, func(_, _ int64) bool { return true }); err != nil {
			t.Fatal(err)
		}
		_, damaged = r.log.Unverified()
		return damaged
	}
	inj.Add(vfs.Rule{Op: "readat", Match: "*.log", Err: errIO})
	if _, err := fetchBatch(r.log, 10, false, false); !damaged(err) || !errors.Is(err, syscall.EIO) {
		t.Fatalf("%v", err)
	}
	if _, err := r.p(1, 0, 80, 2); err != nil {
		t.Fatal(err)
	}
	if n := scrub(); n < r.log.Size()/2 {
		t.Fatalf("%d bytes cannot be read", n)
	}
	inj.Clear()
	if n := scrub(); n == 0 || n > 200 {
		t.Fatalf("%d bytes are damaged", n)
	}
	if _, err := fetchBatch(r.log, 0, false, false); !damaged(err) || errors.Is(err, syscall.EIO) {
		t.Fatalf("the damaged batch: %v", err)
	}
	if v, err := fetchBatch(r.log, 10, false, false); err != nil || v.BaseOffset() != 10 {
		t.Fatalf("%v", err)
	}
}

// TestCleanOutsideTheChecksum: an offset or leader epoch that is not the one a batch was written with ends a compaction
// too. By a larger offset its records would push out those that are newer.
func TestCleanOutsideTheChecksum(t *testing.T) {
	for _, c := range []struct {
		what    string
		at, bit int
		again   bool // the log was closed and opened since it was written
	}{{"offset", 7, 6, true}, {"leader epoch", 15, 1, true}, {"offset written just now", 7, 6, false}} {
		r := newRig(t, compactedOptions)
		for i := range 60 {
			b := batch.Builder{BaseTime: testWall}
			b.Add(batch.Record{Key: []byte{byte(i % 3)}, Value: fmt.Append(nil, "value ", i)})
			if _, err := r.log.Append(in(b.Done(0, -1, -1, -1))); err != nil {
				t.Fatal(err)
			}
			r.sync()
		}
		r.clk.Advance(checkpointAge)
		r.ticks(4)
		name := segment.Name(0, segment.LogSuffix)
		b, err := vfs.ReadFile(r.fs, path.Join(testDir, name))
		if err != nil {
			t.Fatal(err)
		}
		last := 0
		for rest := b; len(rest) > 0; {
			last = len(b) - len(rest)
			if _, rest, err = batch.Next(rest); err != nil {
				t.Fatal(err)
			}
		}
		if c.again {
			r.restart()
		}
		flip(t, r.fs, name, int64(last+c.at), c.bit)
		if _, err := r.log.Clean(CleanIn{Now: r.clk.Wall(), Keys: 100}); !damaged(err) {
			t.Errorf("%s: %v", c.what, err)
		}
	}
}
