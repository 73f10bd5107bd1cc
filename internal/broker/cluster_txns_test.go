package broker

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/engine"
	"sekali/internal/testkit/rawclient"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var threeTopics = []string{"t1", "t2", "t3"}

// patientLeaders keeps a follower that gets no records in the ISR.
func patientLeaders(c *Config) {
	if err := c.Set("sekali.replica.stall.ms", "10000"); err != nil {
		panic(err)
	}
}

func TestClusterCommitsAndAbortsAcrossNodes(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, p txnProtocol) {
		c := startTxnTrio(t, nil)
		x, g := c.producer(p, c.idOn(engine.TxnTopic, 1, "pay")), c.idOn(engine.OffsetsTopic, 2, "g")
		for i, commit := range []bool{true, false, true, false} {
			x.write(fmt.Sprint(i), threeTopics...)
			x.stage(g, int64(i))
			if _, open := committedValues(t, c.node(3).dial(), "t3"); !open {
				t.Fatal("the transaction is not open")
			}
			x.finish(commit)
		}
		c.wantValues([]string{"0", "2"}, threeTopics...)
		wantOffsetOn(c.node(2), g, 2)
		wantError(t, "EndTxn on another node",
			call[*kmsg.EndTxnResponse](t, c.node(2).dial(), x.endRequest(true)).ErrorCode, kerr.NotCoordinator)

		x.write("fenced", "t2")
		c.producer(p, x.id)
		wantError(t, "a fenced producer's batch", produced(t, c.node(3).dial(), x.produceRequest("t3", "late")).ErrorCode,
			kerr.InvalidProducerEpoch)
		c.wantValues([]string{"0", "2"}, threeTopics...)
	})
}

// The leaders of one transaction's partitions register them at the same time, and nobody is told to try again.
func TestClusterRegistersPartitionsSideBySide(t *testing.T) {
	inBubble(t, testClusterRegistersPartitionsSideBySide)
}

func testClusterRegistersPartitionsSideBySide(t *testing.T) {
	c := startTxnTrio(t, nil)
	x := c.producer(txnProtocols[1], "pay")
	x.write("first", threeTopics...)
	for range 10 {
		x.finish(true)
		var conns []*rawclient.Client
		for i, topic := range threeTopics {
			conns = append(conns, begin(c.node(int32(i+1)), x.produceRequest(topic, "v")))
		}
		for _, conn := range conns {
			resp := receive[*kmsg.ProduceResponse](t, conn, x.produceRequest("t1", ""))
			if code := resp.Topics[0].Partitions[0].ErrorCode; code != 0 {
				t.Fatalf("code %d", code)
			}
		}
	}
}

func TestBatchWaitsUntilItsRegistrationIsCommitted(t *testing.T) {
	inBubble(t, testBatchWaitsUntilItsRegistrationIsCommitted)
}

func testBatchWaitsUntilItsRegistrationIsCommitted(t *testing.T) {
	c := startTxnTrio(t, patientLeaders)
	x, shard := c.producer(txnProtocols[1], c.idOn(engine.TxnTopic, 1, "pay")), c.shardLedBy(engine.TxnTopic, 1)
	var held atomic.Bool
	c.edit(func(from, _ int32, m *peer.Replication) {
		if from == 1 && dropBatches(m, shard) {
			held.Store(true)
		}
	})
	req := x.produceRequest("t2", "v")
	conn := begin(c.node(2), req)
	eventually(t, "the registration", held.Load)
	if end := c.node(2).store.Catalog().ByName["t2"].Partitions[0].Offsets().End; end != 0 {
		t.Fatal("a batch was appended before its registration was committed")
	}
	c.crash(1) // the leader asks the next coordinator by itself
	if code := receive[*kmsg.ProduceResponse](t, conn, req).Topics[0].Partitions[0].ErrorCode; code != 0 {
		x.write("v", "t2")
	}
	x.finish(true)
	c.wantValues([]string{"v"}, "t2")
}

func TestCommitSurvivesItsCoordinator(t *testing.T) {
	// Each function keeps back some of the messages of a commit on node 1, and reports whether it has.
	for name, hold := range map[string]func(shard *cluster.Partition, to int32, m *peer.Replication) bool{
		"decision on no follower": func(shard *cluster.Partition, _ int32, m *peer.Replication) bool {
			return dropBatches(m, shard)
		},
		"decision on the successor": func(shard *cluster.Partition, to int32, m *peer.Replication) bool {
			return to == shard.Replicas[2] && dropBatches(m, shard)
		},
		"marker missing on one node": func(_ *cluster.Partition, to int32, m *peer.Replication) (held bool) {
			if to == 3 {
				held, m.Markers = len(m.Markers) > 0, nil
			}
			return held
		},
		"all markers written": func(_ *cluster.Partition, _ int32, m *peer.Replication) (held bool) {
			held, m.Marked = len(m.Marked) > 0, nil
			return held
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBothProtocols(t, func(t *testing.T, p txnProtocol) {
				c := startTxnTrio(t, patientLeaders)
				x, g := c.producer(p, c.idOn(engine.TxnTopic, 1, "pay")), c.idOn(engine.OffsetsTopic, 3, "g")
				shard := c.shardLedBy(engine.TxnTopic, 1)
				x.write("kept", threeTopics...)
				x.stage(g, 7)
				var held atomic.Bool
				c.edit(func(from, to int32, m *peer.Replication) {
					if (from == 1 || to == 1) && hold(shard, to, m) {
						held.Store(true)
					}
				})
				begin(c.node(1), x.endRequest(true))
				eventually(t, name, held.Load)
				c.crash(1)
				x.finish(true)
				x.write("aborted", threeTopics...)
				x.stage(g, 8)
				x.finish(false)
				c.wantValues([]string{"kept"}, threeTopics...)
				wantOffsetOn(c.coordinator(g), g, 7)
			})
		})
	}
}

// A decision that only the coordinator and its successor had is lost with them, so neither may have acted on it.
func TestNoMarkerOfAnUncommittedDecision(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, p txnProtocol) {
		c := startTxnTrio(t, func(cfg *Config) {
			patientLeaders(cfg)
			quickSuspicion(cfg)
		})
		x, shard := c.producer(p, c.idOn(engine.TxnTopic, 1, "pay")), c.shardLedBy(engine.TxnTopic, 1)
		second, third := shard.Replicas[1], shard.Replicas[2]
		topic := fmt.Sprint("t", third)
		x.write("aborted", topic)
		c.edit(func(_, to int32, m *peer.Replication) { _ = to == third && dropBatches(m, shard) })
		journal := c.node(second).store.Catalog().ByName[engine.TxnTopic].Partitions[shard.TP.Partition]
		before := journal.Offsets().End
		begin(c.node(1), x.endRequest(true))
		eventually(t, "the decision on the successor", func() bool { return journal.Offsets().End > before })
		c.crash(1)
		if got := c.leader(engine.TxnTopic, shard.TP.Partition); got != second {
			t.Fatalf("node %d succeeds, want %d", got, second)
		}
		wantError(t, "EndTxn before the epoch's start is committed",
			call[*kmsg.EndTxnResponse](t, c.node(second).dial(), x.endRequest(true)).ErrorCode, kerr.CoordinatorLoadInProgress)
		c.crash(second)
		c.edit(nil)
		c.start(1) // it is out of the ISR, but makes a majority
		c.leader(engine.TxnTopic, shard.TP.Partition)
		c.start(second)
		x.finish(false)
		c.wantValues(nil, topic)
	})
}

func TestLateMarkerLeavesTheNextTransactionOpen(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, p txnProtocol) {
		c := startTxnTrio(t, nil)
		x := c.producer(p, c.idOn(engine.TxnTopic, 1, "pay"))
		var first atomic.Pointer[peer.Replication]
		c.edit(func(_, _ int32, m *peer.Replication) {
			if len(m.Markers) > 0 {
				first.CompareAndSwap(nil, &peer.Replication{Revision: m.Revision, Markers: m.Markers})
			}
		})
		x.write("kept", "t2")
		x.finish(true)
		for _, moves := range []bool{false, true} {
			x.write("aborted", "t2")
			if moves { // node 2 leads again, with the transaction open and no memory of it
				c.kill(2)
				c.leader("t2", 0)
				c.start(2)
				c.awaitISR("t2", 3)
				tp := partitionIn(c.node(1).core.View(), "t2", 0).TP
				eventually(t, "the return of node 2", func() bool {
					c.node(1).core.Elect([]cluster.TP{tp}, false)
					return c.leader("t2", 0) == 2
				})
			}
			c.node(1).cfg.Cluster.Net.Send(2, first.Load())
			x.finish(false) // its marker follows on the same link
			c.wantValues([]string{"kept"}, "t2")
		}
	})
}

// A deposed coordinator would still vouch for the transaction. Its response is imitated.
func TestVerificationFromBeforeTheDecisionIsVoid(t *testing.T) {
	inBubble(t, testVerificationFromBeforeTheDecisionIsVoid)
}

func testVerificationFromBeforeTheDecisionIsVoid(t *testing.T) {
	c := startTxnTrio(t, nil)
	x := c.producer(txnProtocols[0], c.idOn(engine.TxnTopic, 1, "pay"))
	var old *peer.Verified
	c.edit(func(_, _ int32, m *peer.Replication) {
		for i, v := range m.Verified {
			if old == nil {
				old = &v
			}
			m.Verified[i], m.Verified[i].ID = *old, v.ID
		}
	})
	x.write("kept", "t2")
	x.finish(true)
	wantError(t, "a batch behind the commit", produced(t, c.node(2).dial(), x.produceRequest("t2", "late")).ErrorCode,
		kerr.NotEnoughReplicas)
	c.wantValues([]string{"kept"}, "t2")
}

func TestDeposedTxnCoordinatorGivesNoOldResponse(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, p txnProtocol) {
		c := startTxnTrio(t, quickSuspicion)
		x, g := c.producer(p, c.idOn(engine.TxnTopic, 1, "pay")), c.idOn(engine.OffsetsTopic, 1, "g")
		y := c.producer(p, c.idOn(engine.TxnTopic, 1, "other"))
		x.write("first", "t2")
		x.stage(g, 50)
		retry := x.endRequest(true)
		x.finish(true)
		y.write("aborted", "t3")
		y.stage(g, 60)

		c.isolate(1)
		stager := rawProducer{id: y.id, pid: y.pid, epoch: y.epoch}
		requests := []kmsg.Request{y.endRequest(true), stager.stage(p.offsets, g, [16]byte{}, 100)}
		var conns []*rawclient.Client
		for _, req := range requests {
			conns = append(conns, begin(c.node(1), req))
		}
		y.finish(false)
		x = c.producer(p, x.id)
		x.write("second", "t2")
		for _, req := range []kmsg.Request{
			retry, x.endRequest(true), &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{x.id}},
			&kmsg.ListTransactionsRequest{},
		} {
			requests, conns = append(requests, req), append(conns, begin(c.node(1), req))
		}
		x.finish(true)
		c.heal()
		for i, req := range requests {
			var code int16
			switch resp := receive[kmsg.Response](t, conns[i], req).(type) {
			case *kmsg.EndTxnResponse:
				code = resp.ErrorCode
			case *kmsg.TxnOffsetCommitResponse:
				code = resp.Topics[0].Partitions[0].ErrorCode
			case *kmsg.DescribeTransactionsResponse:
				code = resp.TransactionStates[0].ErrorCode
			case *kmsg.ListTransactionsResponse:
				if code = resp.ErrorCode; code == 0 && len(resp.TransactionStates) == 0 {
					continue // it came after the shard was unloaded
				}
			}
			wantError(t, kmsg.NameForKey(req.Key()), code, kerr.NotCoordinator, kerr.CoordinatorNotAvailable)
		}
		c.wantValues([]string{"first", "second"}, "t2")
		c.wantValues(nil, "t3")
		wantOffsetOn(c.coordinator(g), g, 50)
	})
}

func TestMarkersFollowLinksAndLeaders(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, p txnProtocol) {
		c := startTxnTrio(t, nil)
		x := c.producer(p, c.idOn(engine.TxnTopic, 1, "pay"))
		var want []string
		for _, fault := range []func(){func() { c.net.Reset(1, 2) }, func() { c.kill(2) }} {
			want = append(want, "v")
			x.write("v", "t2")
			var lost atomic.Bool
			c.edit(func(_, _ int32, m *peer.Replication) {
				if len(m.Markers) > 0 && lost.CompareAndSwap(false, true) {
					m.Markers = nil
				}
			})
			begin(c.node(1), x.endRequest(true))
			eventually(t, "the marker", lost.Load)
			fault()
			x.finish(true)
			c.wantValues(want, "t2")
			c.awaitISR("t2", len(c.connected()))
			if c.node(2) != nil {
				c.awaitISR(engine.TxnTopic, 3)
			}
		}
	})
}

func TestTransactionOutlivesADeletedTopic(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, p txnProtocol) {
		c := startTxnTrio(t, nil)
		x, g := c.producer(p, c.idOn(engine.TxnTopic, 3, "pay")), c.idOn(engine.OffsetsTopic, 2, "g")
		x.write("v", "t1", "t2")
		x.stage(g, 5)
		if r, err := kadm.NewClient(c.client()).DeleteTopic(t.Context(), "t1"); err != nil || r.Err != nil {
			t.Fatal(err, r.Err)
		}
		c.await("a free name", func(v *cluster.View) bool { return v.Topic("t1") == nil })
		c.create("t1", 1, 1, 2, 3)
		for _, topic := range describeTxn(t, c.node(3).dial(), x.id).Topics {
			if topic.Topic == "t1" {
				t.Error("the deleted topic is listed")
			}
		}
		x.finish(true)
		c.wantValues([]string{"v"}, "t2")
		if end := high(t, c.node(1).dial(), "t1"); end != 0 {
			t.Errorf("the new topic ends at %d", end)
		}
		wantOffsetOn(c.node(2), g, 0) // the start of the new topic
	})
}

func TestOperatorEndsATransactionWhoseMarkerWasLost(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, p txnProtocol) {
		c := startTxnTrio(t, nil)
		c.createWith("thin", 1, map[string]string{"min.insync.replicas": "1"}, 2, 3)
		x, thin := c.producer(p, c.idOn(engine.TxnTopic, 1, "pay")), partitionIn(c.node(1).core.View(), "thin", 0)
		x.write("v", "thin")
		c.edit(func(_, _ int32, m *peer.Replication) { dropBatches(m, thin) })
		begin(c.node(2), idempotentTo("thin"))
		c.awaitISR("thin", 1)
		x.finish(true)
		c.kill(2)
		c.await("no leader", func(v *cluster.View) bool { return v.Partition(thin.TP).Leader == cluster.NoNode })
		if err := c.node(1).core.Elect([]cluster.TP{thin.TP}, true)[0]; err != nil {
			t.Fatal(err)
		}
		c.leader("thin", 0)

		found := call[*kmsg.DescribeProducersResponse](t, c.node(3).dial(), &kmsg.DescribeProducersRequest{
			Topics: []kmsg.DescribeProducersRequestTopic{{Topic: "thin", Partitions: []int32{0}}},
		}).Topics[0].Partitions[0].ActiveProducers
		if len(found) != 1 || found[0].ProducerID != x.pid || found[0].CurrentTxnStartOffset != 0 {
			t.Fatalf("producers: %+v", found)
		}
		abort := &kmsg.WriteTxnMarkersRequest{Version: 1, Markers: []kmsg.WriteTxnMarkersRequestMarker{{
			ProducerID: x.pid, ProducerEpoch: int16(found[0].ProducerEpoch), CoordinatorEpoch: found[0].CoordinatorEpoch,
			Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "thin", Partitions: []int32{0}}},
		}}}
		for id, want := range map[int32]int16{1: kerr.NotLeaderForPartition.Code, 3: 0} {
			resp := call[*kmsg.WriteTxnMarkersResponse](t, c.node(id).dial(), abort)
			if got := resp.Markers[0].Topics[0].Partitions[0].ErrorCode; got != want {
				t.Errorf("node %d: code %d, want %d", id, got, want)
			}
		}
		c.wantValues(nil, "thin")
	})
}

// idempotentTo is a record that no follower acknowledges in time.
func idempotentTo(topic string) *kmsg.ProduceRequest {
	return rawclient.Produce(9, topic, 0, rawclient.Batch(0, 1<<40, 0, 0, 1, 9))
}

func TestEachNodeListsItsOwnTransactions(t *testing.T) {
	inBubble(t, testEachNodeListsItsOwnTransactions)
}

func testEachNodeListsItsOwnTransactions(t *testing.T) {
	c := startTxnTrio(t, nil)
	var want []string
	for id := int32(1); id <= 3; id++ {
		x := c.producer(txnProtocols[1], c.idOn(engine.TxnTopic, id, "pay"))
		x.write("v", "t1")
		want = append(want, x.id)
	}
	for i, id := range want {
		listed := call[*kmsg.ListTransactionsResponse](t, c.node(int32(i+1)).dial(), &kmsg.ListTransactionsRequest{})
		if s := listed.TransactionStates; len(s) != 1 || s[0].TransactionalID != id || s[0].TransactionState != "Ongoing" {
			t.Errorf("node %d: %+v", i+1, listed)
		}
	}
	described, err := kadm.NewClient(c.client()).DescribeTransactions(t.Context())
	if slices.Sort(want); err != nil || !slices.Equal(described.TransactionalIDs(), want) {
		t.Errorf("described %+v, %v", described, err)
	}
}

// commitWith runs one transaction of a stock client.
func commitWith(ctx context.Context, cl *kgo.Client, value string, topics ...string) error {
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	var records []*kgo.Record
	for _, topic := range topics {
		records = append(records, &kgo.Record{Topic: topic, Value: []byte(value)})
	}
	if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	return cl.EndTransaction(ctx, kgo.TryCommit)
}

func TestTransactionsThatBeganOnTwoNodesSurviveEachOfThree(t *testing.T) {
	inBubble(t, testTransactionsThatBeganOnTwoNodesSurviveEachOfThree)
}

func testTransactionsThatBeganOnTwoNodesSurviveEachOfThree(t *testing.T) {
	c := newTrio(t, fewTxnShards)
	c.start(1)
	c.start(2)
	x := c.producer(txnProtocols[1], "pay")
	c.start(3)
	c.await("three live nodes", func(v *cluster.View) bool { return v.Live(1) && v.Live(2) && v.Live(3) })
	c.create("t1", 1)
	var want []string
	for id := int32(1); id <= 3; id++ {
		c.awaitISR(engine.TxnTopic, 3)
		c.awaitISR("t1", 3)
		c.kill(id)
		want = append(want, fmt.Sprint(id))
		x.write(fmt.Sprint(id), "t1")
		x.finish(true)
		c.start(id)
	}
	c.wantValues(want, "t1")
	c.converge()
}

func TestCutOffNodeLetsATransactionalProducerGo(t *testing.T) {
	inBubble(t, testCutOffNodeLetsATransactionalProducerGo)
}

func testCutOffNodeLetsATransactionalProducerGo(t *testing.T) {
	c := startTxnTrio(t, quickSuspicion)
	id := c.idOn(engine.TxnTopic, 3, "pay")
	c.isolate(3)
	eventually(t, "node 3 to doubt its view", func() bool { return !c.node(3).core.Current() })
	cl := c.client(kgo.TransactionalID(id), kgo.SeedBrokers(advertised(3), advertised(1), advertised(2)))
	if err := commitWith(t.Context(), cl, "v", threeTopics...); err != nil {
		t.Fatal(err)
	}
	c.wantValues([]string{"v"}, threeTopics...)
}

func TestStockClientsCommitThroughAKill(t *testing.T) {
	inBubble(t, testStockClientsCommitThroughAKill)
}

func testStockClientsCommitThroughAKill(t *testing.T) {
	c := startTxnTrio(t, nil)
	var clients sync.WaitGroup
	var commits atomic.Int32
	for id := int32(1); id <= 3; id++ {
		cl := c.client(kgo.TransactionalID(c.idOn(engine.TxnTopic, id, "pay")), kgo.ProducerLinger(0))
		clients.Go(func() {
			for range 20 {
				if err := commitWith(t.Context(), cl, "v", threeTopics...); err != nil {
					t.Error(err)
					return
				}
				commits.Add(1)
			}
		})
	}
	for commits.Load() < 10 && !t.Failed() {
		time.Sleep(time.Millisecond)
	}
	c.kill(2)
	clients.Wait()
	for _, topic := range threeTopics {
		conn := c.node(c.leader(topic, 0)).dial()
		eventually(t, "all markers", func() bool {
			_, open := committedValues(t, conn, topic)
			return !open
		})
	}
	c.wantValues(slices.Repeat([]string{"v"}, 60), threeTopics...)
}
