package firstbatch

import (
	"testing"

	"sekali/batch"
	"sekali/internal/storage/store"
)

var orders = store.TP{Topic: "orders"}

func batchOf(pid int64, epoch int16, sequence int32) batch.View {
	var b batch.Builder
	b.Add(batch.Record{})
	return b.Done(0, pid, epoch, sequence)
}

func TestOnlyItsOwnFirstBatchHoldsAProducerBack(t *testing.T) {
	var s Set
	original, _ := s.Track(orders, batchOf(7, 0, 0), 0)
	retry, _ := s.Track(orders, batchOf(7, 0, 0), 0)
	original.Remove()
	if p, behind := s.Track(orders, batchOf(7, 0, 1), 0); p != retry || !behind {
		t.Error("the second batch is not behind the retry of the first")
	}
	for _, other := range []batch.View{batchOf(8, 0, 1), batchOf(7, 1, 1), batchOf(-1, -1, -1)} {
		if p, _ := s.Track(orders, other, 0); p != nil {
			t.Error("another producer is held back")
		}
	}
	retry.Remove()
	if p, _ := s.Track(orders, batchOf(7, 0, 1), 0); p != nil {
		t.Error("a removed batch holds back the next")
	}
}

func TestSetIsBoundedAndExpires(t *testing.T) {
	var s Set
	for pid := range int64(pendingMax + 10) {
		s.Track(orders, batchOf(pid, 0, 0), 0)
	}
	if _, behind := s.Track(orders, batchOf(7, 0, 1), lifetime/2); !behind || len(s.pending) != pendingMax {
		t.Fatalf("%d batches are pending; held back: %v", len(s.pending), behind)
	}
	if _, behind := s.Track(orders, batchOf(7, 0, 1), lifetime); behind || len(s.pending) != 0 {
		t.Fatalf("after their lifetime %d batches are pending; held back: %v", len(s.pending), behind)
	}
}
