package plog

import (
	"bytes"
	"slices"
	"testing"

	"sekali/internal/storage/offsetlist"
	"sekali/internal/vfs"
)

// A new replica takes the directory of a log that is closed, while a reader of that log may still be under way.
func TestAReplacedLogRestoresNoOffsetInItsSuccessor(t *testing.T) {
	r := holedRig(t)
	in := r.inject()
	at := inAHole(r, storedBatches(r))
	s := r.log.segs[r.log.view.Load().floor(at.BaseOffset())]
	writes := in.Add(vfs.Rule{Op: "writeat", Match: at.file})
	in.Add(vfs.Rule{Op: "openfile", Match: at.file, Nth: 1, Do: r.close})
	err := r.log.lists.write(s, offsetlist.Move{Pos: at.pos, Found: at.BaseOffset() ^ 1, Base: at.BaseOffset()})
	if err != nil || r.log.Err() == nil || writes.Hits() > 0 {
		t.Fatalf("%d writes, %v; the log says %v", writes.Hits(), err, r.log.Err())
	}
}

func TestAnOffsetThatAFullDiskKeepsWrongCostsOnlyItsBatch(t *testing.T) {
	r := holedRig(t)
	in := r.inject()
	all := storedBatches(r)
	at := inAHole(r, all)
	flip(t, r.fs, at.file, at.pos+7, 0)
	full := in.Add(vfs.Rule{Op: "writeat", Match: at.file, Err: errNoSpace})
	got, err := readOn(r.log, readers[0], at.BaseOffset())
	if len(got) > 0 || !damaged(err) || r.log.Err() != nil {
		t.Fatalf("%d bytes, %v; the log says %v", len(got), err, r.log.Err())
	}
	if got, _ := readOn(r.log, readers[1], 0); !bytes.HasPrefix(got, all[0].View) {
		t.Fatalf("the first batch is not served: %x", got)
	}
	full.Remove()
	scrub(r)
	if got, err := readOn(r.log, readers[0], 0); err != nil || !bytes.Equal(got, joined(all)) {
		t.Fatalf("with space: %d of %d bytes, %v", len(got), len(joined(all)), err)
	}
}

func TestTheScrubListsAfterAFullDisk(t *testing.T) {
	r := holedRig(t)
	names := listFiles(r)
	succeeds(t, r.log.lists.remove(names[0]))
	in := r.inject()
	full := in.Add(vfs.Rule{Op: "writeat", Match: offsetlist.Prefix + "*", Err: errNoSpace})
	if scrub(r); full.Hits() == 0 || slices.Contains(listFiles(r), names[0]) || r.log.Err() != nil {
		t.Fatalf("%d writes have left %v; the log says %v", full.Hits(), listFiles(r), r.log.Err())
	}
	full.Remove()
	if scrub(r); !slices.Equal(listFiles(r), names) {
		t.Fatalf("the lists are %v, not %v", listFiles(r), names)
	}
}
