package export_test

import (
	"maps"
	"testing"

	"sekali/internal/share"
	"sekali/internal/vfs"
)

func TestQueuesGetFilesOfTheirStarts(t *testing.T) {
	const journal = "__consumer_offsets"
	m, _ := movingHome(t)
	h := mustOpenHome(t, m)
	tp := share.TP{Topic: topicOrders, ID: h.Store.Catalog().ByName[topicOrders].ID}
	state := share.State{Partition: share.NewPartition(share.Progress{TP: tp, Start: 1,
		Waiting: []share.Waiting{{Span: share.Span{First: 0, Last: 0, Count: 1}, Due: share.Lettered},
			{Span: share.Span{First: 5, Last: 6}, Due: 1 << 42}}}, 7), Native: true}
	state.Settle(0, &share.Settings{Delays: true})
	h.journal(t, journal, -1, share.Key{Type: share.KeyState, Group: "billing", TP: tp}.Encode(), state.Encode())
	for offset, end := range map[int64]string{1: "commit", 2: "abort", 3: "open", 4: "commit"} {
		key := share.Key{Type: share.KeyClaim, Group: "billing", TP: tp, Serial: offset}
		claim := share.Claim{Incarnation: 7, Receipts: []share.Span{{First: offset, Last: offset, Count: 1}}}
		if h.journal(t, journal, 400+offset, key.Encode(), claim.Encode()); end != "open" {
			ok(t, h.End(journal, 0, 400+offset, 0, end == "commit"))
		}
	}
	h.MustClose(t)
	emptyKafka(t, m, kafkaTopics)
	rep, err := exportAll(m, false)
	if ok(t, err); len(rep.Queues) != 1 || rep.Queues[0].Group != "billing" || rep.Queues[0].Repeated != 1 ||
		rep.Queues[0].Early != 2 || rep.Queues[0].Letters != 1 {
		t.Fatalf("queues: %+v", rep.Queues)
	}
	lines, err := vfs.ReadFile(m, rep.Queues[0].File)
	if want := topicOrders + ",0,2\n" + topicOrders + ",1,0\n"; string(lines) != want {
		t.Errorf("the file has %q, want %q: %v", lines, want, err)
	}
	if got := rep.MissingGroupSettings["billing"]; !maps.Equal(got, share.NativeSettings()) {
		t.Errorf("Kafka is said to lack %v", got)
	}
}
