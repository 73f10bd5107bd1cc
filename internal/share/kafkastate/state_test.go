package kafkastate

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"

	"sekali/internal/share"
)

// record takes the first offset, last offset and state of each batch.
func record(kind int16, start int64, batches ...[3]int64) [2][]byte {
	key := append(kbin.AppendString(kbin.AppendInt16(nil, kind), "g"), make([]byte, 20)...)
	value := kbin.AppendInt64(make([]byte, 10), start)
	if kind == snapshot {
		value = append(kbin.AppendInt64(make([]byte, 14), start), make([]byte, 16)...)
	}
	value = kbin.AppendCompactArrayLen(value, len(batches))
	for _, b := range batches {
		value = append(kbin.AppendInt64(kbin.AppendInt64(value, b[0]), b[1]), byte(b[2]), 0, 1, 0)
	}
	return [2][]byte{key, append(value, 0)}
}

func TestRecordsAddUp(t *testing.T) {
	const available, archiving = 0, 3
	var s State
	for i, step := range []struct {
		record [2][]byte
		want   string
	}{
		{record(update, 5), ""},
		{record(snapshot, -1), "-1 "},
		{record(update, 2, [3]int64{2, 3, available}, [3]int64{4, 5, acknowledged}), "2 4-5:0"},
		{record(update, -1, [3]int64{6, 6, archived}, [3]int64{7, 7, archiving}, [3]int64{9, 9, archived}), "2 4-6:0,9:0"},
		{record(update, 2, [3]int64{2, 3, acknowledged}), "7 9:0"},
		{record(snapshot, 1), "1 "},
		{[2][]byte{record(snapshot, 0)[0], nil}, ""},
	} {
		got, err := "", s.Add(step.record[0], step.record[1])
		for _, q := range s.Queues() {
			got = fmt.Sprintf("%d %s", q.Partitions[0].Start, share.FormatReceipts(q.Partitions[0].Done))
		}
		if err != nil || got != step.want {
			t.Fatalf("after record %d: %q, %v; want %q", i, got, err, step.want)
		}
	}
}

func FuzzAdd(f *testing.F) {
	r := record(snapshot, 1, [3]int64{4, 5, acknowledged}, [3]int64{3, 4, archived})
	f.Add(r[0], r[1])
	f.Fuzz(func(t *testing.T, key, value []byte) {
		var s State
		err := s.Add(key, value)
		for _, q := range s.Queues() {
			if p := q.Partitions[0]; err != nil || p.Start >= 0 && !p.Valid() {
				t.Errorf("%+v, %v", p, err)
			}
		}
	})
}
