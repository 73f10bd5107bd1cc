package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/cluster"
)

// awaitAppend sends a request for one partition that this node leads, and waits until the log has grown. It reads no
// response, so it suits acks=0.
func (n *node) awaitAppend(req *kmsg.ProduceRequest) {
	n.t.Helper()
	name, partition := req.Topics[0].Topic, req.Topics[0].Partitions[0].Partition
	eventually(n.t, "the leadership", func() bool { return n.core.Leads(n.store.Catalog().ByName[name], partition) })

	log := n.store.Catalog().ByName[name].Partitions[partition]
	end := log.Offsets().End
	if err := n.dial().Send(req); err != nil {
		n.t.Fatal(err)
	}
	eventually(n.t, "the append", func() bool { return log.Offsets().End > end })
}

func withAcksLeader(req *kmsg.ProduceRequest) *kmsg.ProduceRequest {
	req.Acks, req.TimeoutMillis = acksLeader, 200
	return req
}

func TestAcksOneWaitsForTheFollowers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTrio(t, nil)
		c.create("t", 1, 1, 2, 3)
		conn := c.node(1).dial()
		acknowledged(t, conn, idempotent(7, 0, 1), 0)
		c.awaitISR("t", 3)
		acknowledged(t, conn, withAcksLeader(idempotent(8, 0, 1)), 1)

		c.isolate(1)
		if got := produced(t, conn, withAcksLeader(idempotent(9, 0, 1))); got.ErrorCode == 0 {
			t.Errorf("offset %d is acknowledged although only the leader has it", got.BaseOffset)
		}

		c.await("another leader", func(v *cluster.View) bool { return partitionIn(v, "t", 0).Leader > 1 })
		acknowledged(t, c.node(c.leader("t", 0)).dial(), idempotent(10, 0, 1), 2)
	})
}

func TestAcksOneNeedsEnoughReplicas(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTrio(t, nil)
		c.create("t", 1, 1, 2)
		conn := c.node(1).dial()
		acknowledged(t, conn, idempotent(7, 0, 1), 0)

		c.kill(2)
		c.await("the fence", func(v *cluster.View) bool { return !v.Live(2) })
		wantError(t, "acks=1", produced(t, conn, withAcksLeader(idempotent(8, 0, 1))).ErrorCode, kerr.NotEnoughReplicas)
	})
}
