package broker

import (
	"fmt"
	"testing"

	"sekali/coord"
	"sekali/internal/cluster"
	"sekali/internal/engine"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestRetryAndOpenTransactionFollowTheirPartition(t *testing.T) {
	for i, end := range []string{"commit", "abort", "timeout"} {
		runInBubble(t, end, func(t *testing.T) {
			c := startNodes(t, 4, fewTxnShards)
			c.create("t", 1, 1, 2, 3)
			unheard := idempotent(1<<40, 0, 3)
			acknowledged(t, c.node(1).dial(), unheard, 0)
			x := c.producer(txnProtocols[i%2], "pay")
			if end == "timeout" {
				x.shortenTimeout()
			}
			x.write("open", "t")
			c.beginMove(4)
			c.awaitReplicas(4)
			c.awaitNoCopy(1)
			conn := c.node(c.leader("t", 0)).dial()
			acknowledged(t, conn, unheard, 0)
			stable := lastStable(t, conn, "t")
			state := describeTxn(t, x.coordinator().dial(), x.id).State
			if stable != 3 && (end != "timeout" || state == "Ongoing") {
				t.Fatalf("the stable offset is %d while the transaction is %s", stable, state)
			}
			if end != "timeout" {
				x.finish(end == "commit")
			}
			eventually(t, "the end of the transaction", func() bool { return lastStable(t, conn, "t") == 5 })
			c.wantProducers(1<<40, x.pid, x.pid)
			if values, open := committedValues(t, conn, "t"); open || (len(values) == 4) != (end == "commit") {
				t.Fatalf("committed: %q, open %v", values, open)
			}
			c.converge()
		})
	}
}

// shortenTimeout begins a new epoch whose transactions time out after a second and a half.
func (x *trioProducer) shortenTimeout() {
	req := x.initRequest()
	req.TransactionTimeoutMillis = 1500
	x.insist("InitProducerId", func() int16 {
		resp := call[*kmsg.InitProducerIDResponse](x.c.t, x.coordinator().dial(), req)
		x.pid, x.epoch = resp.ProducerID, resp.ProducerEpoch
		return resp.ErrorCode
	})
}

// Both coordinators of an open transaction move to nodes that never had their partitions, and later back.
func TestCoordinatorsFollowTheirPartitions(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, p txnProtocol) {
		c := startTxnTrio(t, nil)
		x := c.producer(p, "pay")
		for round, id := range []int32{1, 2, 1} {
			x.write(fmt.Sprint(round), "t1", "t2")
			x.stage("g", int64(round))
			for topic, key := range map[string]string{engine.TxnTopic: x.id, engine.OffsetsTopic: "g"} {
				shard := coord.Partition(key, 3)
				req := moveRequest(topic, id)
				req.Topics[0].Partitions[0].Partition = shard
				if got := c.askMove(req); got.ErrorCode != 0 {
					t.Fatal(*got.ErrorMessage)
				}
				c.await("the move", func(v *cluster.View) bool {
					p := partitionIn(v, topic, shard)
					return len(p.Replicas) == 1 && p.Leader == id
				})
			}
			x.finish(true)
			wantOffsetOn(c.node(id), "g", int64(round))
		}
		c.wantValues([]string{"0", "1", "2"}, "t1", "t2")
	})
}
