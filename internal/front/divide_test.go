package front

import (
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sekali/internal/clock"
)

const testBatchBytes = 20_000

// splitRecords divides random records among two partitions.
func splitRecords(t *testing.T) *appending {
	rng := rand.New(rand.NewPCG(1, 2))
	a := &appending{Caller: newClient(clock.Real(), clientID, nil).As(Owner), o: AppendOptions{Split: true}}
	for range 5000 {
		r := Record{ID: strings.Repeat("i", rng.IntN(2)*rng.IntN(100)), Value: make([]byte, rng.IntN(1<<rng.IntN(12))),
			Headers: make([]Header, rng.IntN(70)), Partition: new(rng.Int32N(2))}
		if rng.IntN(2) == 0 {
			r.Time = time.UnixMilli(rng.Int64N(1 << rng.IntN(62)))
		}
		a.records = append(a.records, r)
	}
	to := &route{Topic: Topic{BatchBytesMax: testBatchBytes, Dedup: Dedup{WindowMs: 1, Header: "id"}},
		leaders: []string{"a", "b"}, turn: new(atomic.Uint32)}
	if err := a.divide(to); err != nil {
		t.Fatal(err)
	}
	return a
}

func TestSplitKnowsTheSizeOfEachBatch(t *testing.T) {
	a := splitRecords(t)
	for _, p := range a.parts {
		if a.build(p, &producer{sequences: map[topicPartition]int32{}}); len(p.batch) != p.bytes || p.bytes > testBatchBytes {
			t.Fatalf("a batch has %d bytes, and %d were planned", len(p.batch), p.bytes)
		}
	}
}

func TestFailedBatchEndsItsPartition(t *testing.T) {
	for _, firstAlone := range []bool{false, true} {
		a := splitRecords(t)
		a.o.FirstAlone = firstAlone
		failing := a.parts[0].next.next
		var stored [2][]int
		a.run(func(parts []*part) {
			for _, p := range parts {
				if p == failing {
					p.err = errorf(ErrStorage, "full")
				} else {
					stored[p.partition] = append(stored[p.partition], p.indexes...)
				}
			}
		})
		var want [2][]int
		results, _ := a.finish()
		for i, r := range a.records {
			fails := *r.Partition == failing.partition && i >= failing.indexes[0]
			if fails != (results[i].Err != nil) {
				t.Fatalf("record %d: %v", i, results[i].Err)
			} else if !fails {
				want[*r.Partition] = append(want[*r.Partition], i)
			}
		}
		if !slices.Equal(stored[0], want[0]) || !slices.Equal(stored[1], want[1]) {
			t.Errorf("FirstAlone=%v: other records were sent than succeeded, or in another order", firstAlone)
		}
	}
}
