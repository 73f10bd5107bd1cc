package broker

import (
	"slices"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/testkit/rawclient"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// putEmpty appends k batches without records, of one offset each, to partition 0.
func (n *node) putEmpty(topic string, k int) {
	n.t.Helper()
	log := n.store.Catalog().ByName[topic].Partitions[0]
	for range k {
		end := log.Offsets().End
		if err := log.AppendAsFollower(batch.AppendEmpty(nil, end, end, log.Epoch())); err != nil {
			n.t.Fatal(err)
		}
	}
	eventually(n.t, "the batches are durable", func() bool { o := log.Offsets(); return o.High == o.End })
}

func baseOffsets(t *testing.T, p kmsg.FetchResponseTopicPartition) (bases []int64) {
	t.Helper()
	for _, v := range batches(t, p.RecordBatches) {
		bases = append(bases, v.BaseOffset())
	}
	return bases
}

func TestOldFetchGetsNoEmptyBatches(t *testing.T) {
	n := start(t, nil)
	id := n.topic("t", 1, nil)
	c := n.dial()
	for range 2 {
		n.putEmpty("t", 2)
		put(t, c, "t", 1, 10)
	}
	n.putEmpty("t", 2)
	for version := int16(4); version <= 18; version++ {
		all, tail, end := []int64{2, 5}, []int64(nil), int64(6)
		if version >= 12 {
			all, tail, end = []int64{0, 1, 2, 3, 4, 5, 6, 7}, []int64{6, 7}, 8
		}
		for _, isolation := range []int8{0, 1} {
			r := rawclient.Fetch(version, "t", 0, 0)
			r.Topics[0].TopicID, r.IsolationLevel = id, isolation
			if p := fetched(t, c, r); !slices.Equal(baseOffsets(t, p), all) || p.HighWatermark != 8 {
				t.Errorf("v%d from 0: batches %v, high watermark %d", version, baseOffsets(t, p), p.HighWatermark)
			}
			r.Topics[0].Partitions[0].FetchOffset = 6
			p := fetched(t, c, r)
			if !slices.Equal(baseOffsets(t, p), tail) || p.HighWatermark != end || p.LastStableOffset != end {
				t.Errorf("v%d from 6: batches %v, watermarks %d and %d", version, baseOffsets(t, p), p.HighWatermark,
					p.LastStableOffset)
			}
		}
	}
}

// Empty batches do not count towards min_bytes; the next record ends the wait.
func TestOldFetchWaitsAfterEmptyBatches(t *testing.T) {
	n := start(t, nil)
	n.topic("t", 1, nil)
	n.putEmpty("t", 50)
	c, r := n.dial(), wait(11, "t", 0, 1, 30_000)
	if err := c.Send(r); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the fetch waits", func() bool { return n.parkings.parts.Load() == 1 })
	n.putEmpty("t", 1)
	if !silent(c, 20*time.Millisecond) {
		t.Fatal("an empty batch ended the wait")
	}
	put(t, n.dial(), "t", 1, 10)
	p := receive[*kmsg.FetchResponse](t, c, r).Topics[0].Partitions[0]
	if !slices.Equal(baseOffsets(t, p), []int64{51}) || p.HighWatermark != 52 {
		t.Errorf("batches %v, high watermark %d", baseOffsets(t, p), p.HighWatermark)
	}
}
