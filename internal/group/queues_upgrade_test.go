package group

import (
	"testing"

	"sekali/internal/share"
)

// A queue that a Kafka client made under 0.8.0 began at the end of its topic, here offset 7.
func TestQueueOfAnEarlierReleaseKeepsItsStart(t *testing.T) {
	w := newQueueWorld(t)
	w.session = true

	tp := w.part.TP
	record := share.Group{Joined: true, Fresh: map[string]share.Bits{tp.Topic: {ID: tp.ID}}}
	state := share.State{Partition: share.NewPartition(share.Progress{TP: tp, Start: 7}, 1)}
	w.j.Append([]Record{
		{Key: share.Key{Type: share.KeyGroup, Group: "q"}.Encode(), Value: record.Encode()},
		{Key: share.Key{Type: share.KeyState, Group: "q", TP: tp}.Encode(), Value: state.Encode()},
	}, -1, -1, 0, func(_ int64, err error) {
		if err != nil {
			t.Error(err)
		}
	})
	w.failover()

	w.take(10, "7-9:1")
}
