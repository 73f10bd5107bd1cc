package wal

import (
	"testing"

	"sekali/internal/vfs"
)

func TestMemoryOfLargeRoundsGoesWithThem(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	r := newRing(t, m, 512)
	put(t, r, entry(0, 0, smallRoundMax))
	first, _ := r.Head()
	put(t, r, entry(0, 1, smallRoundMax))
	second, _ := r.Head()
	if ok(t, r.Advance(first)); r.buf.large == nil {
		t.Error("it is freed during the load")
	}
	if ok(t, r.Advance(second)); r.buf.large != nil {
		t.Error("an empty ring holds it")
	}
	put(t, r, entry(0, 2, smallRoundMax))
	ok(t, r.Seal())
	if ok(t, r.Close()); r.buf.large != nil {
		t.Error("a closed ring holds it")
	}
	expect(t, m, "0/3")
}
