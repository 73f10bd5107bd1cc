package broker

import (
	"context"
	"os"
	"sync"
	"testing"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/engine"
	"sekali/internal/testkit/rawclient"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The clients start at the moment of the cut, when node 3 still trusts its view.
func TestClientsThatBeginAtACutOffNodeMakeProgress(t *testing.T) {
	inBubble(t, func(t *testing.T) { beginAtCutOffNode(t, 1) })
}

func TestCaseClientsBeginAtTheirCutOffCoordinator(t *testing.T) {
	if os.Getenv("SEKALI_SIZE") != "full" {
		t.Skip("waits for the coordinators' timeouts: run make cluster-cases")
	}
	inBubble(t, func(t *testing.T) { beginAtCutOffNode(t, 3) })
}

func beginAtCutOffNode(t *testing.T, coordinator int32) {
	c := startTxnTrio(t, func(cfg *Config) {
		quickSuspicion(cfg)
		cfg.Cluster.Timeout = time.Second
	})
	c.create("t", 1, 1, 2, 3)
	id, group := c.idOn(engine.TxnTopic, coordinator, "pay"), c.idOn(engine.OffsetsTopic, coordinator, "g")
	c.isolate(3)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	client := func(opts ...kgo.Opt) *kgo.Client {
		return c.client(append(opts, kgo.SeedBrokers(advertised(3), advertised(1), advertised(2)), kgo.WithContext(ctx))...)
	}
	idempotent, transactional := client(kgo.DefaultProduceTopic("t")), client(kgo.TransactionalID(id))
	consumer := client(kgo.ConsumeTopics("t"), kgo.ConsumerGroup(group), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	read := map[string]int{}
	for round := 1; round <= 2; round++ {
		var clients sync.WaitGroup
		var errs [3]error
		clients.Go(func() { errs[0] = idempotent.ProduceSync(ctx, kgo.StringRecord("plain")).FirstErr() })
		clients.Go(func() { errs[1] = commitWith(ctx, transactional, "committed", "t") })
		clients.Go(func() {
			for errs[2] == nil && read["plain"]+read["committed"] < 2*round {
				consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { read[string(r.Value)]++ })
				errs[2] = ctx.Err()
			}
		})
		if round == 1 {
			c.await("the fence", func(v *cluster.View) bool { return !v.Live(3) })
		}
		c.leadWith(int32(3 - round))
		if clients.Wait(); errs != [3]error{} || read["plain"] != round || read["committed"] != round {
			t.Fatalf("round %d: errors %v, read %v", round, errs, read)
		}
	}
	c.converge()
}

func TestConsumerLeavesALeaderThatWasReplacedUnknowingly(t *testing.T) {
	inBubble(t, testConsumerLeavesALeaderThatWasReplacedUnknowingly)
}

func testConsumerLeavesALeaderThatWasReplacedUnknowingly(t *testing.T) {
	c := startTrio(t, quickSuspicion)
	c.create("t", 1, 1, 2, 3)
	c.create("alone", 1, 1)
	consumer := c.client(kgo.ConsumeTopics("t"), kgo.FetchMaxWait(50*time.Millisecond))
	producer := c.client(kgo.DefaultProduceTopic("t"))
	if err := producer.ProduceSync(t.Context(), kgo.StringRecord("0")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	wantNumbered(t, consumer, 0, 1)
	c.awaitISR("t", 3)

	c.gate(1).shut()
	c.await("another leader", func(v *cluster.View) bool { return partitionIn(v, "t", 0).Leader > 1 })
	acknowledged(t, c.node(c.leader("t", 0)).dial(), rawclient.Produce(12, "t", 0, rawclient.Batch(0, 7, 0, 1, 1, 1)), 1)
	wantNumbered(t, consumer, 1, 2)

	conn := c.node(1).dial()
	eventually(t, "an old view", c.node(1).core.Outdated)
	got := fetched(t, conn, rawclient.Fetch(12, "t", 0, 0))
	wantError(t, "fetch", got.ErrorCode, kerr.NotLeaderForPartition)
	wantError(t, "latest offset", offsetAt(t, conn, 7, latestOffset).ErrorCode, kerr.NotLeaderForPartition)
	only := fetched(t, conn, rawclient.Fetch(12, "alone", 0, 0))
	if only.ErrorCode != 0 || got.CurrentLeader.LeaderID > 0 {
		t.Errorf("a partition without other replicas: code %d; the hint is %+v", only.ErrorCode, got.CurrentLeader)
	}
	c.converge()
}

func TestCutOffNodeSendsEveryClientAway(t *testing.T) {
	t.Parallel()
	for name, ids := range map[string][]int32{"it is replaced": {1}, "all are cut off": {1, 2, 3}} {
		runInBubble(t, name, func(t *testing.T) {
			c := startTxnTrio(t, nil)
			c.create("t", 1, 1, 2, 3)
			group, conn := c.idOn(engine.OffsetsTopic, 1, "g"), c.node(1).dial()
			acknowledged(t, conn, idempotent(7, 0, 1), 0)
			c.awaitISR("t", 3)
			for _, id := range ids {
				c.isolate(id)
			}
			waiting, hasty := idempotent(7, 1, 1), idempotent(8, 0, 1)
			waiting.TimeoutMillis, hasty.Acks = 3_600_000, acksLeader
			wantError(t, "a waiting write", produced(t, conn, waiting).ErrorCode, kerr.RequestTimedOut)
			wantError(t, "its retry", produced(t, conn, waiting).ErrorCode, kerr.NotLeaderForPartition)
			wantError(t, "acks=1", produced(t, conn, hasty).ErrorCode, kerr.NotLeaderForPartition)
			eventually(t, "the end of the coordinator", func() bool { return !c.node(1).engine.ServesGroup(group) })
			beat := call[*kmsg.HeartbeatResponse](t, conn, &kmsg.HeartbeatRequest{Group: group, MemberID: "m"})
			wantError(t, "a heartbeat", beat.ErrorCode, kerr.NotCoordinator)

			c.heal()
			eventually(t, "the retry", func() bool {
				got := produced(t, c.node(c.leader("t", 0)).dial(), waiting)
				return got.ErrorCode == 0 && got.BaseOffset == 1
			})
			c.converge()
		})
	}
}
