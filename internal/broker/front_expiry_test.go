package broker

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front"
)

func TestPositionsOutliveTheRetentionOfOffsets(t *testing.T) {
	brief := func(c *Config) {
		c.TxnPartitions, c.OffsetsPartitions, c.Groups.RetainMs, c.Groups.RetainCheckMs = 1, 1, 1, 10
	}
	run := func(t *testing.T, c front.Caller, disturb func()) {
		ctx := frontContext(t)
		at := func(group string) int64 {
			got, err := c.Committed(ctx, group, "t")
			frontWant(t, "committed", err, nil)
			return got[0].Offset
		}
		advance := func(tx *front.Tx) error { return tx.Advance(ctx, "advanced", offsetIn("t", -1), offsetIn("t", 2)) }
		frontWant(t, "create", c.EnsureTopic(ctx, "t", 1, nil), nil)
		frontWant(t, "append", frontAppend(ctx, c, "t", plainRecords("a", "b")), nil)
		frontWant(t, "advance", c.Transact(ctx, advance), nil)
		frontWant(t, "commit", c.Commit(ctx, "set", []front.Position{offsetIn("t", 2)}), nil)
		disturb()
		for range 2 { // an offset without records below it shows that the check has run
			frontWant(t, "commit", c.Commit(ctx, "witness", []front.Position{offsetIn("t", 0)}), nil)
			eventually(t, "expiry", func() bool { return at("witness") == -1 })
		}
		frontWant(t, "the same records again", c.Transact(ctx, advance), front.ErrMoved)
		if advanced, set := at("advanced"), at("set"); advanced != 2 || set != 2 {
			t.Errorf("offsets %d and %d, want 2", advanced, set)
		}
	}
	t.Run("node", func(t *testing.T) { run(t, start(t, brief).Front().As(front.Owner), func() {}) })
	t.Run("failover", func(t *testing.T) {
		c := startTrio(t, brief)
		c.create("t", 1)
		_, err := c.node(1).Front().As(front.Owner).Committed(frontContext(t), "set", "")
		frontWant(t, "the topic of offsets", err, nil)
		c.awaitISR("__consumer_offsets", 3)
		leader := c.leader("__consumer_offsets", 0)
		run(t, c.node(leader%3+1).Front().As(front.Owner), func() { c.stop(leader) })
	})
}

func TestWriterWithAnExpiredIDStoresNothingTwice(t *testing.T) {
	n := start(t, func(c *Config) { frontConfig(c); c.Txns.IDExpireMs = 1000 })
	ctx, c := frontContext(t), n.Front().As(front.Owner)
	frontWant(t, "create", c.EnsureTopic(ctx, "t", 1, nil), nil)
	w, err := c.Writer(ctx, "w", time.Minute)
	frontWant(t, "writer", err, nil)
	eventually(t, "expiry", func() bool {
		resp, err := c.RequestAt(ctx, n.nodeID, kmsg.NewPtrListTransactionsRequest())
		frontWant(t, "list", err, nil)
		return len(resp.(*kmsg.ListTransactionsResponse).TransactionStates) == 0
	})
	frontWant(t, "the first transaction", w.Transact(ctx, txAppend(ctx, "t", "a")), front.ErrFenced)
	frontWant(t, "its repeat", w.Transact(ctx, txAppend(ctx, "t", "a")), nil)
	frontWantValues(t, c, "t", "a")
}
