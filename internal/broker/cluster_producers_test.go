package broker

import (
	"fmt"
	"path"
	"slices"
	"testing"

	"sekali/internal/testkit/rawclient"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Only the producer snapshots remember deleted batches. A replica that has lost them is seeded before it leads. If all
// replicas have, the partition serves new producers and rejects the retry.
func TestRetryAfterLostProducerSnapshots(t *testing.T) {
	t.Parallel()
	for _, losers := range [][]int32{{2}, {1, 2, 3}} {
		t.Run(fmt.Sprint(losers), func(t *testing.T) {
			t.Parallel()
			c := startTrio(t, nil)
			c.create("t", 1, 1, 2, 3)
			send := func(pid int64, seq int32) *kmsg.ProduceRequest {
				return rawclient.Produce(12, "t", 0, rawclient.Batch(0, pid, 0, seq, 1, 0))
			}
			acknowledged(t, c.node(1).dial(), send(7, 0), 0)
			acknowledged(t, c.node(1).dial(), send(7, 1), 1)
			c.converge()
			call[*kmsg.DeleteRecordsResponse](t, c.node(1).dial(), &kmsg.DeleteRecordsRequest{Version: 2,
				TimeoutMillis: 10_000, Topics: []kmsg.DeleteRecordsRequestTopic{{
					Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 2}}}}})
			for _, id := range losers {
				c.stopWithoutSnapshots(id)
			}
			for _, id := range losers {
				c.start(id)
			}
			c.awaitISR("t", 3)
			c.converge()
			c.awaitISR("t", 3)
			c.leadWith(2)
			conn := c.node(2).dial()
			acknowledged(t, conn, send(8, 0), 2)
			if len(losers) == 1 {
				acknowledged(t, conn, send(7, 1), 1)
			} else {
				wantError(t, "retry", produced(t, conn, send(7, 1)).ErrorCode, kerr.KafkaStorageError)
			}
			acknowledged(t, conn, send(8, 1), 3)
		})
	}
}

// stopWithoutSnapshots stops a node once it has removed the first segment of t-0, and removes that log's snapshots.
func (c *trio) stopWithoutSnapshots(id int32) {
	st := c.node(id).store
	dir := path.Join(st.Dir(), "t-0")
	list := func() []string {
		names, err := c.disks[id].ReadDir(dir)
		if err != nil {
			c.t.Fatal(err)
		}
		return names
	}
	eventually(c.t, "the first segment to go", func() bool {
		st.Catalog().ByName["t"].Partitions[0].Tick(rawclient.Time)
		return !slices.Contains(list(), "00000000000000000000.log")
	})
	c.stop(id)
	for _, name := range list() {
		if path.Ext(name) != ".snapshot" {
			continue
		}
		if err := c.disks[id].Remove(path.Join(dir, name)); err != nil {
			c.t.Fatal(err)
		}
	}
}
