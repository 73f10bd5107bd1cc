package broker

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/coord"
	"sekali/internal/engine"
	"sekali/internal/twophase"
)

// idElsewhere returns a transactional id whose coordinator does not lead t-0, and that coordinator.
func (c *trio) idElsewhere() (id string, node int32) {
	for i := range 100 {
		id = fmt.Sprint("pay-", i)
		if node = c.leader(engine.TxnTopic, coord.Partition(id, 3)); node != c.leader("t", 0) {
			return id, node
		}
	}
	c.t.Fatal("one node leads everything")
	return "", 0
}

func TestPreparedTransactionThroughFailovers(t *testing.T) {
	for _, commit := range []bool{true, false} {
		runInBubble(t, fmt.Sprint("commit ", commit), func(t *testing.T) {
			preparedThroughFailovers(t, commit)
		})
	}
}

func preparedThroughFailovers(t *testing.T, commit bool) {
	c := startTrio(t, func(c *Config) { quickSuspicion(c); c.Txns.TwoPhase, c.TxnPartitions = true, 3 })
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c.create("t", 1)
	must(c.node(1).engine.EnsureTxns())
	id, coordinator := c.idElsewhere()
	calls := twophase.Client{Via: c.client(kgo.RequestRetries(1000))}
	claim, _, err := calls.Recover(ctx, id)
	must(err)
	producer := c.client(kgo.TransactionalID(id))
	must(producer.BeginTransaction())
	must(producer.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("debit")}).FirstErr())
	token, err := calls.Prepare(ctx, id, claim)
	must(err)

	data := c.node(c.leader("t", 0)).dial()
	marker := kmsg.WriteTxnMarkersRequestMarker{ProducerID: token.PID, ProducerEpoch: token.Epoch, CoordinatorEpoch: 99}
	if code := writeMarker(t, data, 1, "t", marker); code != kerr.InvalidTxnState.Code {
		t.Fatalf("a client's marker on another node than the coordinator: code %d", code)
	}

	// A coordinator that is cut off must not repeat the token: its successor may have seen another recovery.
	c.isolate(coordinator)
	stale := make(chan *kerr.Error, 1)
	c.node(coordinator).engine.TwoPhase(id, twophase.Call{Op: twophase.Prepare, Claim: claim},
		func(_ twophase.Result, code *kerr.Error) { stale <- code })
	c.kill(coordinator)
	if code := <-stale; code == nil {
		t.Error("a coordinator that is cut off repeats the token")
	}
	c.heal()
	if again, err := calls.Prepare(ctx, id, claim); err != nil || again != token {
		t.Fatalf("prepare after a failover: %v, %v", again, err)
	}
	c.start(coordinator)
	if _, kept, err := calls.Recover(ctx, id); err != nil || kept != token {
		t.Fatalf("recover after a failover: %v, %v", kept, err)
	}
	c.awaitISR("t", 3)
	c.awaitISR(engine.TxnTopic, 3)

	c.kill(c.leader(engine.TxnTopic, coord.Partition(id, 3)))
	if err := producer.EndTransaction(ctx, kgo.TryCommit); !errors.Is(err, kerr.ProducerFenced) {
		t.Fatalf("the old producer's commit after the second failover: %v", err)
	}
	must(calls.Complete(ctx, id, token, commit))
	must(calls.Complete(ctx, id, token, commit))
	reader := c.client(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.DisableIdempotentWrite())
	must(reader.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("later")}).FirstErr())
	fetches := reader.PollRecords(ctx, 1)
	must(fetches.Err())
	if got := string(fetches.Records()[0].Value); (got == "debit") != commit {
		t.Errorf("the first committed record is %q", got)
	}
}
