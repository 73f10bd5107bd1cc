package export_test

import (
	"slices"
	"testing"

	"sekali/batch"
	"sekali/internal/storage/offsetlist"
	"sekali/internal/vfs"
	"sekali/segment"
)

func TestExportCorrectsAListedOffset(t *testing.T) {
	const dir = homeDir + "/orders-0"
	m, want := movingHome(t)
	emptyKafka(t, m, kafkaTopics)
	b, err := vfs.ReadFile(m, dir+"/"+segment.Name(0, segment.LogSuffix))
	ok(t, err)
	var listed offsetlist.Builder
	var v batch.View
	for len(b) > 0 {
		v, b, err = batch.Next(b)
		ok(t, err)
		listed.Add(v, int64(len(v)))
	}
	list := listed.List(v.LastOffset() + 2) // with a hole, so that it has entries
	list.End--
	ok(t, vfs.WriteFileAtomic(m, dir, list.Name(), list.Encode()))
	ok(t, flip(m, dir, 7))
	_, err = exportAll(m, false)
	ok(t, err)
	h, _ := inKafka(t, m)
	defer h.MustClose(t)
	if got := held(t, h, topicOrders, 0); !slices.Equal(got, want["orders-0"]) {
		t.Fatalf("%.60q", got)
	}
}
