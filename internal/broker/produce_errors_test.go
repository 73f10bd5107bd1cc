package broker

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/testkit/rawclient"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestEveryBadRecordIsNamed(t *testing.T) {
	n := start(t, nil)
	n.topic("t", 1, map[string]string{"cleanup.policy": "compact", "message.timestamp.after.max.ms": "3600000"})
	c := n.dial()
	good, late := batch.Record{Key: []byte("k")}, batch.Record{Key: []byte("k"), TimeDelta: 1e9}
	for _, w := range []struct {
		records []batch.Record
		code    *kerr.Error
		named   []int32
	}{
		{[]batch.Record{good, {}, good, {}}, kerr.InvalidRecord, []int32{1, 3}},
		{[]batch.Record{late, good, late}, kerr.InvalidTimestamp, []int32{0, 2}},
		{[]batch.Record{{}, good, late, {}}, kerr.InvalidTimestamp, []int32{0, 2, 3}},
		{[]batch.Record{good, {TimeDelta: 1e9}}, kerr.InvalidRecord, []int32{1}},
	} {
		b := batch.Builder{BaseTime: time.Now().UnixMilli()}
		for _, r := range w.records {
			b.Add(r)
		}
		p := produced(t, c, rawclient.Produce(9, "t", 0, b.Done(batch.Attrs(batch.LZ4), -1, -1, -1)))
		var named []int32
		for _, r := range p.ErrorRecords {
			if named = append(named, r.RelativeOffset); r.ErrorMessage == nil {
				t.Errorf("record %d has no message", r.RelativeOffset)
			}
		}
		if p.ErrorCode != w.code.Code || !slices.Equal(named, w.named) {
			t.Errorf("code %d for records %v, want %s for %v", p.ErrorCode, named, w.code.Message, w.named)
		}
	}
}

func TestNamedRecordsAreBounded(t *testing.T) {
	n := start(t, nil)
	n.topic("t", 2, map[string]string{"cleanup.policy": "compact"})
	var b batch.Builder
	for range recordErrorsMax + 100 {
		b.Add(batch.Record{})
	}
	v := b.Done(batch.Attrs(batch.LZ4), -1, -1, -1)
	r := rawclient.Produce(9, "t", 0, v)
	r.Topics[0].Partitions = append(r.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: 1, Records: v})
	resp := call[*kmsg.ProduceResponse](t, n.dial(), r)
	ps := resp.Topics[0].Partitions
	if size := len(resp.AppendTo(nil)); len(ps[0].ErrorRecords) != recordErrorsMax || len(ps[1].ErrorRecords) != 1 ||
		size > 1<<20 {
		t.Errorf("%d and %d records named in %d bytes", len(ps[0].ErrorRecords), len(ps[1].ErrorRecords), size)
	}
	eventually(t, "the response weighs nothing any more", func() bool { return n.open()[0].slots.parts.Load() == 0 })
}

// A batch that max.message.bytes allows uncompressed is accepted compressed, found by time and compacted.
func TestDecompressionLimitFollowsMaxMessageBytes(t *testing.T) {
	n := start(t, nil)
	n.topic("t", 1, map[string]string{"max.message.bytes": "3000000", "max.decompressed.message.bytes": "1000",
		"cleanup.policy": "compact", "internal.segment.bytes": "200000", "segment.ms": "1000"})
	c, value, now := n.dial(), bytes.Repeat([]byte("x"), 3_000_000), time.Now().UnixMilli()
	send := func(ms int64, size int) int16 {
		b := batch.Builder{BaseTime: ms}
		b.Add(batch.Record{Key: []byte("k"), Value: value[:size]})
		return produced(t, c, rawclient.Produce(9, "t", 0, b.Done(batch.Attrs(batch.LZ4), -1, -1, -1))).ErrorCode
	}
	if code := send(now, len(value)); code != kerr.MessageTooLarge.Code {
		t.Errorf("above both limits: code %d", code)
	}
	for i := range int64(3) { // each in a segment of its own
		if code := send(now-60_000+i*10_000, len(value)-100); code != 0 {
			t.Fatalf("below max.message.bytes: code %d", code)
		}
	}
	r := kmsg.NewPtrListOffsetsRequest()
	r.Version, r.Topics = 4, []kmsg.ListOffsetsRequestTopic{{Topic: "t",
		Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: now - 55_000}}}}
	if p := call[*kmsg.ListOffsetsResponse](t, c, r).Topics[0].Partitions[0]; p.ErrorCode != 0 || p.Offset != 1 {
		t.Errorf("by time: code %d, offset %d", p.ErrorCode, p.Offset)
	}
	eventually(t, "the first record is compacted away", func() bool {
		n.store.CleanDirtiest()
		return baseOffsets(t, fetched(t, c, rawclient.Fetch(11, "t", 0, 0)))[0] > 0
	})
}
