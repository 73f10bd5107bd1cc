package plog

import (
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"sekali/batch"
	"sekali/internal/vfs"
	"sekali/segment"
)

// copyImage writes an image into a directory of its own and opens it as a start would after a crash.
func copyImage(t rapid.TB, r *rig, image *Image) *rig {
	to := &rig{t: r.t, mem: vfs.NewMem(), clk: r.clk, sh: r.sh, o: r.o, marks: marks{at: map[MarkKind]int64{}}}
	to.fs, to.o.FS = to.mem, to.mem
	to.o.Events, to.o.Persist = &to.ev, to.marks.persist
	to.o.Epoch++
	if err := to.mem.MkdirAll(testDir, 0o755); err != nil {
		t.Fatal(err)
	}
	recovery, err := image.Files(func(name string, size int64, content io.Reader) error {
		b, err := io.ReadAll(content)
		if err != nil || int64(len(b)) != size {
			t.Fatalf("%s: %d bytes, announced %d, %v", name, len(b), size, err)
		}
		f, err := to.mem.OpenFile(path.Join(testDir, name), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o644)
		if err != nil {
			return err
		}
		if _, err := f.WriteAt(b, 0); err != nil {
			return err
		}
		return f.Close()
	})
	if err != nil {
		t.Fatalf("copy: %v", err)
	}
	maps.Copy(to.marks.at, map[MarkKind]int64{
		MarkDurable: image.End, MarkRecovery: recovery, MarkStart: image.Start, MarkClean: image.FirstDirty,
	})
	if err := to.tryOpen(false); err != nil {
		t.Fatalf("the copy does not open: %v", err)
	}
	if to.rep.Cut.Bytes > 0 || len(to.rep.Removed) > 0 || len(to.ev.faulted()) > 0 {
		t.Fatalf("the copy was repaired: %+v, %v", to.rep, to.ev.faulted())
	}
	return to
}

// imaged is a log beside its model with an image that may be held at the moment, and the model of then.
type imaged struct {
	*model
	image *Image
	then  model
	taken int
}

func (m *imaged) take(t *rapid.T) {
	if m.image != nil {
		m.copy(t)
	}
	all, err := Images([]*Log{m.rig.log})
	if err != nil {
		t.Fatal(err)
	}
	m.image, m.then = all[0], *m.model
	m.then.all = slices.Clone(m.all)
}

// copy makes a log of the image, whatever has happened since, and holds it against the model of the moment.
func (m *imaged) copy(t *rapid.T) {
	if m.image == nil {
		return
	}
	to := copyImage(t, m.rig, m.image)
	m.image.Release()
	m.image.Release()
	m.image = nil
	m.taken++
	was := m.then
	was.rig, was.waits, was.high = to, nil, was.end()
	to.sync()
	was.check(t)
	was.sameProducers(t)
	to.close()
}

// TestImage: a copy of an image is the log as it was at the moment of the image, with producers, transactions and
// leader epochs, whatever was appended, rolled, flushed and deleted before it was copied (I4, I6, I11, I14).
func TestImage(t *testing.T) {
	taken := 0
	rapid.Check(t, func(rt *rapid.T) {
		m := &imaged{model: &model{rig: newRig(t, func(o *Options) { o.Config.SegmentBytes = 700 }), t: rt}}
		rt.Repeat(map[string]func(*rapid.T){
			"": m.check, "append": m.append, "append2": m.append, "gather": m.gather, "retry": m.retry,
			"txn": m.txnAppend, "marker": m.marker, "beginRound": m.beginRound, "endRound": m.endRound, "tick": m.tick,
			"tick2": m.tick, "deleteRecords": m.deleteRecords, "retention": m.retention, "image": m.take, "copy": m.copy,
		})
		m.copy(rt)
		if m.pending != nil {
			m.endRound(rt)
		}
		m.rig.close()
		taken += m.taken
	})
	if taken == 0 {
		t.Error("no image was ever copied")
	}
}

// TestImageCompacted: the same for a compacted log. While the image is held nothing is compacted, and afterwards it is.
func TestImageCompacted(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		m := newCompacted(rt, newRig(t, compactedOptions))
		rt.Repeat(map[string]func(*rapid.T){
			"": m.check, "append": m.append, "append2": m.append, "append3": m.append, "txn": m.txnAppend,
			"marker": m.marker, "sync": m.sync, "tick": m.tick, "tick2": m.tick, "clean": m.clean, "clean2": m.clean,
			"copy": m.copy,
		})
		m.mustClean(rt)
		m.copy(rt)
		m.rig.close()
	})
}

func (m *compacted) copy(t *rapid.T) {
	m.sync(t)
	all, err := Images([]*Log{m.rig.log})
	if err != nil {
		t.Fatal(err)
	}
	was := *m
	if d := m.rig.log.Dirt(m.rig.clk.Wall()); d != (Dirt{}) {
		t.Fatalf("%+v is offered to compaction", d)
	}
	if out, err := m.rig.log.Clean(CleanIn{Now: m.rig.clk.Wall(), Keys: 100}); err != nil || out.Read > 0 {
		t.Fatalf("compacted under the image: %+v, %v", out, err)
	}
	was.rig = copyImage(t, m.rig, all[0])
	all[0].Release()
	was.rig.sync()
	was.check(t)
	was.rig.close()
}

// TestImageDamage: a damaged batch is not copied as if it were whole, and a log that went down fails the copy.
func TestImageDamage(t *testing.T) {
	r := newRig(t)
	for i := range int32(3) {
		if _, err := r.p(1, 0, i, 1); err != nil {
			t.Fatal(err)
		}
	}
	drain := func(_ string, _ int64, content io.Reader) error { _, err := io.Copy(io.Discard, content); return err }
	all, err := Images([]*Log{r.log})
	if err != nil {
		t.Fatal(err)
	}
	name := path.Join(testDir, segment.Name(0, segment.LogSuffix))
	f, err := r.mem.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte{0xff}, 80); err != nil {
		t.Fatal(err)
	}
	if _, err := all[0].Files(drain); !Corrupt(err) {
		t.Fatalf("a damaged segment: %v", err)
	}
	r.close()
	if _, err := all[0].Files(drain); err == nil || Corrupt(err) {
		t.Fatalf("a closed log: %v", err)
	}
	all[0].Release()
	if _, err := Images([]*Log{r.log}); err == nil {
		t.Fatal("an image of a closed log")
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestImageRefused: what readers are refused, because offset or leader epoch of a batch are not those it was written
// with, fails the copy too, though every checksum in it is right.
func TestImageRefused(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Config.SegmentBytes, o.Config.IndexInterval = 1500, 400 })
	mixed(r)
	r.close()
	name := segment.Name(0, segment.LogSuffix)
	b, err := vfs.ReadFile(r.mem, path.Join(testDir, name))
	if err != nil {
		t.Fatal(err)
	}
	last := int64(0) // position of the last batch
	for rest := b; len(rest) > 0; {
		v, next, err := batch.Next(rest)
		if err != nil {
			t.Fatal(err)
		}
		last, rest = int64(len(b)-len(next)-len(v)), next
	}
	for _, c := range []struct {
		what string
		at   int64
		bit  int
	}{{"leader epoch", 15, 0}, {"offset", last + 7, 6}} {
		r.open(true)
		if err := r.log.Scrub(0, func(_, _ int64) bool { return true }); err != nil {
			t.Fatal(err)
		}
		flip(t, r.mem, name, c.at, c.bit) // of what was sound a moment ago
		all, err := Images([]*Log{r.log})
		if err != nil {
			t.Fatal(err)
		}
		_, err = all[0].Files(func(_ string, _ int64, in io.Reader) error { _, err := io.Copy(io.Discard, in); return err })
		if !damaged(err) {
			t.Errorf("%s: %v", c.what, err)
		}
		all[0].Release()
		flip(t, r.mem, name, c.at, c.bit)
		r.close()
	}
}
