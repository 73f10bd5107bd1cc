package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/vfs"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// steadyWriter writes to partition 0 of topic t, and requires every record at the next offset and no error.
type steadyWriter struct {
	c       *trio
	written atomic.Int64
	stop    func()
}

func (c *trio) writeSteadily(opts ...kgo.Opt) *steadyWriter {
	client := c.client(append(opts, kgo.DefaultProduceTopic("t"), kgo.ProducerLinger(0))...)
	w, ending := &steadyWriter{c: c}, make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		for clock.SleepUnless(clock.Real(), 2*time.Millisecond, ending) {
			want := w.written.Load()
			r, err := client.ProduceSync(c.t.Context(), kgo.StringRecord(strconv.FormatInt(want, 10))).First()
			if err != nil || r.Offset != want {
				c.t.Errorf("record %d: offset %d: %v", want, r.Offset, err)
				return
			}
			w.written.Add(1)
		}
	})
	w.stop = sync.OnceFunc(func() {
		close(ending)
		running.Wait()
	})
	c.t.Cleanup(func() {
		client.Close()
		w.stop()
	})
	return w
}

// goesOn waits for a few more acknowledgements.
func (w *steadyWriter) goesOn() {
	w.c.t.Helper()
	from := w.written.Load()
	eventually(w.c.t, "more acknowledgements", func() bool { return w.written.Load() >= from+5 })
}

// finish stops the writer and reads everything back.
func (w *steadyWriter) finish() {
	w.c.t.Helper()
	w.stop()
	wantNumbered(w.c.t, w.c.client(kgo.ConsumeTopics("t")), 0, w.written.Load())
}

// wantNumbered requires of a consumer the records from one offset to another, each with its offset as its value.
func wantNumbered(t *testing.T, consumer *kgo.Client, from, end int64) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for from < end {
		got := consumer.PollFetches(ctx)
		if err := got.Err(); err != nil {
			t.Fatal(err)
		}
		for _, r := range got.Records() {
			if r.Offset != from || string(r.Value) != strconv.FormatInt(from, 10) {
				t.Fatalf("record %s at offset %d, want %d", r.Value, r.Offset, from)
			}
			from++
		}
	}
}

// holdReplication keeps back what two nodes send each other, except heartbeats, until the result is called.
func (c *trio) holdReplication(a, b int32) (release func()) {
	c.net.Filter(func(from, to int32, m peer.Message) time.Duration {
		if _, is := m.(*peer.Replication); is && min(from, to) == min(a, b) && max(from, to) == max(a, b) {
			return time.Hour
		}
		return 0
	})
	return func() {
		c.net.Filter(nil)
		c.net.Reset(a, b)
	}
}

func TestLatestOffsetOnlyRisesUnderLoad(t *testing.T) {
	inBubble(t, testLatestOffsetOnlyRisesUnderLoad)
}

func testLatestOffsetOnlyRisesUnderLoad(t *testing.T) {
	c := startTrio(t, nil)
	c.create("t", 1, 1, 2, 3)
	w := c.writeSteadily()
	w.goesOn()
	var highest int64
	ask := func(conn *rawclient.Client) int16 {
		got := offsetAt(t, conn, 7, latestOffset)
		if got.ErrorCode == 0 && got.Offset < highest {
			t.Fatalf("the latest offset fell from %d to %d", highest, got.Offset)
		}
		if code := fetched(t, conn, rawclient.Fetch(12, "t", 0, highest)).ErrorCode; code == kerr.OffsetOutOfRange.Code {
			t.Fatalf("offset %d is out of range", highest)
		}
		highest = max(highest, got.Offset)
		return got.ErrorCode
	}
	first, second := c.node(1).dial(), c.node(2).dial()
	c.net.Filter(func(from, to int32, m peer.Message) time.Duration {
		r, is := m.(*peer.Replication)
		if is && from == 1 { // the followers hear nothing more of the high watermark
			for i := range r.Batches {
				r.Batches[i].High = 0
			}
		}
		if is && from == 3 && to == 2 && len(r.Follows) > 0 {
			return 300 * time.Millisecond
		}
		return 0
	})
	w.goesOn()
	ask(first)
	c.kill(1)
	for old := highest; highest <= old; time.Sleep(time.Millisecond) {
		if code := ask(second); code != 0 {
			wantError(t, "meanwhile", code, kerr.OffsetNotAvailable, kerr.NotLeaderForPartition)
		}
	}
	w.finish()
	c.converge()
}

func TestLastWriteBeforeSilenceIsCommitted(t *testing.T) {
	inBubble(t, testLastWriteBeforeSilenceIsCommitted)
}

func testLastWriteBeforeSilenceIsCommitted(t *testing.T) {
	c := startTrio(t, func(c *Config) { c.Cluster.Stall, c.Cluster.Lag = time.Hour, 500*time.Millisecond })
	c.create("t", 1, 1, 2, 3)
	writing, reading := c.node(1).dial(), c.node(1).dial()
	acknowledged(t, writing, idempotent(7, 0, 1), 0)
	c.awaitISR("t", 3)
	release := c.holdReplication(1, 3)
	parked, last := rawclient.Fetch(12, "t", 0, 1), idempotent(7, 1, 1)
	parked.MinBytes, parked.MaxWaitMillis, last.TimeoutMillis = 1, 60_000, 60_000
	if err := reading.Send(parked); err != nil {
		t.Fatal(err)
	}
	if got := produced(t, writing, last); got.ErrorCode != 0 || got.BaseOffset != 1 {
		t.Fatalf("produce: %+v", got)
	}
	got := receive[*kmsg.FetchResponse](t, reading, parked).Topics[0].Partitions[0]
	v := c.node(1).core.View()
	if len(batches(t, got.RecordBatches)) != 1 || partitionIn(v, "t", 0).InISR(3) || !v.Live(3) {
		t.Fatalf("fetch: %+v; the partition is %+v", got, partitionIn(v, "t", 0))
	}
	release()
	c.awaitISR("t", 3)
	c.converge()
}

func TestLogThatBeginsInsideABatchOnEveryLeader(t *testing.T) {
	inBubble(t, testLogThatBeginsInsideABatchOnEveryLeader)
}

func testLogThatBeginsInsideABatchOnEveryLeader(t *testing.T) {
	c := startNodes(t, 4, nil)
	c.create("t", 1, 1, 2, 3)
	c.stop(3)
	// A client library may send a part of its records before it has placed the rest, even with manual flushing.
	acknowledged(t, c.node(1).dial(), rawclient.Produce(12, "t", 0, rawclient.Batch(0, 7, 0, 0, 100, 0)), 0)
	req := &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: 10_000, Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 50}}}}}
	if got := call[*kmsg.DeleteRecordsResponse](t, c.node(1).dial(), req).Topics[0].Partitions[0]; got.LowWatermark != 50 {
		t.Fatalf("delete: %+v", got)
	}
	c.start(3)
	c.beginMove(1, 2, 3, 4)
	c.awaitISR("t", 4)
	for _, id := range []int32{3, 4, 2, 1} {
		c.leadWith(id)
		conn := c.node(id).dial()
		stored := batches(t, fetched(t, conn, rawclient.Fetch(12, "t", 0, 50)).RecordBatches)
		if got := offsetAt(t, conn, 7, earliestOffset); got.Offset != 50 || len(stored) != 1 {
			t.Fatalf("node %d: earliest %+v, %d batches", id, got, len(stored))
		}
		if base := stored[0].BaseOffset(); base != 0 {
			t.Fatalf("node %d: the batch begins at %d", id, base)
		}
		wantError(t, "fetch", fetched(t, conn, rawclient.Fetch(12, "t", 0, 49)).ErrorCode, kerr.OffsetOutOfRange)
		wantNumbered(t, c.client(kgo.ConsumeTopics("t")), 50, 100)
	}
	c.converge()
}

// No timer that could take a node out of an ISR runs out while the test lasts.
func TestOrderlyStopCostsNoLagTime(t *testing.T) {
	inBubble(t, testOrderlyStopCostsNoLagTime)
}

func testOrderlyStopCostsNoLagTime(t *testing.T) {
	c := startTrio(t, func(c *Config) {
		c.Cluster.Stall, c.Cluster.Lag, c.Cluster.Timers = time.Hour, time.Hour, cluster.Timers{Silence: time.Hour}
	})
	c.create("t", 1, 1, 2, 3)
	w := c.writeSteadily(kgo.ProduceRequestTimeout(5 * time.Second))
	for _, id := range []int32{3, 1, 2} { // a follower, the leader, the next leader
		w.goesOn()
		c.stop(id)
		w.goesOn()
		c.start(id)
		c.awaitISR("t", 3)
	}
	w.finish()
	c.converge()
}

func TestFirstResponsesAfterEachStart(t *testing.T) {
	inBubble(t, testFirstResponsesAfterEachStart)
}

func testFirstResponsesAfterEachStart(t *testing.T) {
	c := startTrio(t, nil)
	c.create("t", 1, 3, 1, 2)
	id := c.node(1).core.View().Topic("t").ID
	w := c.writeSteadily(kgo.AllowAutoTopicCreation(), kgo.SeedBrokers(advertised(3), advertised(1)))
	for round := range 2 {
		w.goesOn()
		c.kill(3)
		other := fmt.Sprint("made", round)
		c.create(other, 1, 1, 2)
		c.start(3)
		for calls := 0; ; calls++ {
			if c.gate(3).shut(); calls%2 == 1 { // the metadata store is reached by fits and starts
				c.gate(3).open()
			}
			resp := call[*kmsg.MetadataResponse](t, c.node(3).dial(), &kmsg.MetadataRequest{Version: 12,
				AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}, {Topic: &other}}})
			if served := wantNoGuess(t, resp); served && calls > 0 {
				break
			}
		}
		c.heal()
		c.awaitISR("t", 3)
		c.restorePreferred()
	}
	if c.node(3).core.View().Topic("t").ID != id {
		t.Fatal("the topic was created again")
	}
	w.finish()
	c.converge()
}

// wantNoGuess checks a response about topics that exist, and reports whether it describes them all.
func wantNoGuess(t *testing.T, resp *kmsg.MetadataResponse) (served bool) {
	t.Helper()
	served = true
	for _, topic := range resp.Topics {
		if topic.ErrorCode != 0 {
			wantError(t, *topic.Topic, topic.ErrorCode, kerr.LeaderNotAvailable)
			served = false
		}
		for _, p := range topic.Partitions {
			if p.Leader > 0 && p.LeaderEpoch < 1 {
				t.Fatalf("%s: %+v", *topic.Topic, p)
			}
		}
	}
	if len(resp.Brokers) == 0 {
		t.Fatal("no brokers")
	}
	return served
}

func TestConsumerInTheRackOfASlowFollowerReadsFromTheLeader(t *testing.T) {
	inBubble(t, testConsumerInTheRackOfASlowFollowerReadsFromTheLeader)
}

func testConsumerInTheRackOfASlowFollowerReadsFromTheLeader(t *testing.T) {
	c := startTrio(t, func(c *Config) { givenSettings(t, "broker.rack", fmt.Sprint("rack", c.Cluster.NodeID))(c) })
	c.create("t", 1, 1, 2, 3)
	w, consumer := c.writeSteadily(), c.client(kgo.ConsumeTopics("t"), kgo.Rack("rack3"))
	w.goesOn()
	release := c.holdReplication(1, 3)
	c.await("node 3 outside the ISR", func(v *cluster.View) bool { return !partitionIn(v, "t", 0).InISR(3) })
	w.goesOn()
	w.stop()
	fetch := rawclient.Fetch(12, "t", 0, 0)
	fetch.Rack = "rack3"
	if got := fetched(t, c.node(1).dial(), fetch); got.PreferredReadReplica != -1 || len(got.RecordBatches) == 0 {
		t.Fatalf("the leader sends the consumer to node %d", got.PreferredReadReplica)
	}
	wantError(t, "the follower", fetched(t, c.node(3).dial(), fetch).ErrorCode, kerr.NotLeaderForPartition)
	wantNumbered(t, consumer, 0, w.written.Load())
	release()
	c.converge()
}

func TestLeaderThatIsCutOffInPartIsReplaced(t *testing.T) {
	t.Parallel()
	for name, cut := range map[string]func(*trio){
		"from its followers":      func(c *trio) { c.net.Isolate(1) },
		"from the metadata store": func(c *trio) { c.gate(1).shut() },
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := startTrio(t, quickSuspicion)
			c.create("t", 1, 1, 2, 3)
			w := c.writeSteadily(kgo.ProduceRequestTimeout(200 * time.Millisecond))
			w.goesOn()
			c.awaitISR("t", 3)
			cut(c)
			c.await("another leader", func(v *cluster.View) bool { return partitionIn(v, "t", 0).Leader > 1 })
			w.goesOn()
			c.heal()
			c.awaitISR("t", 3)
			w.finish()
		})
	}
}

func TestPartitionWhoseInSyncCopiesAreLostWaitsForTheOperator(t *testing.T) {
	inBubble(t, testPartitionWhoseInSyncCopiesAreLostWaitsForTheOperator)
}

func testPartitionWhoseInSyncCopiesAreLostWaitsForTheOperator(t *testing.T) {
	c := startTrio(t, nil)
	c.create("t", 1, 1, 2, 3)
	acknowledged(t, c.node(1).dial(), idempotent(7, 0, 1), 0)
	c.awaitISR("t", 3)
	c.stop(3)
	acknowledged(t, c.node(1).dial(), idempotent(8, 0, 1), 1)
	c.kill(1)
	c.kill(2)
	for _, id := range []int32{1, 2} {
		if err := vfs.RemoveAll(c.disks[id], "/data/t-0"); err != nil {
			t.Fatal(err)
		}
	}
	for id := int32(1); id <= 3; id++ {
		c.start(id)
	}
	c.await("an offline partition", func(v *cluster.View) bool {
		p := partitionIn(v, "t", 0)
		return v.Census().LiveNodes == 3 && p.Leader == cluster.NoNode && len(p.ISR) == 0
	})
	for id := int32(1); id <= 3; id++ {
		<-c.node(id).core.Ready()
		if why := c.node(id).reporter.NotReady(true); why != "" {
			t.Errorf("node %d is not ready: %s", id, why)
		}
	}
	tp := partitionIn(c.node(1).core.View(), "t", 0).TP
	if err := errors.Join(c.node(1).core.Elect([]cluster.TP{tp}, true)...); err != nil || c.leader("t", 0) != 3 {
		t.Fatalf("the unclean election: %v", err)
	}
	c.awaitISR("t", 3)
	c.wantProducers(7)
	if !c.log.has("every in-sync copy is lost") || !c.log.has("unclean leader election") {
		t.Error("the loss is not logged")
	}
}

// jumpingClock has a wall clock that a test moves.
type jumpingClock struct {
	clock.Clock
	shift *atomic.Int64
}

func (c jumpingClock) Wall() int64 { return c.Clock.Wall() + c.shift.Load() }

func TestClockJumpsMoveNoLeader(t *testing.T) {
	inBubble(t, testClockJumpsMoveNoLeader)
}

func testClockJumpsMoveNoLeader(t *testing.T) {
	var shifts [4]atomic.Int64
	c := startTrio(t, func(c *Config) {
		c.Clock, c.Cluster.Stall = jumpingClock{clock.Real(), &shifts[c.Cluster.NodeID]}, time.Minute
		c.Cluster.Timers.Silence, c.Cluster.Lag = time.Minute, time.Minute
	})
	c.create("t", 1, 1, 2, 3)
	before, w := partitionIn(c.node(1).core.View(), "t", 0), c.writeSteadily()
	for _, hours := range [][]int64{{1, -1, 0}, {-1, 1, 1}} {
		for i, h := range hours {
			shifts[i+1].Store(h * time.Hour.Milliseconds())
		}
		time.Sleep(250 * time.Millisecond) // heartbeats pass
		w.goesOn()
	}
	w.finish()
	if now := partitionIn(c.node(1).core.View(), "t", 0); now.Rev != before.Rev || !slices.Equal(now.ISR, now.Replicas) {
		t.Fatalf("the partition went from %+v to %+v", before, now)
	}
}
