package kept

import (
	"bytes"
	"errors"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"

	"sekali/batch"
	"sekali/internal/vfs"
	"sekali/segment"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// laid makes a partition of three segments with three batches each. Their epoch is 1 below offset 4, and then 2.
func laid(t testing.TB, topic string) (o Order, batches [][]byte) {
	o = Order{FS: vfs.NewMem(), Dir: "/data/" + topic + "-7", MayGrow: func() error { return nil }, Cause: "a test"}
	must(t, errors.Join(o.FS.MkdirAll(o.Dir, 0o755), o.FS.SyncDir("/")))
	for offset := range int64(9) {
		var b batch.Builder
		b.Add(batch.Record{Value: []byte{byte(offset)}})
		v := b.Done(0, -1, -1, -1)
		v.Stamp(offset, 1+int32(min(offset/4, 1)))
		batches = append(batches, v)
	}
	for base := int64(0); base < 9; base += 3 {
		lay(t, o, base, append(slices.Concat(batches[base:base+3]...), make([]byte, base/6*500)...))
	}
	return o, batches
}

func lay(t testing.TB, o Order, base int64, content []byte) {
	must(t, vfs.WriteFileAtomic(o.FS, o.Dir, segment.Name(base, segment.LogSuffix), content))
}

func content(t testing.TB, fs vfs.FS, dir string) (all []byte) {
	names, err := fs.ReadDir(dir)
	must(t, err)
	for _, name := range slices.Sorted(slices.Values(names)) {
		if name != NoteFile {
			b, err := vfs.ReadFile(fs, path.Join(dir, name))
			must(t, err)
			all = append(all, b...)
		}
	}
	return all
}

func TestSavesTheLostTailOnceAndDurably(t *testing.T) {
	o, batches := laid(t, strings.Repeat("t", 249))
	o.From, o.Committed, o.Lost = 1, 6, func(epoch int32, _ int64) bool { return epoch == 2 }
	r, err := Save(o)
	must(t, err)
	again, err := Save(o)
	must(t, err)
	disk, want := o.FS.(*vfs.Mem).Crash(vfs.CrashPlan{}), slices.Concat(batches[4:]...)
	noted, err := Read(disk, r.Dir)
	if err != nil || noted != r || again != r || r.First != 4 || r.Last != 8 || r.Bytes != int64(len(want)) ||
		len(path.Base(r.Dir)) > nameMax || !bytes.Equal(content(t, disk, r.Dir), want) {
		t.Fatalf("saved %+v, again %+v, noted %+v: %v", r, again, noted, err)
	}
}

func TestEarlierDamageDoesNotWidenTheLoss(t *testing.T) {
	o, batches := laid(t, "t")
	batches[6][batch.HeaderLen]++
	lay(t, o, 6, slices.Concat(batches[6:]...))
	o.From = 8
	if r, err := Save(o); err != nil || r.First != 8 || r.Last != 8 || r.Undecided {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestLossThatBeginsInDamageIsUndecided(t *testing.T) {
	const inMagic = 16
	for _, at := range []int{inMagic, batch.HeaderLen} {
		o, batches := laid(t, "t")
		batches[4][at]++
		lay(t, o, 3, slices.Concat(batches[3:6]...))
		o.Lost = func(_ int32, last int64) bool { return last >= 5 }
		r, err := Save(o)
		must(t, err)
		if r, err = Read(o.FS, r.Dir); err != nil || r.First != 4 || !r.Undecided {
			t.Errorf("byte %d: %+v, %v", at, r, err)
		}
	}
}

func TestLeavesNothingWithoutALossOrWithoutRoom(t *testing.T) {
	o, _ := laid(t, "t")
	o.From = 9
	if r, err := Save(o); err != nil || r != (Records{}) {
		t.Errorf("%+v, %v", r, err)
	}
	o.From, o.MayGrow = 8, func() error { return syscall.ENOSPC }
	if _, err := Save(o); !errors.Is(err, syscall.ENOSPC) {
		t.Error(err)
	}
	if names, _ := o.FS.ReadDir("/data"); len(names) != 1 {
		t.Error(names)
	}
}

// FuzzSave: whatever has become of the segment in which the loss begins, the batches behind it are kept.
func FuzzSave(f *testing.F) {
	_, batches := laid(f, "t")
	f.Add(slices.Concat(batches[3], batches[4][:20], batches[5]))
	f.Add(slices.Concat(batches[3:6]...))
	f.Fuzz(func(t *testing.T, middle []byte) {
		o, batches := laid(t, "t")
		lay(t, o, 3, middle)
		o.From = 5
		r, err := Save(o)
		must(t, err)
		got := content(t, o.FS, r.Dir)
		if !bytes.Contains(got, slices.Concat(batches[6:]...)) ||
			bytes.HasSuffix(middle, batches[5]) && !bytes.Contains(got, batches[5]) {
			t.Fatalf("%+v", r)
		}
	})
}
