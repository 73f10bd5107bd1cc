package wal

import (
	"bytes"
	"path"
	"slices"
	"testing"

	"sekali/batch"
	"sekali/internal/vfs"
)

func stored(offset int64, epoch int32, value string) []byte {
	var b batch.Builder
	b.Add(batch.Record{Value: []byte(value)})
	v := b.Done(0, -1, -1, -1)
	v.Stamp(offset, epoch)
	return v
}

var first, second, third = stored(0, 2, "a"), stored(1, 2, "b"), stored(2, 2, "c")

// replayOver vets and replays the second and third batch over a segment file.
func replayOver(t *testing.T, file []byte) (after []byte, stale bool) {
	m, name := vfs.NewMem(), SegmentPath(dir, 0)
	r := newRing(t, m, 4)
	put(t, r, Entry{Pos: int64(len(first)), End: 2, Data: second})
	put(t, r, Entry{Pos: int64(len(first) + len(second)), End: 3, Data: third})
	ok(t, vfs.WriteFileAtomic(m, dir, path.Base(name), file))
	locate := func(Key) (string, error) { return dir, nil }
	reader, err := Open(m, dir)
	ok(t, err)
	_, keys, err := reader.Vet(locate)
	ok(t, err)
	_, err = reader.Replay(locate, 1)
	ok(t, err)
	after, err = vfs.ReadFile(m, name)
	ok(t, err)
	return after, keys != nil
}

func TestVetSparesNewerBatches(t *testing.T) {
	for name, file := range map[string][]byte{
		"in the same place":  slices.Concat(first, stored(1, 3, "x")),
		"across the border":  stored(0, 3, "a longer one"),
		"moved to the front": stored(2, 2, ""),
	} {
		if after, stale := replayOver(t, file); !stale || !bytes.Equal(after, file) {
			t.Errorf("%s: stale %v, the file is %x", name, stale, after)
		}
	}
}

func TestVetLetsTheRingRestoreAFile(t *testing.T) {
	whole := slices.Concat(first, second, third)
	files := [][]byte{slices.Concat(first, stored(1, 1, "x"))} // from before a truncation
	for pos := len(first); pos < len(whole); pos++ {
		flipped := bytes.Clone(whole)
		flipped[pos] ^= 4
		files = append(files, flipped, whole[:pos])
	}
	for _, file := range files {
		if after, stale := replayOver(t, file); stale || !bytes.Equal(after, whole) {
			t.Fatalf("over %x: stale %v, the file is %x", file, stale, after)
		}
	}
}

// FuzzVet: whatever a segment file holds, the entries are in it afterwards or are reported as stale.
func FuzzVet(f *testing.F) {
	f.Add(slices.Concat(first, stored(1, 3, "x")))
	f.Add(slices.Concat(first, second[:30]))
	f.Fuzz(func(t *testing.T, file []byte) {
		if after, stale := replayOver(t, file); !stale && !bytes.HasPrefix(after[len(first):], slices.Concat(second, third)) {
			t.Fatalf("the file is %x", after)
		}
	})
}
