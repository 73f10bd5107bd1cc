package broker

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/vfs"
)

// inRacks puts node N in rackN, and turns reads by rack on for these nodes. A slow machine shrinks no ISR.
func inRacks(t *testing.T, selecting ...int32) func(*Config) {
	return func(c *Config) {
		c.Cluster.Stall, c.Cluster.Lag, c.Cluster.Timers.Silence = time.Minute, time.Minute, time.Minute
		givenSettings(t, "broker.rack", fmt.Sprint("rack", c.Cluster.NodeID))(c)
		if slices.Contains(selecting, c.Cluster.NodeID) {
			givenSettings(t, "replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector")(c)
		}
	}
}

func rackFetch(rack string, offset int64) *kmsg.FetchRequest {
	r := rawclient.Fetch(12, "t", 0, offset)
	r.Rack = rack
	return r
}

// startRacks returns when node 1, which leads topic t with three records, sends rack3 to node 3, which shows them all.
func startRacks(t *testing.T, selecting ...int32) (c *trio, leader, follower *rawclient.Client) {
	t.Helper()
	c = startTrio(t, inRacks(t, selecting...))
	c.create("t", 1, 1, 2, 3)
	leader, follower = c.node(1).dial(), c.node(3).dial()
	acknowledged(t, leader, idempotent(7, 0, 3), 0)
	eventually(t, "a follower that serves", func() bool {
		return fetched(t, leader, rackFetch("rack3", 0)).PreferredReadReplica == 3 &&
			fetched(t, follower, rackFetch("rack3", 0)).HighWatermark == 3
	})
	return c, leader, follower
}

func TestWhichReplicaServesARack(t *testing.T) {
	inBubble(t, testWhichReplicaServesARack)
}

func testWhichReplicaServesARack(t *testing.T) {
	c, leader, follower := startRacks(t, 1, 3)
	epoch, notLeader := partitionIn(c.node(1).core.View(), "t", 0).LeaderEpoch, kerr.NotLeaderForPartition.Code
	for _, x := range []struct {
		name             string
		at               *rawclient.Client
		rack             string
		offset           int64
		epoch, lastEpoch int32
		code             int16
		preferred        int32
	}{
		{"leader, a follower's rack", leader, "rack3", 1, epoch, epoch, 0, 3},
		{"leader, its own rack", leader, "rack1", 0, epoch, -1, 0, -1},
		{"leader, no rack", leader, "", 0, epoch, -1, 0, -1},
		{"leader, an unknown rack", leader, "moon", 0, epoch, -1, 0, -1},
		{"leader, a follower without the setting", leader, "rack2", 0, epoch, -1, 0, -1},
		{"follower", follower, "rack3", 1, epoch, epoch, 0, -1},
		{"follower, no rack", follower, "", 0, epoch, -1, notLeader, -1},
		{"follower, another rack", follower, "rack1", 0, epoch, -1, notLeader, 1},
		{"follower, beyond the end", follower, "rack3", 4, epoch, -1, notLeader, 1},
		{"follower, beyond the end without an epoch", follower, "rack3", 4, -1, -1, notLeader, -1},
		{"follower, another history", follower, "rack3", 1, epoch, epoch - 1, notLeader, 1},
		{"follower, a newer epoch", follower, "rack3", 0, epoch + 1, -1, kerr.UnknownLeaderEpoch.Code, -1},
		{"follower, an older epoch", follower, "rack3", 0, epoch - 1, -1, kerr.FencedLeaderEpoch.Code, -1},
		{"follower without the setting", c.node(2).dial(), "rack2", 0, epoch, -1, notLeader, 1},
	} {
		req := rackFetch(x.rack, x.offset)
		p := &req.Topics[0].Partitions[0]
		p.CurrentLeaderEpoch, p.LastFetchedEpoch = x.epoch, x.lastEpoch
		got := fetched(t, x.at, req)
		if got.ErrorCode != x.code || got.PreferredReadReplica != x.preferred || x.code == 0 && got.HighWatermark != 3 ||
			(len(got.RecordBatches) > 0) != (x.code == 0 && x.preferred < 0) {
			t.Errorf("%s: %+v", x.name, got)
		}
	}

	log, _ := c.node(1).store.Log(store.TP{Topic: "t"})
	if err := log.DeleteBefore(3); err != nil {
		t.Fatal(err)
	}
	eventually(t, "only the leader resets an expired offset", func() bool {
		return fetched(t, follower, rackFetch("rack3", 0)).ErrorCode == notLeader &&
			fetched(t, leader, rackFetch("rack3", 0)).ErrorCode == kerr.OffsetOutOfRange.Code
	})
	if got := fetched(t, follower, rackFetch("rack3", 3)); got.ErrorCode != 0 || got.LogStartOffset != 3 {
		t.Fatalf("an empty log: %+v", got)
	}
}

// idleSession opens a session with a request, and returns its next request once the partition is idle.
func idleSession(t *testing.T, conn *rawclient.Client, req *kmsg.FetchRequest) *kmsg.FetchRequest {
	t.Helper()
	req.SessionEpoch = 0
	req.SessionID = call[*kmsg.FetchResponse](t, conn, req).SessionID
	req.Topics, req.SessionEpoch = nil, 1
	if resp := call[*kmsg.FetchResponse](t, conn, req); resp.ErrorCode != 0 || len(resp.Topics) > 0 {
		t.Fatalf("the session is not idle: %+v", resp)
	}
	req.SessionEpoch, req.MaxWaitMillis = 2, 600_000
	return req
}

func TestRackSessionsAreRedirectedAndWoken(t *testing.T) {
	inBubble(t, testRackSessionsAreRedirectedAndWoken)
}

func testRackSessionsAreRedirectedAndWoken(t *testing.T) {
	c, leader, follower := startRacks(t, 1, 2, 3)
	req := idleSession(t, leader, rackFetch("rack1", 3))
	for req.Rack = "rack3"; req.SessionEpoch < 4; req.SessionEpoch++ {
		if got := fetched(t, leader, req); got.PreferredReadReplica != 3 {
			t.Fatalf("request %d: %+v", req.SessionEpoch, got)
		}
	}
	wokenBy := func(offset int64, event func()) (got []kmsg.FetchResponseTopicPartition) {
		plain, inSession := rackFetch("rack3", offset), idleSession(t, follower, rackFetch("rack3", offset))
		plain.MaxWaitMillis = inSession.MaxWaitMillis
		conns := []*rawclient.Client{begin(c.node(3), plain), begin(c.node(3), inSession)}
		eventually(t, "two waiting requests", func() bool { return c.node(3).parked() == 2 })
		event()
		for _, conn := range conns {
			got = append(got, receive[*kmsg.FetchResponse](t, conn, plain).Topics[0].Partitions[0])
		}
		return got
	}
	for _, got := range wokenBy(3, func() { acknowledged(t, leader, idempotent(7, 3, 1), 3) }) {
		if len(batches(t, got.RecordBatches)) != 1 {
			t.Fatalf("after a write: %+v", got)
		}
	}
	for _, got := range wokenBy(4, func() { c.isolate(3); c.net.Reset(1, 3) }) {
		wantError(t, "cut off", got.ErrorCode, kerr.NotLeaderForPartition)
	}
}

func TestFollowerIsolatesAsItsLeaderDoes(t *testing.T) {
	inBubble(t, testFollowerIsolatesAsItsLeaderDoes)
}

func testFollowerIsolatesAsItsLeaderDoes(t *testing.T) {
	c := startTxnTrio(t, inRacks(t, 1, 2, 3))
	c.create("t", 1, 1, 2, 3)
	read := func(id int32) kmsg.FetchResponseTopicPartition {
		req := rackFetch(fmt.Sprint("rack", id), 0)
		req.IsolationLevel = 1
		conn := c.node(id).dial()
		defer func() { _ = conn.Close() }()
		return fetched(t, conn, req)
	}
	wantSame := func(stable, high int64, aborted int) {
		t.Helper()
		eventually(t, "the leader's response from the follower", func() bool {
			got := read(3)
			return got.LastStableOffset == stable && got.HighWatermark == high &&
				len(got.AbortedTransactions) == aborted && reflect.DeepEqual(got, read(1))
		})
	}
	x := c.producer(txnProtocols[0], "pay")
	for _, commit := range []bool{true, false} {
		x.write("ended", "t")
		x.finish(commit)
	}
	x.write("open", "t")
	wantSame(4, 5, 1)
	c.kill(3)
	c.start(3)
	wantSame(4, 5, 1)

	// Node 3 gets the marker, but cannot know it to be committed.
	key := partitionIn(c.node(1).core.View(), "t", 0)
	c.edit(func(_, to int32, m *peer.Replication) {
		for i := range m.Batches {
			if b := &m.Batches[i]; to == 3 && b.TP == key.TP {
				b.High = min(b.High, 5)
			}
		}
	})
	x.finish(false)
	eventually(t, "the committed marker", func() bool { return read(1).LastStableOffset == 6 })
	if got := read(3); got.LastStableOffset != 4 || len(batches(t, got.RecordBatches)) != 4 {
		t.Fatalf("with the marker above the high watermark: %+v", got)
	}
	c.net.Filter(nil)
	x.write("next", "t")
	wantSame(6, 7, 2)
}

func TestDamagedFollowerSendsItsRackToTheLeader(t *testing.T) {
	inBubble(t, testDamagedFollowerSendsItsRackToTheLeader)
}

func testDamagedFollowerSendsItsRackToTheLeader(t *testing.T) {
	c, leader, follower := startRacks(t, 1, 2, 3)
	want := slices.Clone(fetched(t, leader, rackFetch("", 0)).RecordBatches)
	c.edit(func(_, _ int32, m *peer.Replication) { m.RangeResponses = nil }) // so that it stays damaged
	f, err := c.disks[3].OpenFile("/data/t-0/00000000000000000000.log", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	if _, err := f.WriteAt([]byte("rot"), int64(len(want)-5)); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the records from the leader", func() bool {
		code := fetched(t, follower, rackFetch("rack3", 0)).ErrorCode
		if code != 0 {
			wantError(t, "damaged", code, kerr.NotLeaderForPartition)
		}
		return code != 0 && slices.Equal(fetched(t, leader, rackFetch("rack3", 0)).RecordBatches, want)
	})
}

func TestFullFollowerSendsItsRackToTheLeader(t *testing.T) {
	inBubble(t, testFullFollowerSendsItsRackToTheLeader)
}

func testFullFollowerSendsItsRackToTheLeader(t *testing.T) {
	c, leader, follower := startRacks(t, 1, 2, 3)
	disk, producer := c.disks[3].(*vfs.Mem), c.node(1).dial()
	disk.SetCapacity(disk.Used())
	write := rawclient.Produce(12, "t", 0, rawclient.Batch(0, -1, -1, -1, 1, 256<<10))
	eventually(t, "the records from the leader", func() bool {
		produced(t, producer, write)
		return fetched(t, follower, rackFetch("rack3", 0)).ErrorCode == kerr.NotLeaderForPartition.Code &&
			len(fetched(t, leader, rackFetch("rack3", 0)).RecordBatches) > 0
	})
	disk.SetCapacity(1 << 40)
	eventually(t, "a redirect", func() bool { return fetched(t, leader, rackFetch("rack3", 0)).PreferredReadReplica == 3 })
}

// lastSource is the node from which a consumer got its latest batch.
type lastSource struct{ atomic.Int32 }

func (s *lastSource) OnFetchBatchRead(b kgo.BrokerMetadata, _ string, _ int32, _ kgo.FetchBatchMetrics) {
	s.Store(b.NodeID)
}

func TestConsumerLeavesAFollowerThatFails(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*trio){
		"killed":  func(c *trio) { c.kill(3) },
		"stopped": func(c *trio) { c.stop(3) },
		"cut off": func(c *trio) { c.isolate(3); c.net.Reset(1, 3) },
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := startTrio(t, inRacks(t, 1, 2, 3))
			c.create("t", 1, 1, 2, 3)
			var source lastSource
			var next int64
			producer := c.client(kgo.DefaultProduceTopic("t"))
			consumer := c.client(kgo.ConsumeTopics("t"), kgo.Rack("rack3"), kgo.WithHooks(&source))
			readsFrom := func(follower bool) {
				eventually(t, fmt.Sprint("a record; from the follower: ", follower), func() bool {
					if err := producer.ProduceSync(t.Context(), kgo.StringRecord(fmt.Sprint(next))).FirstErr(); err != nil {
						t.Fatal(err)
					}
					wantNumbered(t, consumer, next, next+1)
					next++
					return (source.Load() == 3) == follower
				})
			}
			readsFrom(true)
			fail(c)
			readsFrom(false)
			if c.nodes[3] == nil {
				c.start(3)
			}
			c.heal()
			readsFrom(true)
		})
	}
}

func TestFollowerServesADebuggingConsumer(t *testing.T) {
	inBubble(t, testFollowerServesADebuggingConsumer)
}

func testFollowerServesADebuggingConsumer(t *testing.T) {
	c := startTrio(t, inRacks(t))
	c.create("t", 1, 1, 2)
	acknowledged(t, c.node(1).dial(), idempotent(7, 0, 3), 0)
	fetch, follower := rawclient.Fetch(17, "", 0, 0), c.node(2).dial()
	fetch.ReplicaState.ID, fetch.Topics[0].TopicID = api.DebugReplica, c.node(1).core.View().Topic("t").ID
	eventually(t, "the records", func() bool { return len(fetched(t, follower, fetch).RecordBatches) > 0 })
	wantError(t, "no replica", fetched(t, c.node(3).dial(), fetch).ErrorCode, kerr.NotLeaderForPartition)
	list := &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: api.DebugReplica, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: latestOffset}}}}}
	if got := call[*kmsg.ListOffsetsResponse](t, follower, list).Topics[0].Partitions[0]; got.Offset != 3 {
		t.Fatalf("the follower's end: %+v", got)
	}
}

func TestOldLibrdkafkaReadsAtAFollowerOnlyBesideAThirdReplica(t *testing.T) {
	inBubble(t, testOldLibrdkafkaReadsAtAFollowerOnlyBesideAThirdReplica)
}

func testOldLibrdkafkaReadsAtAFollowerOnlyBesideAThirdReplica(t *testing.T) {
	c, _, _ := startRacks(t, 1, 3)
	c.create("two", 1, 1, 3)
	leader, follower := c.node(1).dialSoftware("librdkafka"), c.node(3).dialSoftware("librdkafka")
	read := rackFetch("rack3", 0)
	redirected := func() bool {
		return fetched(t, leader, read).PreferredReadReplica == 3 && fetched(t, follower, read).ErrorCode == 0
	}
	eventually(t, "a redirect among three replicas", redirected)
	read.Topics[0].Topic = "two"
	epoch := &read.Topics[0].Partitions[0].CurrentLeaderEpoch
	*epoch = partitionIn(c.node(1).core.View(), "two", 0).LeaderEpoch
	eventually(t, "a redirect of a version that knows epochs", redirected)
	*epoch = -1
	if got := fetched(t, leader, read); got.ErrorCode != 0 || got.PreferredReadReplica != -1 {
		t.Errorf("the leader responds with %+v", got)
	}
	got := fetched(t, follower, read)
	wantError(t, "the follower", got.ErrorCode, kerr.NotLeaderForPartition)
	if got.PreferredReadReplica != 1 {
		t.Errorf("the follower sends the consumer to node %d, want the leader", got.PreferredReadReplica)
	}
}
