package receipts

import (
	"log/slog"
	"syscall"
	"testing"

	"sekali/internal/cluster/peer"
)

type onePage struct{ heap }

func (m *onePage) Grow(size int) ([]byte, error) {
	if size > growLen {
		return nil, syscall.ENOSPC
	}
	return m.heap.Grow(size)
}

func partition(n int32) peer.TP { return peer.TP{Topic: [idLen]byte{1}, Partition: n} }

func TestReceiptsOutliveTheProcess(t *testing.T) {
	k := (*Book)(nil).Clone()
	for n := range int32(1000) {
		k.obtain(partition(n))[endAt] = 1
	}
	k.Forget(partition(2))
	k.Retain(func(tp peer.TP) bool { return tp.Partition%2 == 0 })
	next := k.Clone()
	for n := range int32(1000) {
		if got := next.Misses(partition(n), nil); got != (n%2 == 0 && n != 2) {
			t.Fatalf("partition %d has a receipt: %t", n, got)
		}
	}
	if next.ID() != k.ID() || next.ID() == (*Book)(nil).Clone().ID() {
		t.Errorf("ids %s and %s", k.ID(), next.ID())
	}
}

func TestFullMemoryCountsAsAReboot(t *testing.T) {
	k, err := Open(new(onePage), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	id, n := k.ID(), int32(0)
	for k.obtain(partition(n)) != nil {
		n++
	}
	if k.Clone().ID() == id || !k.Misses(partition(n), nil) {
		t.Errorf("partition %d has no receipt, and is trusted", n)
	}
}

func FuzzOpen(f *testing.F) {
	f.Add(make([]byte, growLen+1))
	f.Fuzz(func(t *testing.T, b []byte) {
		k := (&Book{b: b}).Clone()
		k.Retain(func(peer.TP) bool { return false })
		if k.obtain(partition(0))[endAt] = 1; !k.Misses(partition(0), nil) || k.Misses(partition(1), nil) {
			t.Error("the receipts are not those that were noted")
		}
	})
}
