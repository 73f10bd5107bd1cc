package broker

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/rawclient"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// idempotent is a Produce of n records to partition 0 of topic t.
func idempotent(pid int64, seq int32, n int) *kmsg.ProduceRequest {
	return rawclient.Produce(12, "t", 0, rawclient.Batch(0, pid, 0, seq, n, 8))
}

func wantError(t *testing.T, what string, got int16, want ...*kerr.Error) {
	t.Helper()
	if !slices.ContainsFunc(want, func(e *kerr.Error) bool { return e.Code == got }) {
		t.Fatalf("%s: %v, want one of %v", what, kerr.ErrorForCode(got), want)
	}
}

// acknowledged retries a Produce as a client does, and requires the offset that it ends with.
func acknowledged(t *testing.T, c *rawclient.Client, req *kmsg.ProduceRequest, offset int64) {
	t.Helper()
	var got kmsg.ProduceResponseTopicPartition
	eventually(t, "an acknowledgement", func() bool {
		got = produced(t, c, req)
		return !kerr.IsRetriable(kerr.ErrorForCode(got.ErrorCode))
	})
	if got.ErrorCode != 0 || got.BaseOffset != offset {
		t.Fatalf("code %d at offset %d, want offset %d", got.ErrorCode, got.BaseOffset, offset)
	}
}

func offsetAt(t *testing.T, c *rawclient.Client, version int16, at int64) kmsg.ListOffsetsResponseTopicPartition {
	t.Helper()
	req := &kmsg.ListOffsetsRequest{Version: version, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: "t",
		Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: at}}}}}
	return call[*kmsg.ListOffsetsResponse](t, c, req).Topics[0].Partitions[0]
}

// wantProducers requires the producer id of each batch of topic t on its leader, once that shows so many.
func (c *trio) wantProducers(want ...int64) {
	c.t.Helper()
	var got []int64
	conn := c.node(c.leader("t", 0)).dial()
	eventually(c.t, "the batches", func() bool {
		got = nil
		for _, v := range batches(c.t, fetched(c.t, conn, rawclient.Fetch(12, "t", 0, 0)).RecordBatches) {
			pid, _ := v.Producer()
			got = append(got, pid)
		}
		return len(got) >= len(want)
	})
	if !slices.Equal(got, want) {
		c.t.Fatalf("batches of producers %v, want %v", got, want)
	}
}

// restorePreferred makes the first replica of partition 0 of topic t its leader.
func (c *trio) restorePreferred() {
	c.t.Helper()
	req := &kmsg.ElectLeadersRequest{Version: 2, TimeoutMillis: 10_000,
		Topics: []kmsg.ElectLeadersRequestTopic{{Topic: "t", Partitions: []int32{0}}}}
	conn := c.connected()[0].dial()
	eventually(c.t, "the preferred leader", func() bool {
		code := call[*kmsg.ElectLeadersResponse](c.t, conn, req).Topics[0].Partitions[0].ErrorCode
		return code == 0 || code == kerr.ElectionNotNeeded.Code
	})
	c.await("the preferred leader", func(v *cluster.View) bool {
		p := partitionIn(v, "t", 0)
		return p.Leader == p.Replicas[0]
	})
}

func TestNewLeaderRecognisesARetry(t *testing.T) {
	inBubble(t, testNewLeaderRecognisesARetry)
}

func testNewLeaderRecognisesARetry(t *testing.T) {
	c := startTrio(t, nil)
	c.create("t", 1, 1, 2, 3)
	first := c.node(1).dial()
	acknowledged(t, first, idempotent(7, 0, 3), 0)
	acknowledged(t, first, idempotent(7, 3, 2), 3)
	acknowledged(t, first, idempotent(7, 0, 3), 0)

	c.kill(1)
	second := c.node(c.leader("t", 0)).dial()
	acknowledged(t, second, idempotent(7, 3, 2), 3)
	acknowledged(t, second, idempotent(7, 5, 1), 5)

	c.start(1)
	c.awaitISR("t", 3)
	c.restorePreferred()
	acknowledged(t, c.node(1).dial(), idempotent(7, 5, 1), 5)
	c.wantProducers(7, 7, 7)
}

func TestFollowerNamesTheLeader(t *testing.T) {
	inBubble(t, testFollowerNamesTheLeader)
}

func testFollowerNamesTheLeader(t *testing.T) {
	c := startTrio(t, nil)
	c.create("t", 1, 1, 2)
	p, port := partitionIn(c.node(1).core.View(), "t", 0), c.node(1).listeners[0].port
	fetch := rawclient.Fetch(16, "", 0, 0)
	fetch.Topics[0].TopicID = p.TP.Topic
	txn := rawclient.Produce(12, "t", 0, rawclient.Batch(batch.AttrTransactional, 7, 0, 0, 1, 8))
	txn.TransactionID = new("x")
	for _, id := range []int32{2, 3} { // a follower, and a node without a replica
		conn := c.node(id).dial()
		wrote := call[*kmsg.ProduceResponse](t, conn, idempotent(7, 0, 1))
		w := wrote.Topics[0].Partitions[0]
		wantError(t, "produce", w.ErrorCode, kerr.NotLeaderForPartition)
		read := call[*kmsg.FetchResponse](t, conn, fetch)
		r := read.Topics[0].Partitions[0]
		wantError(t, "fetch", r.ErrorCode, kerr.NotLeaderForPartition)
		if w.CurrentLeader.LeaderID != 1 || w.CurrentLeader.LeaderEpoch != p.LeaderEpoch ||
			r.CurrentLeader.LeaderID != 1 || r.CurrentLeader.LeaderEpoch != p.LeaderEpoch ||
			len(wrote.Brokers) != 1 || wrote.Brokers[0].Port != port || len(read.Brokers) != 1 || read.Brokers[0].Port != port {
			t.Fatalf("node %d: hints %+v and %+v", id, wrote, read)
		}
		wantError(t, "transaction", produced(t, conn, txn).ErrorCode, kerr.NotLeaderForPartition)
		wantError(t, "offsets", offsetAt(t, conn, 7, latestOffset).ErrorCode, kerr.NotLeaderForPartition)
	}
	conn := c.node(1).dial()
	for delta, want := range map[int32]*kerr.Error{-1: kerr.FencedLeaderEpoch, 1: kerr.UnknownLeaderEpoch} {
		fetch.Topics[0].Partitions[0].CurrentLeaderEpoch = p.LeaderEpoch + delta
		wantError(t, "fetch", fetched(t, conn, fetch).ErrorCode, want)
	}
	asReplica := rawclient.Fetch(12, "t", 0, 0)
	asReplica.ReplicaID = 2
	wantError(t, "fetch as a replica", fetched(t, conn, asReplica).ErrorCode, kerr.TopicAuthorizationFailed)
}

func TestRejectedFirstBatchHoldsBackTheNext(t *testing.T) {
	inBubble(t, testRejectedFirstBatchHoldsBackTheNext)
}

func testRejectedFirstBatchHoldsBackTheNext(t *testing.T) {
	c := startTrio(t, nil)
	conn := c.node(2).dial()
	wantError(t, "no topic", produced(t, conn, idempotent(7, 0, 1)).ErrorCode, kerr.UnknownTopicOrPartition)
	c.create("t", 1, 1, 2, 3)
	// Until the replica exists, only the connection remembers a rejected batch, and this one is not used again.
	eventually(t, "node 2 hosts the replica", func() bool {
		_, ok := c.node(2).store.Log(store.TP{Topic: "t"})
		return ok
	})
	wantError(t, "follower", produced(t, c.node(2).dial(), idempotent(8, 0, 1)).ErrorCode, kerr.NotLeaderForPartition)
	acknowledged(t, c.node(1).dial(), idempotent(9, 0, 1), 0)
	c.awaitISR("t", 3)
	c.stop(1)
	if id := c.leader("t", 0); id != 2 {
		t.Fatalf("node %d leads", id)
	}
	for i, pid := range []int64{7, 8} {
		wantError(t, "second batch", produced(t, conn, idempotent(pid, 1, 1)).ErrorCode, kerr.OutOfOrderSequenceNumber)
		acknowledged(t, conn, idempotent(pid, 0, 1), int64(i+1))
	}
}

func TestNoAcknowledgementWithoutFollowers(t *testing.T) {
	inBubble(t, testNoAcknowledgementWithoutFollowers)
}

func testNoAcknowledgementWithoutFollowers(t *testing.T) {
	c := startTrio(t, func(c *Config) { c.Cluster.Timers.Silence = time.Minute })
	c.create("t", 1, 1, 2, 3)
	conn := c.node(1).dial()
	acknowledged(t, conn, idempotent(7, 0, 1), 0)
	c.net.Isolate(1)
	req := idempotent(7, 1, 2)
	req.TimeoutMillis = 100
	for range 2 {
		wantError(t, "produce", produced(t, conn, req).ErrorCode,
			kerr.RequestTimedOut, kerr.NotEnoughReplicas, kerr.NotEnoughReplicasAfterAppend)
	}
	if got := high(t, conn, "t"); got != 1 {
		t.Fatalf("high watermark %d", got)
	}
	c.heal()
	acknowledged(t, conn, req, 1)
	c.wantProducers(7, 7)
}

func TestDeposedLeaderFailsItsWaitersAndLosesItsTail(t *testing.T) {
	inBubble(t, testDeposedLeaderFailsItsWaitersAndLosesItsTail)
}

func testDeposedLeaderFailsItsWaitersAndLosesItsTail(t *testing.T) {
	c := startTrio(t, func(c *Config) {
		quickSuspicion(c)
		c.Cluster.Timers.MetaSilence = time.Minute // so that only its view tells node 1
	})
	c.create("t", 1, 1, 2, 3)
	waiting, hasty, reading := c.node(1).dial(), c.node(1).dial(), c.node(1).dial()
	acknowledged(t, waiting, idempotent(7, 0, 1), 0)
	c.awaitISR("t", 3)
	oldEpoch := partitionIn(c.node(1).core.View(), "t", 0).LeaderEpoch
	c.isolate(1)
	lost, parked := idempotent(7, 1, 1), rawclient.Fetch(12, "t", 0, 1)
	lost.TimeoutMillis, parked.MaxWaitMillis = 60_000, 60_000
	if err := waiting.Send(lost); err != nil {
		t.Fatal(err)
	}
	if err := reading.Send(parked); err != nil {
		t.Fatal(err)
	}
	log := c.node(1).store.Catalog().ByName["t"].Partitions[0]
	eventually(t, "the append", func() bool { return log.Offsets().End == 2 })
	unsafe := idempotent(8, 0, 4)
	unsafe.Acks = acksNone
	if err := hasty.Send(unsafe); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the append with acks=0", func() bool { return log.Offsets().End == 6 })
	// Neither request waits for a commit that never comes.
	call[*kmsg.MetadataResponse](t, hasty, &kmsg.MetadataRequest{Version: 12})
	if got := offsetAt(t, hasty, 7, latestOffset); got.Offset != 1 {
		t.Fatalf("latest offset %+v", got)
	}

	next := c.node(c.leader("t", 0)).dial()
	acknowledged(t, next, idempotent(9, 0, 9), 1)
	c.heal()
	wantError(t, "produce", receive[*kmsg.ProduceResponse](t, waiting, lost).Topics[0].Partitions[0].ErrorCode,
		kerr.RequestTimedOut)
	wantError(t, "fetch", receive[*kmsg.FetchResponse](t, reading, parked).Topics[0].Partitions[0].ErrorCode,
		kerr.NotLeaderForPartition)
	c.awaitISR("t", 3)
	c.restorePreferred()
	acknowledged(t, waiting, lost, 10)
	c.wantProducers(7, 9, 7)

	diverged := rawclient.Fetch(12, "t", 0, 6)
	diverged.Topics[0].Partitions[0].LastFetchedEpoch = oldEpoch
	got := fetched(t, reading, diverged)
	d := got.DivergingEpoch
	if got.ErrorCode != 0 || d.Epoch != oldEpoch || d.EndOffset != 1 || len(got.RecordBatches) > 0 {
		t.Fatalf("fetch from another history: %+v", got)
	}
	ask := &kmsg.OffsetForLeaderEpochRequest{Version: 4, ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{
		Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{
			{CurrentLeaderEpoch: -1, LeaderEpoch: oldEpoch}}}}}
	if end := call[*kmsg.OffsetForLeaderEpochResponse](t, reading, ask).Topics[0].Partitions[0]; end.EndOffset != 1 {
		t.Fatalf("end of the old epoch: %+v", end)
	}
}

func TestLatestOffsetNeverGoesBack(t *testing.T) {
	inBubble(t, testLatestOffsetNeverGoesBack)
}

func testLatestOffsetNeverGoesBack(t *testing.T) {
	c := startTrio(t, nil)
	c.createWith("t", 1, map[string]string{"min.insync.replicas": "3"}, 1, 2, 3)
	c.net.Filter(func(from, _ int32, m peer.Message) time.Duration {
		r, ok := m.(*peer.Replication)
		if ok && from == 1 && slices.ContainsFunc(r.Batches, func(b peer.Batches) bool { return b.High > 0 }) {
			return time.Hour
		}
		return 0
	})
	acknowledged(t, c.node(1).dial(), idempotent(7, 0, 5), 0)
	c.kill(1)
	c.net.Filter(func(int32, int32, peer.Message) time.Duration { return 0 })
	conn := c.node(c.leader("t", 0)).dial()
	wantError(t, "latest", offsetAt(t, conn, 7, latestOffset).ErrorCode, kerr.OffsetNotAvailable)
	wantError(t, "latest, version 4", offsetAt(t, conn, 4, latestOffset).ErrorCode, kerr.LeaderNotAvailable)
	wantError(t, "by time", offsetAt(t, conn, 7, 0).ErrorCode, kerr.OffsetNotAvailable)
	if got := offsetAt(t, conn, 7, earliestOffset); got.ErrorCode != 0 || got.Offset != 0 {
		t.Fatalf("earliest: %+v", got)
	}
	if got := fetched(t, conn, rawclient.Fetch(12, "t", 0, 5)); got.ErrorCode != 0 {
		t.Fatalf("fetch at the old high watermark: code %d", got.ErrorCode)
	}
	wantError(t, "produce below the floor", produced(t, conn, idempotent(7, 5, 1)).ErrorCode, kerr.NotEnoughReplicas)
	c.start(1)
	var got kmsg.ListOffsetsResponseTopicPartition
	eventually(t, "the latest offset", func() bool {
		got = offsetAt(t, conn, 7, latestOffset)
		return got.ErrorCode == 0
	})
	if got.Offset != 5 {
		t.Fatalf("latest offset %d", got.Offset)
	}
}

func TestDeletedRecordsStayDeletedOnTheNextLeader(t *testing.T) {
	inBubble(t, testDeletedRecordsStayDeletedOnTheNextLeader)
}

func testDeletedRecordsStayDeletedOnTheNextLeader(t *testing.T) {
	c := startTrio(t, nil)
	c.create("t", 1, 1, 2, 3)
	conn := c.node(1).dial()
	acknowledged(t, conn, idempotent(7, 0, 100), 0)
	req := &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: 10_000, Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 50}}}}}
	if got := call[*kmsg.DeleteRecordsResponse](t, conn, req).Topics[0].Partitions[0]; got.LowWatermark != 50 {
		t.Fatalf("delete: %+v", got)
	}
	c.kill(1)
	conn = c.node(c.leader("t", 0)).dial()
	if got := offsetAt(t, conn, 7, earliestOffset); got.Offset != 50 {
		t.Fatalf("earliest: %+v", got)
	}
	wantError(t, "fetch", fetched(t, conn, rawclient.Fetch(12, "t", 0, 49)).ErrorCode, kerr.OffsetOutOfRange)
}

// TestClientWritesThroughRestarts kills one node after the other, then stops them in order, under a producer's load.
func TestClientWritesThroughRestarts(t *testing.T) {
	inBubble(t, testClientWritesThroughRestarts)
}

func testClientWritesThroughRestarts(t *testing.T) {
	const partitions, perRound = 6, 300
	c := startTrio(t, nil)
	c.create("t", partitions)
	producer := c.client(kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0), kgo.ProducerBatchMaxBytes(512))
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()

	// franz-go holds a mutex while it backs off for its producer id. Its other senders would wait there and stop time.
	if _, _, err := producer.ProducerID(ctx); err != nil {
		t.Fatal(err)
	}

	total := 0
	for _, end := range []func(int32){c.kill, c.stop} {
		for id := int32(1); id <= 3; id++ {
			for range perRound {
				want := int64(total / partitions)
				r := &kgo.Record{Partition: int32(total % partitions), Value: []byte(strconv.Itoa(total))}
				producer.Produce(t.Context(), r, func(r *kgo.Record, err error) {
					if err != nil || r.Offset != want {
						t.Errorf("record %s: offset %d, want %d: %v", r.Value, r.Offset, want, err)
					}
				})
				total++
			}
			end(id)
			if err := producer.Flush(ctx); err != nil {
				t.Fatal(err)
			}
			c.start(id)
			c.awaitISR("t", 3)
		}
	}
	consumer := c.client(kgo.ConsumeTopics("t"))
	for read := 0; read < total; {
		got := consumer.PollFetches(ctx)
		if err := got.Err(); err != nil {
			t.Fatal(err)
		}
		got.EachRecord(func(r *kgo.Record) {
			if read++; string(r.Value) != strconv.Itoa(int(r.Offset)*partitions+int(r.Partition)) {
				t.Fatalf("partition %d has %s at offset %d", r.Partition, r.Value, r.Offset)
			}
		})
	}
}

func TestEveryReplicaDescribesItsProducers(t *testing.T) {
	inBubble(t, testEveryReplicaDescribesItsProducers)
}

func testEveryReplicaDescribesItsProducers(t *testing.T) {
	c := startTrio(t, nil)
	c.create("t", 1, 1, 2)
	acknowledged(t, c.node(1).dial(), idempotent(7, 0, 3), 0)
	req := &kmsg.DescribeProducersRequest{
		Topics: []kmsg.DescribeProducersRequestTopic{{Topic: "t", Partitions: []int32{0}}}}
	for id := int32(1); id <= 3; id++ {
		got := call[*kmsg.DescribeProducersResponse](t, c.node(id).dial(), req).Topics[0].Partitions[0]
		if id == 3 {
			wantError(t, "without a replica", got.ErrorCode, kerr.NotLeaderForPartition)
		} else if len(got.ActiveProducers) != 1 || got.ActiveProducers[0].LastSequence != 2 {
			t.Errorf("node %d: %+v", id, got)
		}
	}
}

func TestDeletionThatNeedsAnAbsentNodeChangesNothing(t *testing.T) {
	inBubble(t, testDeletionThatNeedsAnAbsentNodeChangesNothing)
}

func testDeletionThatNeedsAnAbsentNodeChangesNothing(t *testing.T) {
	c := startTrio(t, nil)
	c.create("t", 1, 1, 3)
	acknowledged(t, c.node(c.leader("t", 0)).dial(), idempotent(7, 0, 100), 0)
	c.stop(3)
	n := c.node(1)
	eventually(t, "the loss of node 3",
		func() bool { return n.topology.NeedsAbsentNode(n.store.Catalog().ByName["t"], 0) })
	conn := n.dial()
	req := &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: 10_000, Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 50}}}}}
	wantError(t, "delete", call[*kmsg.DeleteRecordsResponse](t, conn, req).Topics[0].Partitions[0].ErrorCode,
		kerr.NotEnoughReplicas)
	if got := offsetAt(t, conn, 7, earliestOffset); got.Offset != 0 {
		t.Errorf("earliest: %+v", got)
	}
}
