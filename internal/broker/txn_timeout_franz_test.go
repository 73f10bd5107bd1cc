package broker

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// stallAfter stalls a client once, at the first response with a key.
type stallAfter struct {
	key   kmsg.Key
	stall func()
}

func (h stallAfter) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, _ kgo.BrokerE2E) {
	if key == h.key.Int16() {
		h.stall()
	}
}

func TestFranzGoesOnWhereverItsTransactionTimesOut(t *testing.T) {
	const timeout = 5 * time.Second

	for _, next := range []string{"a write to the same topic", "a write to another topic", "the offsets", "the commit"} {
		t.Run("before "+next, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := startTxnTrio(t, nil)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()

				input := c.producer(txnProtocols[0], "input")
				input.write("p1", "t1")
				input.finish(true)

				var once sync.Once
				stall := func(before string) {
					if before == next {
						once.Do(func() { time.Sleep(timeout + 3*time.Second) })
					}
				}

				session, err := kgo.NewGroupTransactSession(append(slices.Clone(c.client().Opts()),
					kgo.TransactionalID("billing"), kgo.TransactionTimeout(timeout),
					kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t1"),
					kgo.WithHooks(stallAfter{kmsg.TxnOffsetCommit, func() { stall("the commit") }}))...)
				if err != nil {
					t.Fatal(err)
				}
				defer session.Close()

				for _, want := range []bool{false, true} {
					if committed := bookWithFranz(ctx, t, session, stall); committed != want {
						t.Fatalf("committed: %v, want %v", committed, want)
					}
				}
				c.wantValues([]string{"p1", "p1"}, "t2")
				c.wantValues([]string{"p1"}, "t3")
			})
		})
	}
}

// bookWithFranz copies one record twice to t2 and once to t3, and aborts if a write fails.
func bookWithFranz(ctx context.Context, t *testing.T, session *kgo.GroupTransactSession, stall func(string)) bool {
	t.Helper()
	fetches := session.PollRecords(ctx, 1)
	if err := fetches.Err(); err != nil {
		t.Fatal(err)
	}
	if err := session.Begin(); err != nil {
		t.Fatal(err)
	}

	written := true
	write := func(topic string) {
		record := &kgo.Record{Topic: topic, Value: fetches.Records()[0].Value}
		written = written && session.ProduceSync(ctx, record).FirstErr() == nil
	}

	write("t2")
	stall("a write to the same topic")
	write("t2")
	stall("a write to another topic")
	write("t3")
	stall("the offsets")

	committed, err := session.End(ctx, kgo.TransactionEndTry(written))
	if err != nil {
		t.Fatal(err)
	}
	return committed
}
