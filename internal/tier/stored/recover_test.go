package stored

import (
	"testing"

	"sekali/internal/blob"
	"sekali/internal/storage/checkpoint"
	"sekali/internal/storage/store"
	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
	"sekali/meta"
)

// The bucket has two histories from offset 10 on: the former owner's in epoch 1, and a restored node's in epoch 70000.
func TestRecoverFindsTheLogsOwnHistory(t *testing.T) {
	bucket, p := Bucket(vfs.NewMem(), "/data", nil), Partition{TP: store.TP{Topic: "t", ID: store.TopicID{1}}}
	publish := func(seq, end int64, epoch int32) string {
		m := tierformat.Manifest{ID: p.ID(), End: end, Objects: []tierformat.Object{{Next: 10}, {From: 10, Next: end}}}
		m.BeginEpoch(1, 0)
		m.BeginEpoch(epoch, 10)
		key, b := tierformat.Key{Seq: seq}.Publish(m)
		if err := blob.PutBytes(t.Context(), bucket, key.Manifest, b); err != nil {
			t.Fatal(err)
		}
		return key.Manifest
	}
	publish(1, 15, 1)
	former, restored := publish(9, 40, 1), publish(2, 30, 70000)
	for _, c := range []struct {
		start int64
		epoch int32
		want  string
	}{{20, 1, former}, {20, 70001, restored}, {50, 1, ""}, {35, 70001, ""}, {0, 1, ""}} {
		log := Log{TP: p.TP, Start: c.start, Epochs: []checkpoint.Epoch{{Epoch: c.epoch, Start: c.start}}}
		got, _, err := Recover(t.Context(), bucket, &meta.State{}, log)
		if err != nil || got.Manifest != c.want || c.want != "" && (got.End != c.start || got.Seq != 10) {
			t.Errorf("%+v: %+v, %v", c, got, err)
		}
	}
}
