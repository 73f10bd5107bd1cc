package front

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/clock"
	"sekali/internal/share"
)

var testQueue = Queue{Group: "g\xff/", TP: share.TP{Topic: "t", ID: [16]byte{7}, Partition: 3}, Incarnation: -9}

func FuzzReceipt(f *testing.F) {
	f.Add(Receipt{testQueue, 1 << 40, 5}.String())
	f.Add(Receipt{testQueue, -1, 0}.String())
	f.Fuzz(func(t *testing.T, text string) {
		if r := ParseReceipt(text); r != (Receipt{}) && (!r.Valid() || ParseReceipt(r.String()) != r) {
			t.Errorf("%+v", r)
		}
	})
}

func TestMangledReceiptNamesNoRecord(t *testing.T) {
	want := Receipt{testQueue, 1 << 40, share.CountMax}
	text := want.String()
	if got := ParseReceipt(text); got != want {
		t.Fatalf("%+v", got)
	}
	for i := range text {
		if ParseReceipt(text[:i]).Valid() || ParseReceipt(text[:i]+string(text[i]^1)+text[i+1:]).Valid() {
			t.Errorf("a cut or a change at byte %d passes", i)
		}
	}
}

func TestGatherKeepsEveryDistinctReceipt(t *testing.T) {
	reset := testQueue
	reset.Incarnation++
	all, err := gather([]Receipt{{reset, 6, 2}, {testQueue, 5, 2}, {testQueue, 2, 1}, {testQueue, 1, 1},
		{testQueue, 2, 1}, {testQueue, 5, 1}, {testQueue, 3, 2}})
	var got []string
	for _, h := range all {
		got = append(got, share.FormatReceipts(h.spans))
	}
	if err != nil || !slices.Equal(got, []string{"1-2:1,3:2,5:1", "5:2", "6:2"}) {
		t.Errorf("%q, %v", got, err)
	}
}

func TestGapsNeedAnIntactBatch(t *testing.T) {
	var b batch.Builder
	b.Add(batch.Record{Value: []byte("a")})
	b.Add(batch.Record{Value: []byte("b")})
	records := b.Done(0, -1, -1, -1)
	damaged := slices.Clone(records)
	damaged[len(damaged)-2]++
	for _, c := range []struct {
		records []byte
		last    int64
		want    string
	}{{records, 1, "1 false"}, {records, 2, "1 true"}, {damaged, 1, "0 true"}, {records[:70], 1, "0 true"}} {
		taken := Taken{c: newClient(clock.Real(), clientID, nil)}
		err := taken.add(testQueue, &kmsg.ShareFetchResponseTopicPartition{Records: c.records,
			AcquiredRecords: []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{
				{FirstOffset: 1, LastOffset: c.last, DeliveryCount: 1}}})
		if got := fmt.Sprint(len(taken.Receipts), err.is(ErrStorage)); got != c.want || taken.gaps != nil {
			t.Errorf("records and failure: %s, want %s; gaps %v", got, c.want, taken.gaps)
		}
	}
}

func TestCheckNotBefore(t *testing.T) {
	const now = 1_700_000_001_000
	brief, old := Topic{RetentionMs: 700, Delays: true}, Topic{RetentionMs: -1}
	for _, c := range []struct {
		topic     Topic
		due       string
		timestamp int64
		ok        bool
	}{
		{brief, "1700000001700", now, true}, {brief, "1700000001701", now, false},
		{brief, "1700000001700", now - 1, false}, {brief, "1700000001000", 0, true}, {brief, "-1", now, false},
		{old, "1700000001001", now, false}, {old, "1700000001000", now, true}, {brief, "1700003600", now, false},
	} {
		if err := c.topic.CheckNotBefore([]byte(c.due), c.timestamp, now); (err == nil) != c.ok {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
