package broker

import (
	"fmt"
	"path"
	"slices"
	"testing"
	"time"

	"sekali/internal/testkit/rawclient"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Only the producer snapshots remember deleted batches. A replica that has lost them is seeded before it leads. If all
// replicas have, the partition serves new producers and rejects the retry.
func TestRetryAfterLostProducerSnapshots(t *testing.T) {
	t.Parallel()
	for _, losers := range [][]int32{{2}, {1, 2, 3}} {
		runInBubble(t, fmt.Sprint(losers), func(t *testing.T) {
			c := startTrio(t, nil)
			c.create("t", 1, 1, 2, 3)
			send := func(pid int64, seq int32) *kmsg.ProduceRequest {
				return rawclient.Produce(12, "t", 0, rawclient.Batch(0, pid, 0, seq, 1, 0))
			}
			acknowledged(t, c.node(1).dial(), send(7, 0), 0)
			acknowledged(t, c.node(1).dial(), send(7, 1), 1)
			c.converge()
			c.deleteBelow(2)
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
			for seq := range int32(2) {
				if len(losers) == 1 {
					acknowledged(t, conn, send(7, seq), int64(seq))
				} else {
					wantError(t, "retry", produced(t, conn, send(7, seq)).ErrorCode, kerr.KafkaStorageError)
				}
			}
			eventually(t, "a new producer to write", func() bool {
				return produced(t, conn, send(c.newProducerID(2), 0)).BaseOffset == 2
			})
		})
	}
}

// A node that kept running has a block of ids from before the loss, which the partition would reject.
func TestAllNodesDropTheirProducerIDsAfterALoss(t *testing.T) {
	inBubble(t, testAllNodesDropTheirProducerIDsAfterALoss)
}

func testAllNodesDropTheirProducerIDsAfterALoss(t *testing.T) {
	c := startTrio(t, nil)
	c.create("t", 1, 1)
	first := func(pid int64) *kmsg.ProduceRequest {
		return rawclient.Produce(12, "t", 0, rawclient.Batch(0, pid, 0, 0, 1, 0))
	}
	old := c.newProducerID(3)
	acknowledged(t, c.node(1).dial(), first(old), 0)
	c.deleteBelow(1)
	c.stopWithoutSnapshots(1)
	c.start(1)
	conn, tries := c.node(c.leader("t", 0)).dial(), 0
	for ; produced(t, conn, first(c.newProducerID(3))).ErrorCode != 0; tries++ {
		if time.Sleep(100 * time.Millisecond); tries > 300 {
			t.Fatal("node 3 goes on with its block")
		}
	}
	wantError(t, "retry", produced(t, conn, first(old)).ErrorCode, kerr.KafkaStorageError)
}

func (c *trio) newProducerID(node int32) int64 {
	id, err := c.node(node).engine.PIDs().Next()
	if err != nil {
		c.t.Fatal(err)
	}
	return id
}

func (c *trio) deleteBelow(offset int64) {
	call[*kmsg.DeleteRecordsResponse](c.t, c.node(1).dial(), &kmsg.DeleteRecordsRequest{Version: 2,
		TimeoutMillis: 10_000, Topics: []kmsg.DeleteRecordsRequestTopic{{
			Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}}}})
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
