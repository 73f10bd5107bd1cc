package broker

import (
	"sync"
	"testing"

	"sekali/coord"
	"sekali/internal/group"
	"sekali/internal/vfs"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A write that hangs holds its coordinator shard and the lock of its log. The scrape ends all the same, with every
// series that does not need them.
func TestMetricsWhileCoordinatorWritesHang(t *testing.T) {
	disk := vfs.Inject(vfs.NewMem())
	n := start(t, func(c *Config) { c.Store.FS, c.TxnPartitions, c.OffsetsPartitions = disk, 2, 2 })
	id := n.topic("t", 1, nil)
	n.coordinate()
	free := make(chan struct{})
	release := sync.OnceFunc(func() { close(free) })
	defer release()
	var hanging, responded sync.WaitGroup
	for _, topic := range []string{"__transaction_state", "__consumer_offsets"} {
		hanging.Add(1)
		hang := sync.OnceFunc(func() { hanging.Done(); <-free })
		for _, op := range []string{"writeat", "writevat"} {
			disk.Add(vfs.Rule{Op: op, Match: "/data/" + topic + "-*/*.log", Do: hang})
		}
	}
	responded.Add(2)
	go n.engine.Txns().Init(coord.InitIn{TxnID: "x", TimeoutMs: 1000, PID: -1, Epoch: -1},
		func(coord.InitOut, *kerr.Error) { responded.Done() })
	n.engine.Groups().Commit(group.CommitIn{
		Member: group.Member{Group: "g", Generation: -1}, Version: 8, PID: -1, RetainMs: -1,
		TPs: []group.TP{{Topic: "t", ID: id}}, Offsets: []group.Offset{{LeaderEpoch: -1}},
	}, func([]*kerr.Error, uint64) { responded.Done() })
	hanging.Wait()

	waitsFor := map[string]string{
		"transactions": `sekali_transactional_ids{state="Empty"}`,
		"groups":       `sekali_group_lag{group="g"}`,
		"producers":    "sekali_producers",
	}
	during := scrape(t, n.metrics)
	release()
	responded.Wait()
	var after map[string]float64
	eventually(t, "all series are back", func() bool {
		after = scrape(t, n.metrics)
		_, hasLag := after[waitsFor["groups"]]
		_, hasProducers := after[waitsFor["producers"]]
		return hasLag && hasProducers && after[waitsFor["transactions"]] == 1
	})
	for collector, series := range waitsFor {
		stalled := `sekali_collector_stalled{collector="` + collector + `"}`
		if _, shown := during[series]; shown || during[stalled] != 1 || after[stalled] != 0 {
			t.Errorf("%s shown: %v; %s is %v, then %v", series, shown, stalled, during[stalled], after[stalled])
		}
	}
	if during["sekali_topics"] != 3 || during["sekali_partitions"] != 5 || during["go_goroutines"] == 0 {
		t.Errorf("other series are missing during the stall: %v", during)
	}
}
