package index_test

import (
	"testing"

	"sekali/index"
)

// A segment of 1 GiB, with an entry for each batch of four records and 4 KiB.
const (
	batchRecords = 4
	batchBytes   = 4096
	segmentBytes = 1 << 30
	entries      = segmentBytes/batchBytes - 1
)

func fullIndex() *index.Active {
	x := index.NewActive(0, entries)
	for i := uint32(1); i <= entries; i++ {
		x.Add(index.Entry{Rel: i * batchRecords, Pos: i * batchBytes, TimeRel: i * batchRecords, MaxTime: int64(i)})
	}
	return x
}

// BenchmarkAdd builds the index of a whole segment.
func BenchmarkAdd(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		fullIndex()
	}
	b.ReportMetric(float64(b.Elapsed())/float64(b.N)/entries, "ns/entry")
}

// BenchmarkFloor finds the positions of scattered offsets, as each Fetch does once.
func BenchmarkFloor(b *testing.B) {
	active := fullIndex()
	sealed, err := index.DecodeSealed(index.AppendOffsetIndex(nil, active, 0, entries), nil, nil, 0, segmentBytes)
	if err != nil {
		b.Fatal(err)
	}

	b.Run("active", func(b *testing.B) { lookUp(b, active.Floor) })
	b.Run("sealed", func(b *testing.B) { lookUp(b, sealed.Floor) })
}

func lookUp(b *testing.B, floor func(offset int64) (pos int64)) {
	const stride = 104_729 // a prime, so that every entry has its turn

	b.ReportAllocs()
	for i := int64(0); b.Loop(); i = (i + stride) % entries {
		if pos := floor(i * batchRecords); pos != i*batchBytes {
			b.Fatalf("offset %d is at %d, want %d", i*batchRecords, pos, i*batchBytes)
		}
	}
}
