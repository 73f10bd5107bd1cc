package broker

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/twophase"
)

func TestOffsetsOutliveTheirRetention(t *testing.T) {
	brief := func(c *Config) {
		c.TxnPartitions, c.OffsetsPartitions, c.Groups.RetainMs, c.Groups.RetainCheckMs = 1, 1, 1, 10
	}
	run := func(t *testing.T, c front.Caller, coordinator func() *node, disturb func()) {
		ctx := frontContext(t)
		at := func(group, topic string) int64 {
			got, err := c.Committed(ctx, group, topic)
			frontWant(t, "committed", err, nil)
			return got[0].Offset
		}
		advance := func(tx *front.Tx) error { return tx.Advance(ctx, "advanced", offsetIn("t", -1), offsetIn("t", 2)) }
		frontWant(t, "create", c.EnsureTopic(ctx, "t", 1, nil), nil)
		frontWant(t, "create", c.EnsureTopic(ctx, "empty", 1, nil), nil)
		frontWant(t, "append", frontAppend(ctx, c, "t", plainRecords("a", "b")), nil)
		frontWant(t, "advance", c.Transact(ctx, advance), nil)
		frontWant(t, "commit", c.Commit(ctx, "set", []front.Position{offsetIn("t", 2)}), nil)
		frontWant(t, "commit", c.Commit(ctx, "unread", []front.Position{offsetIn("t", 0)}), nil)
		frontWant(t, "commit", c.Commit(ctx, "early", []front.Position{offsetIn("empty", 0)}), nil)
		disturb()
		for range 2 { // an offset with its own retention shows that the check has run
			witness := commitRequest(4, "witness", [16]byte{}, 0)
			witness.Topics[0].Topic, witness.RetentionTimeMillis = "empty", 1
			eventually(t, "the commit", func() bool { return commitCode(t, coordinator().dial(), witness) == 0 })
			eventually(t, "expiry", func() bool { return at("witness", "empty") == -1 })
		}
		if got := at("early", "empty"); got != 0 {
			t.Errorf("the offset in a topic without records is %d", got)
		}
		frontWant(t, "the same records again", c.Transact(ctx, advance), front.ErrMoved)
		for group, want := range map[string]int64{"advanced": 2, "set": 2, "unread": 0} {
			if got := at(group, "t"); got != want {
				t.Errorf("%s is at %d, want %d", group, got, want)
			}
		}
	}
	t.Run("node", func(t *testing.T) {
		n := start(t, brief)
		run(t, n.Front().As(front.Owner), func() *node { return n }, func() {})
	})
	runInBubble(t, "failover", func(t *testing.T) {
		c := startTrio(t, brief)
		c.create("t", 1)
		c.create("empty", 1)
		_, err := c.node(1).Front().As(front.Owner).Committed(frontContext(t), "set", "")
		frontWant(t, "the topic of offsets", err, nil)
		c.awaitISR("__consumer_offsets", 3)
		leader := c.leader("__consumer_offsets", 0)
		coordinator := func() *node { return c.coordinator("witness") }
		run(t, c.node(leader%3+1).Front().As(front.Owner), coordinator, func() { c.stop(leader) })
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

// The count in a token starts again with an id that has expired, and the database still holds the last token.
func TestTokenOfAnExpiredIDCommitsNothing(t *testing.T) {
	t.Parallel()
	var clk skippingClock
	clk.Clock = clock.Real()
	n := start(t, func(c *Config) { frontConfig(c); c.Txns.IDExpireMs, c.Clock = 120_000, &clk })
	ctx, c := frontContext(t), n.Front().As(front.Owner)
	frontWant(t, "create", c.EnsureTopic(ctx, "t", 1, nil), nil)
	var row twophase.Token
	restart := func() *front.Writer {
		w, err := c.Recover(ctx, "w", time.Minute, func(context.Context) (twophase.Token, error) { return row, nil })
		frontWant(t, "recover", err, nil)
		return w
	}
	dies := func(value string, stored *twophase.Token) {
		frontWant(t, value, restart().Transact(ctx, func(tx *front.Tx) (err error) {
			frontWant(t, "append", txAppend(ctx, "t", value)(tx), nil)
			*stored, err = tx.Prepare(ctx)
			return errors.Join(err, errors.New("the program dies"))
		}), front.ErrInDoubt)
	}
	expire := func(left int) {
		_, err := c.Writer(ctx, "witness", time.Minute)
		frontWant(t, "witness", err, nil)
		clk.skipped.Add(int64(3 * time.Minute))
		eventually(t, "expiry", func() bool {
			resp, err := c.RequestAt(ctx, n.nodeID, kmsg.NewPtrListTransactionsRequest())
			frontWant(t, "list", err, nil)
			return len(resp.(*kmsg.ListTransactionsResponse).TransactionStates) == left
		})
	}
	dies("in the database", &row)
	expire(1)
	restart()
	frontWantValues(t, c, "t", "in the database")
	expire(0)
	dies("not in the database", new(twophase.Token))
	restart()
	frontWantValues(t, c, "t", "in the database")
}

// skippingClock is a clock whose monotonic reading a test moves ahead. Timers are not affected.
type skippingClock struct {
	clock.Clock
	skipped atomic.Int64
}

func (c *skippingClock) Mono() time.Duration { return c.Clock.Mono() + time.Duration(c.skipped.Load()) }

func TestAppendIsNotRetriedPastItsProducersExpiry(t *testing.T) {
	n, link, clk := start(t, frontConfig), new(lossyLink), &skippingClock{Clock: clock.Real()}
	client := front.New(front.Local{Addr: n.addr, Clock: clk, QuotaVersion: func() uint64 { return 0 },
		Dial: func(addr string, _ front.Identity) (net.Conn, error) {
			nc, err := net.Dial("tcp", addr)
			return &lossyConn{Conn: nc, link: link}, err
		}})
	defer client.Close()
	ctx, c := frontContext(t), client.As(front.Owner)
	frontWant(t, "create", c.EnsureTopic(ctx, "t", 1, nil), nil)
	link.lose(kmsg.Produce, 1, func() { clk.skipped.Add(int64(50 * time.Minute)) })
	frontWant(t, "after a short outage", frontAppend(ctx, c, "t", plainRecords("a")), nil)
	link.lose(kmsg.Produce, 1, func() { clk.skipped.Add(int64(24 * time.Hour)) })
	frontWant(t, "after a day", frontAppend(ctx, c, "t", plainRecords("b")), front.ErrUnknownOutcome)
	frontWant(t, "the next append", frontAppend(ctx, c, "t", plainRecords("c")), nil)
	frontWantValues(t, c, "t", "a", "b", "c")
}
