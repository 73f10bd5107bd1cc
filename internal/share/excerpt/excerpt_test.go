package excerpt

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"sekali/batch"
	"sekali/internal/clock"
	"sekali/internal/share"
)

const base = 1000

// sparseBatch has a record at every second offset.
func sparseBatch(attrs batch.Attrs, records int) batch.View {
	random, b := rand.New(rand.NewPCG(1, 2)), batch.Builder{BaseTime: 5000}
	for i := range records {
		r := batch.Record{OffsetDelta: int32(2 * i), TimeDelta: int64(i%7 - 3), Value: fmt.Append(nil, random.Uint64())}
		if i%3 == 0 {
			r.Key, r.Headers = []byte{}, []batch.Header{{Key: "h"}}
		}
		b.Add(r)
	}

	v := b.Done(attrs, 7, 1, 40)
	v.Stamp(base, 3)
	return v
}

// describe lists the header of a batch, and its records in some spans.
func describe(t *testing.T, v batch.View, spans []share.Span) []string {
	if _, err := v.Validate(batch.Limits{Deep: true, Stored: true}); err != nil {
		t.Fatal(err)
	}

	all := []string{fmt.Sprint(v.BaseOffset(), v.LastOffset(), v.LeaderEpoch(), v.Attrs()&^batch.AttrCodec),
		fmt.Sprint(v.Producer())}
	err := v.Records(func(r batch.Record) error {
		if at := v.BaseOffset() + int64(r.OffsetDelta); share.Overlap(spans, []share.Span{{First: at, Last: at}}) {
			all = append(all, fmt.Sprintf("%d %d %#v %#v %v", at, v.Time(r), r.Key, r.Value, r.Headers))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestExcerptHasJustTheChosenRecords(t *testing.T) {
	spans := []share.Span{{Last: 5}, {First: 990, Last: 1002}, {First: 1101, Last: 1106}, {First: 1398, Last: 1 << 40}}

	for codec := range batch.Zstd + 1 {
		for _, attrs := range []batch.Attrs{0, batch.AttrAppendTime | batch.AttrTransactional} {
			v := sparseBatch(attrs|batch.Attrs(codec), 200)
			got, ok := Decode(v).Append([]byte("x"), spans)
			if !ok || !Pays(v, spans) {
				t.Fatalf("codec %d: no excerpt", codec)
			}

			has, want := describe(t, got[1:], []share.Span{{Last: 1 << 40}}), describe(t, v, spans)
			if !slices.Equal(has, want) || batch.View(got[1:]).Count() != 6 {
				t.Errorf("codec %d: got %q, want %q", codec, has, want)
			}
		}
	}
}

func TestSomeBatchesGoWhole(t *testing.T) {
	zeros := func(size int) batch.View {
		var b batch.Builder
		b.Add(batch.Record{Value: make([]byte, size)})
		b.Add(batch.Record{})
		return b.Done(batch.Attrs(batch.Zstd), -1, -1, -1)
	}

	for name, c := range map[string]struct {
		v      batch.View
		offset int64
	}{
		"no record at the offset": {sparseBatch(0, 10), base + 1},
		"smaller as it is stored": {zeros(10_000), 0},
		"too large to decompress": {zeros(decodedMax), 1},
		"an unknown codec":        {sparseBatch(7, 10), base},
	} {
		got, ok := Decode(c.v).Append([]byte("x"), []share.Span{{First: c.offset, Last: c.offset}})
		if ok || !bytes.Equal(got, []byte("x")) {
			t.Errorf("%s: got an excerpt of %d bytes", name, len(got))
		}
	}
}

func TestCacheIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, s := NewCache(clock.Real()), Decode(sparseBatch(0, 40_000))
		for partition := range int32(100) {
			c.Keep(Reading{Partition: partition}, s)
		}

		if c.Find(Reading{Partition: 99}, base) != s || len(c.entries)*s.weight() > bytesMax {
			t.Errorf("%d batches of %d bytes, perhaps without the latest", len(c.entries), s.weight())
		}
		for _, other := range []Reading{{Partition: 99, Epoch: 1}, {Partition: 99, Committed: true}} {
			if c.Find(other, base) != nil {
				t.Errorf("%+v gets a batch that was read in another way", other)
			}
		}

		time.Sleep(keepFor + time.Millisecond)
		if c.Find(Reading{Partition: 99}, base) != nil {
			t.Error("an idle cache keeps a batch")
		}
	})
}

func TestCacheHoldsACompressedBatchForEachOf16Partitions(t *testing.T) {
	for _, records := range []int{900, 1500, 14_000} {
		var b batch.Builder
		for range records {
			b.Add(batch.Record{Value: make([]byte, 1000)})
		}

		if got := Decode(b.Done(batch.Attrs(batch.Zstd), -1, -1, -1)).weight(); 16*got > bytesMax {
			t.Errorf("a batch of %d records takes %d bytes", records, got)
		}
	}
}
