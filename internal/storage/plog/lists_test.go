package plog

import (
	"bytes"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"testing"

	"sekali/batch"
	"sekali/internal/storage/offsetlist"
	"sekali/segment"
)

// holedRig is a log that compaction has left with dense segments, and with holes of many widths.
func holedRig(t *testing.T) *rig {
	r := newRig(t, compactedOptions)
	for i := range 120 {
		key := "often"
		if i < 25 || i%7 == 0 || i%11 == 0 {
			key = fmt.Sprint(i)
		}
		produceKey(r, key)
	}
	compact(r)
	return r
}

func produceKey(r *rig, key string) {
	b := batch.Builder{BaseTime: testWall + r.log.Offsets().End}
	b.Add(batch.Record{Key: []byte(key), Value: []byte("v")})
	if _, err := r.log.Append(in(b.Done(0, -1, -1, -1))); err != nil {
		r.t.Fatal(err)
	}
}

func compact(r *rig) {
	if err := r.sync(); err != nil {
		r.t.Fatal(err)
	}
	r.restart() // which takes the recovery point to the end
	if c, err := r.log.Clean(CleanIn{Now: r.clk.Wall(), Keys: 1000}); err != nil || c.Removed == 0 {
		r.t.Fatalf("%+v, %v", c, err)
	}
}

func joined(all []storedBatch) (b []byte) {
	for _, s := range all {
		b = append(b, s.View...)
	}
	return b
}

func listFiles(r *rig) []string {
	names, err := r.fs.ReadDir(testDir)
	if err != nil {
		r.t.Fatal(err)
	}
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, offsetlist.Prefix) })
}

// inAHole returns a batch whose offset stays within a hole if its lowest bit turns over.
func inAHole(r *rig, all []storedBatch) storedBatch {
	for i := 1; i+1 < len(all); i++ {
		if base := all[i].BaseOffset(); base > all[i-1].BaseOffset()+1 && base+1 < all[i+1].BaseOffset() {
			return all[i]
		}
	}
	r.t.Fatal("no batch lies between two holes")
	return storedBatch{}
}

func scrub(r *rig) {
	if err := r.log.Scrub(0, func(_, _ int64) bool { return true }); err != nil {
		r.t.Fatal(err)
	}
}

func TestNoReaderGetsAnOffsetThatMovedWithinAHole(t *testing.T) {
	r := holedRig(t)
	all, restored := storedBatches(r), 0
	for victim, at := range all {
		for n := 0; n < 4*len(readers) && at.BaseOffset() < r.log.active.ID().Base; n++ {
			bit, how, first := n%4, readers[n%len(readers)], max(victim-n%3, 0)
			if how.SkipEmpty && at.Count() == 0 {
				continue // a run of empty batches is read only once
			}
			flip(t, r.fs, at.file, at.pos+7, bit)
			r.ev.faults = nil
			got, err := readOn(r.log, how, all[first].BaseOffset())
			served := slices.DeleteFunc(slices.Clone(all[first:]), func(b storedBatch) bool {
				return how.SkipEmpty && b.Count() == 0
			})
			want, right := joined(served), bytes.Equal(joined(storedBatches(r)), joined(all))
			if !bytes.HasPrefix(want, got) || err == nil && len(got) < len(want) || err != nil && !damaged(err) ||
				len(r.ev.faulted()) == 0 || right && err != nil && !how.Later {
				t.Fatalf("bit %d of offset %d, read as %+v from %d: %d of %d bytes, right: %t, %v; told %v", bit, at.BaseOffset(),
					how, all[first].BaseOffset(), len(got), len(want), bytes.HasPrefix(want, got), err, r.ev.faulted())
			}
			if restored++; !right {
				if list, _ := r.log.lists.of(r.log.segs[r.log.view.Load().floor(at.BaseOffset())]); !list.Dense() {
					t.Fatalf("bit %d of offset %d was not restored", bit, at.BaseOffset())
				}
				flip(t, r.fs, at.file, at.pos+7, bit)
				restored--
			}
			r.log.VerifyAnew()
			scrub(r)
		}
	}
	if restored == 0 {
		t.Fatal("no offset was restored")
	}
}

// A start compares indexes with batches, and may rebuild one from the wrong offset.
func TestAnOffsetThatMovedBeforeAStartIsRestored(t *testing.T) {
	r := holedRig(t)
	all, tried := storedBatches(r), 0
	for i := 1; i+1 < len(all); i++ {
		at, base := all[i], all[i].BaseOffset()^1
		if base <= all[i-1].LastOffset() || base >= all[i+1].BaseOffset() || all[i+1].file != at.file || at.pos == 0 {
			continue
		}
		tried++
		flip(t, r.fs, at.file, at.pos+7, 0)
		for range 2 {
			r.restart()
			if got, err := readOn(r.log, readers[0], at.BaseOffset()); err != nil || !bytes.Equal(got, joined(all[i:])) {
				t.Fatalf("offset %d: %d of %d bytes, %v; told %v", at.BaseOffset(), len(got), len(joined(all[i:])), err,
					r.ev.faulted())
			}
		}
	}
	if tried < 5 {
		t.Fatalf("only %d batches can move", tried)
	}
}

func TestAnOffsetThatLeftItsHoleIsRestoredByTheScrub(t *testing.T) {
	r := holedRig(t)
	all := storedBatches(r)
	at := inAHole(r, all)
	flip(t, r.fs, at.file, at.pos+5, 3)
	r.log.VerifyAnew()
	if _, err := readOn(r.log, readers[0], at.BaseOffset()); !damaged(err) {
		t.Fatalf("before the scrub: %v", err)
	}
	scrub(r)
	if got, err := readOn(r.log, readers[0], all[0].BaseOffset()); err != nil || !bytes.Equal(got, joined(all)) {
		t.Fatalf("after the scrub: %d of %d bytes, %v", len(got), len(joined(all)), err)
	}
}

func TestEveryUseOfABatchRestoresItsOffset(t *testing.T) {
	for name, use := range map[string]func(*rig, storedBatch){
		"read after a restart": func(r *rig, at storedBatch) {
			r.restart()
			if got, err := readOn(r.log, readers[0], at.BaseOffset()); err != nil || !bytes.HasPrefix(got, at.View) {
				r.t.Fatalf("%x, %v", got, err)
			}
		},
		"scrub": func(r *rig, _ storedBatch) {
			r.log.VerifyAnew()
			scrub(r)
		},
		"lookup by time": func(r *rig, at storedBatch) {
			if offset, _, err := r.log.OffsetForTime(at.MaxTime()); offset != at.BaseOffset() || err != nil {
				r.t.Fatalf("offset %d, %v", offset, err)
			}
		},
		"compaction": func(r *rig, _ storedBatch) {
			for range 40 {
				produceKey(r, "often")
			}
			compact(r)
		},
		"image": func(r *rig, at storedBatch) {
			m, err := r.log.Image()
			if err != nil {
				r.t.Fatal(err)
			}
			defer m.Release()
			files := map[string][]byte{}
			_, err = m.Files(func(name string, _ int64, content io.Reader) (err error) {
				files[name], err = io.ReadAll(content)
				return err
			})
			if err != nil || !bytes.HasPrefix(files[at.file][at.pos:], at.View) || files[listFiles(r)[0]] == nil {
				r.t.Fatalf("the image has a wrong offset, or no list: %v", err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := holedRig(t)
			at := inAHole(r, storedBatches(r))
			flip(t, r.fs, at.file, at.pos+7, 0)
			use(r, at)
			if !bytes.Contains(joined(storedBatches(r)), at.View) {
				t.Fatalf("no batch has offset %d; told %v", at.BaseOffset(), r.ev.faulted())
			}
		})
	}
}

func TestTheScrubListsWhatHasNoUsableList(t *testing.T) {
	r := holedRig(t)
	names, all := listFiles(r), storedBatches(r)
	if len(names) != len(r.log.segs)-1 || len(names) < 2 {
		t.Fatalf("%d segments have the lists %v", len(r.log.segs), names)
	}
	flip(t, r.fs, names[0], 1, 0)
	for i, name := range names[1:] { // as if another program had compacted
		stale := offsetlist.ID{Base: int64(i), End: 1, Size: segment.SizeMax}.Name()
		if err := r.fs.Rename(path.Join(testDir, name), path.Join(testDir, stale)); err != nil {
			t.Fatal(err)
		}
	}
	r.restart()
	if got, err := readOn(r.log, readers[0], 0); err != nil || !bytes.Equal(got, joined(all)) {
		t.Fatalf("%d bytes, %v", len(got), err)
	}
	scrub(r)
	if r.log.Tick(r.clk.Wall()); !slices.Equal(listFiles(r), names) {
		t.Fatalf("the lists are %v, not %v", listFiles(r), names)
	}
	at := inAHole(r, all)
	flip(t, r.fs, at.file, at.pos+7, 0)
	if got, err := readOn(r.log, readers[0], 0); err != nil || !bytes.Equal(got, joined(all)) {
		t.Fatalf("%d bytes, %v", len(got), err)
	}
}
