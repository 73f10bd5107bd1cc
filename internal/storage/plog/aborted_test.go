package plog

import (
	"bytes"
	"path"
	"slices"
	"strings"
	"testing"

	"sekali/batch"
	"sekali/index"
	"sekali/segment"
)

// abortedRig is a closed log of several segments with aborted transactions, and what read_committed shows of it.
func abortedRig(t *testing.T) (r *rig, committed []string) {
	r = newRig(t, func(o *Options) { o.Config.SegmentBytes = 1500; o.Config.IndexInterval = 200 })
	r.fill()
	committed, err := consume(r.log)
	if err != nil {
		t.Fatal(err)
	}
	r.close()
	return r, committed
}

// reads opens the log and compares what read_committed shows; it returns what an operator was told meanwhile.
func (r *rig) reads(committed []string) (faults []string) {
	r.t.Helper()
	before := len(r.ev.faulted())
	r.open(true)
	if got, err := consume(r.log); err != nil || !slices.Equal(got, committed) {
		r.t.Errorf("read_committed %v, %v, want %v", got, err, committed)
	}
	return r.ev.faulted()[before:]
}

// TestAbortedFile: a directory without checksums of its transaction indexes, as older versions leave it, opens as
// before and has them soon; from then on a changed index is told and made anew, and so are damaged checksums.
func TestAbortedFile(t *testing.T) {
	r, committed := abortedRig(t)
	sums := r.file(AbortedFile)
	r.fs.Remove(path.Join(testDir, AbortedFile))
	if f := r.reads(committed); len(f) > 0 {
		t.Errorf("without the file: %v", f)
	}
	r.log.Tick(r.clk.Wall())
	r.kill()
	if got := r.file(AbortedFile); !bytes.Equal(got, sums) {
		t.Errorf("made anew: %q, was %q", got, sums)
	}
	index := segment.Name(0, segment.TxnSuffix)
	sound := r.file(index)
	r.write(index, nil)
	if f := r.reads(committed); len(f) != 1 || !strings.Contains(f[0], index) {
		t.Errorf("an emptied index: %v", f)
	}
	r.close()
	if got := r.file(index); !bytes.Equal(got, sound) {
		t.Errorf("index made anew: %x, was %x", got, sound)
	}
	r.write(AbortedFile, sums[:len(sums)-3])
	if f := r.reads(committed); len(f) != 1 || !strings.Contains(f[0], AbortedFile) {
		t.Errorf("damaged checksums: %v", f)
	}
	r.close()
	if got := r.file(AbortedFile); !bytes.Equal(got, sums) {
		t.Errorf("checksums made anew: %q, was %q", got, sums)
	}
}

// TestAbortedFileAndIndexDamaged: with damaged checksums no index is taken as it is, also if the daemon dies before it
// has written the new ones.
func TestAbortedFileAndIndexDamaged(t *testing.T) {
	r, committed := abortedRig(t)
	sums, name := r.file(AbortedFile), segment.Name(0, segment.TxnSuffix)
	sound := r.file(name)
	r.write(AbortedFile, nil)
	r.write(name, nil)
	for range 2 {
		if f := r.reads(committed); len(f) != 1 || !strings.Contains(f[0], AbortedFile) {
			t.Errorf("told %v", f)
		}
		r.kill()
	}
	r.reads(committed)
	r.close()
	if !bytes.Equal(r.file(name), sound) || !bytes.Equal(r.file(AbortedFile), sums) {
		t.Errorf("made anew: %x and %q, were %x and %q", r.file(name), r.file(AbortedFile), sound, sums)
	}
}

// TestAbortedFileDamagedWithoutAborts: the damaged file is replaced although there is nothing to vouch for.
func TestAbortedFileDamagedWithoutAborts(t *testing.T) {
	r := newRig(t)
	r.p(1, 0, 0, 3)
	committed := r.stored()
	r.close()
	r.write(AbortedFile, []byte("junk"))
	for _, want := range []int{1, 0} {
		if f := r.reads(committed); len(f) != want {
			t.Errorf("told %v, want %d faults", f, want)
		}
		r.close()
	}
}

// TestAbortedIndexMadeAnew: an index that is made anew may differ from the old one, for compaction removes data. A
// crash before the checksums follow does not make it look damaged again.
func TestAbortedIndexMadeAnew(t *testing.T) {
	r, committed := abortedRig(t)
	sums, err := decodeAborted(r.file(AbortedFile))
	if err != nil {
		t.Fatal(err)
	}
	sums[0].sum.CRC++
	r.write(AbortedFile, encodeAborted(sums))
	if f := r.reads(committed); len(f) != 1 {
		t.Errorf("faults %v", f)
	}
	r.kill()
	if f := r.reads(committed); len(f) > 0 {
		t.Errorf("after a crash: %v", f)
	}
}

// TestAbortedIndexTorn: zeros behind the entries that were vouched for are what a power cut leaves of the next one. The
// index is made anew, and nobody is told that flushed entries have changed, unless they have. Seed 14503 of the
// simulator's transactions.
func TestAbortedIndexTorn(t *testing.T) {
	for _, changed := range []bool{false, true} {
		r, committed := abortedRig(t)
		name := segment.Name(0, segment.TxnSuffix)
		sound := r.file(name)
		torn := append(slices.Clone(sound), make([]byte, index.TxnEntryLen)...)
		if changed {
			torn[len(sound)-1]++
		}
		r.write(name, torn)
		if f := r.reads(committed); len(f) != 1 || strings.Contains(f[0], ErrAborted.Error()) != changed {
			t.Errorf("changed %v: told %v", changed, f)
		}
		r.close()
		if got := r.file(name); !bytes.Equal(got, sound) {
			t.Errorf("index made anew: %x, was %x", got, sound)
		}
	}
}

// Neither an abort without records, which has no entry, nor a damaged batch is a reason to rebuild, which the damage
// would prevent.
func TestSoundIndexesWithoutChecksumsStay(t *testing.T) {
	r, _ := abortedRig(t)
	r.open(true)
	if _, err := r.log.AppendMarker(0, batch.Marker{PID: 50, CoordEpoch: 1}, false); err != nil {
		t.Fatal(err)
	}
	r.close()
	b := r.file(logName(0))
	b[70] ^= 1
	r.write(logName(0), b)
	if err := r.fs.Remove(path.Join(testDir, AbortedFile)); err != nil {
		t.Fatal(err)
	}
	r.open(true)
	if f := r.ev.faulted(); len(f) > 0 || r.rep.Scanned > 0 {
		t.Errorf("%d bytes scanned, faults %v", r.rep.Scanned, f)
	}
}
