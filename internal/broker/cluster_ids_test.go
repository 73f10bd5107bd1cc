package broker

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/cluster"
	"sekali/internal/feature"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/testkit/storetest"
)

func startIDTrio(t *testing.T, change func(*Config)) *trio {
	t.Helper()
	c := startTrio(t, change)
	c.await("the feature level", func(v *cluster.View) bool { return v.Level() >= cluster.LevelBeyondKafka })
	return c
}

// leaderOfAll waits until one node leads all partitions of the topic t, and returns it.
func (c *trio) leaderOfAll(partitions int32) (n *node) {
	c.t.Helper()
	eventually(c.t, "one leader of all partitions", func() bool {
		n = c.node(c.leader("t", 0))
		for p := range partitions {
			if c.leader("t", p) != n.nodeID {
				return false
			}
		}
		return true
	})
	return n
}

// retryIDs sends a batch again, as a client does, until it is no longer told to.
func retryIDs(t *testing.T, n *node, partition int32, pid int64, seq int32,
	records ...string) (p kmsg.ProduceResponseTopicPartition) {
	t.Helper()
	c := n.dial()
	eventually(t, "a final response", func() bool {
		p = sendIDs(t, c, partition, pid, seq, records...)
		return p.ErrorCode != kerr.NotEnoughReplicas.Code
	})
	return p
}

func TestEachIDIsStoredOnceAcrossFailovers(t *testing.T) {
	onRealClock(t, "the shared zstd coders keep channels, which cannot leave a bubble")
	c := startIDTrio(t, nil)
	c.createWith("t", 3, dedupFor(1000))
	sendAll(t, c.client(kgo.RecordPartitioner(kgo.RoundRobinPartitioner())), 100, 30)
	first := c.leaderOfAll(3)
	empty := retryIDs(t, first, 2, 7, 0, "0", "1")
	c.awaitISR("t", 3)
	c.kill(first.nodeID)

	sendAll(t, c.client(kgo.ProducerBatchCompression(kgo.ZstdCompression())), 200, 47)
	second := c.leaderOfAll(3)
	storedAt(t, retryIDs(t, second, 2, 7, 0, "0", "1"), empty.BaseOffset)
	if p := retryIDs(t, second, 2, 7, 2, "2"); p.ErrorCode != 0 {
		t.Errorf("the batch after one without records: code %d", p.ErrorCode)
	}

	c.start(first.nodeID)
	c.awaitISR("t", 3)
	c.restorePreferred()
	c.stop(second.nodeID)
	sendAll(t, c.client(kgo.RecordPartitioner(kgo.RoundRobinPartitioner())), 300, 71)
	holdsEachOnce(t, c.leaderOfAll(3).dial(), 3, 300)
}

func allInSync() map[string]string {
	set := dedupFor(1000)
	set["min.insync.replicas"] = "3"
	return set
}

func (c *trio) cutBetween(a, b int32) {
	c.net.Cut(a, b)
	c.net.Cut(b, a)
}

func TestIDsWaitUntilOneNodeLeadsAllPartitions(t *testing.T) {
	inBubble(t, testIDsWaitUntilOneNodeLeadsAllPartitions)
}

func testIDsWaitUntilOneNodeLeadsAllPartitions(t *testing.T) {
	c := startIDTrio(t, nil)
	got := createOn(c.node(1), kmsg.CreateTopicsRequestTopic{Topic: "t", NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{
			{Partition: 0, Replicas: []int32{1}}, {Partition: 1, Replicas: []int32{2}}}})
	storedAt(t, sendIDs(t, c.node(c.leader("t", 1)).dial(), 1, 7, 0, "0"), 0)
	c.cutBetween(1, 2)
	if err := storetest.Alter(c.node(1).store, got.TopicID, dedupFor(1000)); err != nil {
		t.Fatal(err)
	}
	rejectedWith(t, sendIDs(t, c.node(c.leader("t", 0)).dial(), 0, 8, 0, "0"), kerr.NotEnoughReplicas, "led by this node")
	c.heal()
	n := c.leaderOfAll(2)
	storedAt(t, retryIDs(t, n, 0, 8, 0, "0"), 0)
	holdsEachOnce(t, n.dial(), 2, 1)
}

func TestIDsWaitUntilEveryElectableReplicaHasFetched(t *testing.T) {
	inBubble(t, testIDsWaitUntilEveryElectableReplicaHasFetched)
}

func testIDsWaitUntilEveryElectableReplicaHasFetched(t *testing.T) {
	c := startIDTrio(t, nil)
	c.createWith("t", 2, allInSync(), 1, 2, 3)
	storedAt(t, retryIDs(t, c.node(1), 0, 7, 0, "0"), 0)
	c.cutBetween(2, 3)
	req := moveRequest("t", 2, 1, 3)
	if got := c.askMove(req); got.ErrorCode != kerr.InvalidReplicaAssignment.Code {
		t.Errorf("a move of one partition: %+v", got)
	}
	req.Topics[0].Partitions = append(req.Topics[0].Partitions,
		kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: 1, Replicas: []int32{2, 1, 3}})
	if got := c.askMove(req); got.ErrorCode != 0 {
		t.Fatalf("a move of both: %+v", got)
	}
	c.awaitReplicas(2, 1, 3)
	c.restorePreferred()
	n := c.leaderOfAll(2)
	rejectedWith(t, sendIDs(t, n.dial(), 1, 8, 0, "1"), kerr.NotEnoughReplicas, "led by this node")
	c.heal()
	storedAt(t, retryIDs(t, n, 1, 8, 0, "1"), 0)
}

func TestAnUncommittedOriginalThatIsCutDropsNothing(t *testing.T) {
	inBubble(t, testAnUncommittedOriginalThatIsCutDropsNothing)
}

func testAnUncommittedOriginalThatIsCutDropsNothing(t *testing.T) {
	c := startIDTrio(t, quickSuspicion)
	c.createWith("t", 2, dedupFor(1000), 1, 2, 3)
	storedAt(t, retryIDs(t, c.node(1), 0, 7, 0, "0"), 0)
	c.isolate(1)
	old := c.node(1).dial()
	uncommitted := rawclient.Produce(9, "t", 0, idBatch(0, 7, 0, 1, "1", "2"))
	uncommitted.Acks = acksNone
	c.node(1).awaitAppend(uncommitted)
	rejectedWith(t, sendIDs(t, old, 1, 8, 0, "1"), kerr.NotEnoughReplicas, "not yet committed")

	storedAt(t, retryIDs(t, c.leaderOfAll(2), 1, 8, 0, "1"), 0)
	c.heal()
	c.awaitISR("t", 3)
	c.restorePreferred()
	if n := c.leaderOfAll(2); n.nodeID != 1 {
		t.Fatalf("node %d leads", n.nodeID)
	}
	storedAt(t, retryIDs(t, c.node(1), 0, 9, 0, "0", "1", "2"), 1)
	holdsEachOnce(t, c.node(1).dial(), 2, 3)
}

func TestFollowersForgetWhatTheirLeaderHas(t *testing.T) {
	inBubble(t, testFollowersForgetWhatTheirLeaderHas)
}

func testFollowersForgetWhatTheirLeaderHas(t *testing.T) {
	c := startIDTrio(t, nil)
	c.createWith("t", 1, map[string]string{"sekali.dedup.window.ms": "1s"}, 1, 2, 3)
	storedAt(t, retryIDs(t, c.node(1), 0, 7, 0, "0"), 0)
	eventually(t, "an empty table on a follower", func() bool {
		log := c.node(2).store.Catalog().ByName["t"].Partitions[0]
		return log != nil && log.Offsets().High == 1 && log.IDStats().IDs == 0
	})
	if names, err := store.Features(c.disks[2], "/data"); !slices.Contains(names, feature.MessageIDs) {
		t.Errorf("a follower's features: %q, %v", names, err)
	}
}
