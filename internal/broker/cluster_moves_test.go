package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/web/console"
	"sekali/meta"
)

// startNodes is startTrio with another number of nodes.
func startNodes(t *testing.T, size int32, change func(*Config)) *trio {
	t.Helper()
	c := newTrio(t, func(cfg *Config) {
		for id := len(cfg.Cluster.Nodes); id < int(size); id++ {
			cfg.Cluster.Nodes = append(cfg.Cluster.Nodes, fmt.Sprint("127.0.0.1:", id+1))
		}
		if change != nil {
			change(cfg)
		}
	})
	for id := int32(1); id <= size; id++ {
		c.start(id)
	}
	c.await("all nodes live", func(v *cluster.View) bool { return v.Census().LiveNodes == int(size) })
	return c
}

// moveRequest is for partition 0; without replicas it cancels.
func moveRequest(topic string, replicas ...int32) *kmsg.AlterPartitionAssignmentsRequest {
	return &kmsg.AlterPartitionAssignmentsRequest{Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: topic,
		Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}}}}}
}

func (c *trio) askMove(req kmsg.Request) kmsg.AlterPartitionAssignmentsResponseTopicPartition {
	c.t.Helper()
	return call[*kmsg.AlterPartitionAssignmentsResponse](c.t, c.connected()[0].dial(), req).Topics[0].Partitions[0]
}

func (c *trio) beginMove(replicas ...int32) {
	c.t.Helper()
	if got := c.askMove(moveRequest("t", replicas...)); got.ErrorCode != 0 {
		c.t.Fatalf("move to %v: %s", replicas, *got.ErrorMessage)
	}
}

// awaitReplicas waits until partition 0 of topic t has these replicas and no others.
func (c *trio) awaitReplicas(replicas ...int32) {
	c.t.Helper()
	c.await(fmt.Sprint("the replicas ", replicas), func(v *cluster.View) bool {
		p := partitionIn(v, "t", 0)
		return !p.Reassigning() && slices.Equal(p.Replicas, replicas)
	})
}

// leadWith makes a replica of partition 0 of topic t its leader.
func (c *trio) leadWith(id int32) {
	c.t.Helper()
	others := slices.Clone(partitionIn(c.connected()[0].core.View(), "t", 0).Replicas)
	c.beginMove(append([]int32{id}, slices.DeleteFunc(others, func(other int32) bool { return other == id })...)...)
	c.restorePreferred()
	if got := c.leader("t", 0); got != id {
		c.t.Fatalf("node %d leads, not %d", got, id)
	}
}

func movesOn(n *node, topics ...kmsg.ListPartitionReassignmentsRequestTopic) (all string) {
	n.t.Helper()
	req := &kmsg.ListPartitionReassignmentsRequest{Topics: topics}
	for _, t := range call[*kmsg.ListPartitionReassignmentsResponse](n.t, n.dial(), req).Topics {
		for _, p := range t.Partitions {
			all += fmt.Sprintf("%s-%d %v +%v -%v", t.Topic, p.Partition, p.Replicas, p.AddingReplicas, p.RemovingReplicas)
		}
	}
	return all
}

// awaitNoCopy waits until a node neither reports nor stores anything of topic t.
func (c *trio) awaitNoCopy(id int32) {
	c.t.Helper()
	conn := c.node(id).dial()
	eventually(c.t, fmt.Sprint("no copy on node ", id), func() bool {
		names, err := c.disks[id].ReadDir("/data")
		logs := call[*kmsg.DescribeLogDirsResponse](c.t, conn, &kmsg.DescribeLogDirsRequest{Version: 4}).Dirs[0].Topics
		return err == nil && !slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "t-") }) &&
			!slices.ContainsFunc(logs, func(t kmsg.DescribeLogDirsResponseDirTopic) bool {
				return t.Topic == "t" && len(t.Partitions) > 0
			})
	})
}

// wantISRAlways requires that no revision so far had fewer in the ISR of partition 0 of topic t.
func (c *trio) wantISRAlways(size int) {
	c.t.Helper()
	last, err := c.meta.Barrier(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	changes, err := c.meta.Watch(c.t.Context(), 0)
	if err != nil {
		c.t.Fatal(err)
	}
	for state, v := new(meta.State), cluster.NewView(nil, 0); v.Rev() < last; {
		change := <-changes
		state = state.With(change)
		v = v.Next(state, change)
		if p := partitionIn(v, "t", 0); p != nil && len(p.ISR) < size {
			c.t.Fatalf("at revision %d the ISR is %v", v.Rev(), p.ISR)
		}
	}
}

func TestReassignmentWithADeadReplica(t *testing.T) {
	inBubble(t, testReassignmentWithADeadReplica)
}

func testReassignmentWithADeadReplica(t *testing.T) {
	c := startNodes(t, 5, nil)
	c.create("t", 1, 1, 2, 3)
	acknowledged(t, c.node(1).dial(), idempotent(7, 0, 3), 0)
	c.kill(3)
	c.beginMove(2, 3, 4)
	c.awaitReplicas(2, 3, 4)
	acknowledged(t, c.node(c.leader("t", 0)).dial(), idempotent(8, 0, 1), 3)
	c.awaitNoCopy(1)
	c.start(3)
	c.awaitISR("t", 3)
	c.leadWith(4)
	c.wantProducers(7, 8)
	c.wantISRAlways(2)
	c.converge()
}

func TestThrottledMoveShowsProgressAndIsCanceled(t *testing.T) {
	inBubble(t, testThrottledMoveShowsProgressAndIsCanceled)
}

func testThrottledMoveShowsProgressAndIsCanceled(t *testing.T) {
	c := startNodes(t, 5, nil)
	c.create("t", 1, 1, 2, 3)
	conn := c.node(1).dial()
	for i := range int64(10) {
		acknowledged(t, conn, rawclient.Produce(12, "t", 0, rawclient.Batch(0, 7, 0, int32(i), 1, 512<<10)), i)
	}
	c.kill(3)
	if code := max(alterOn(c.node(1), kmsg.ConfigResourceTypeBroker, "1", cluster.LeaderRateSetting, "1"),
		alterOn(c.node(2), kmsg.ConfigResourceTypeTopic, "t", "leader.replication.throttled.replicas", "0:1")); code != 0 {
		t.Fatalf("throttle: code %d", code)
	}
	c.beginMove(4, 5)
	eventually(t, "half a copy", func() bool {
		return c.node(4).core.Replicas().Stats().SeedBytesReceived+c.node(5).core.Replicas().Stats().SeedBytesReceived > 0
	})
	const want = "t-0 [4 5 1 2 3] +[4 5] -[1 2 3]"
	named := kmsg.ListPartitionReassignmentsRequestTopic{Topic: "t", Partitions: []int32{0, 0, 9}}
	if all, one := movesOn(c.node(2)), movesOn(c.node(5), named); all != want || one != want {
		t.Fatalf("moves: %q and %q", all, one)
	}
	report := c.node(1).reportOn(&console.Query{Health: true}).Status
	if m := status.Merge([]*status.Report{report}, nil).Moves; len(m) != 1 || m[0].Bytes < 10<<20 || m[0].Left < 9<<20 ||
		!slices.Equal(m[0].Waiting, []int32{4, 5}) {
		t.Fatalf("status: %+v", m)
	}
	if why := c.node(4).reporter.NotReady(true); why != "" || c.log.has("no followers") {
		t.Errorf("node 4 is not ready (%s), or the throttle is said to have no effect", why)
	}

	c.beginMove()
	c.awaitReplicas(1, 2, 3)
	c.awaitNoCopy(4)
	c.awaitNoCopy(5)
	acknowledged(t, conn, idempotent(8, 0, 1), 10)
	c.wantISRAlways(2)
	if got := movesOn(c.node(2)); got != "" {
		t.Fatalf("moves: %q", got)
	}
	if code := alterOn(c.node(1), kmsg.ConfigResourceTypeBroker, "1", cluster.LeaderRateSetting, "1000000000"); code != 0 {
		t.Fatalf("the throttle, which also slows the return of node 3: code %d", code)
	}
	c.converge()
}

func TestMoveRateChangesAtRunTime(t *testing.T) {
	t.Parallel()
	onRealClock(t, "the admin port is always a socket")
	c := startTrio(t, func(c *Config) { watched(c); givenSettings(t, cluster.MoveRateSetting, fmt.Sprint(1))(c) })
	c.create("t", 1, 1)
	conn := c.node(1).dial()
	for i := range int64(10) {
		acknowledged(t, conn, rawclient.Produce(12, "t", 0, rawclient.Batch(0, 7, 0, int32(i), 1, 512<<10)), i)
	}
	c.beginMove(2)
	eventually(t, "a transfer", func() bool { return c.node(2).core.Replicas().Stats().SeedBytesReceived > 0 })
	size := c.node(1).store.Catalog().ByName["t"].Partitions[0].Size() // the first chunk is not acknowledged by itself
	awaitPage(c.node(1), "/metrics", fmt.Sprint("sekali_reassignment_remaining_bytes ", float64(size)),
		"sekali_cluster_partitions_reassigning 1", "sekali_cluster_partitions_under_replicated 0")
	if code := alterOn(c.node(3), kmsg.ConfigResourceTypeBroker, "", cluster.MoveRateSetting, "1GiB"); code != 0 {
		t.Fatalf("code %d", code)
	}
	c.awaitReplicas(2)
}

func TestRejectedReassignments(t *testing.T) {
	inBubble(t, testRejectedReassignments)
}

func testRejectedReassignments(t *testing.T) {
	c := startTrio(t, nil)
	c.create("t", 1, 1, 2)
	c.kill(3)
	c.await("the fence", func(v *cluster.View) bool { return !v.Live(3) })
	sameFactor, twice := moveRequest("t", 1), moveRequest("t", 1)
	sameFactor.Version = 1
	twice.Topics = append(twice.Topics, moveRequest("t", 2).Topics...)
	for says, x := range map[string]struct {
		req  kmsg.Request
		code *kerr.Error
	}{
		"unknown partition":   {moveRequest("u", 1), kerr.UnknownTopicOrPartition},
		"unknown node":        {moveRequest("t", 1, 4), kerr.InvalidReplicaAssignment},
		"1 to 3 replicas":     {moveRequest("t", []int32{}...), kerr.InvalidReplicaAssignment},
		"nodes [3] are down":  {moveRequest("t", 3), kerr.InvalidReplicaAssignment},
		"no reassignment":     {moveRequest("t"), kerr.NoReassignmentInProgress},
		"changing it from 2 ": {sameFactor, kerr.InvalidReplicationFactor},
		"more than once":      {twice, kerr.InvalidRequest},
	} {
		if got := c.askMove(x.req); got.ErrorCode != x.code.Code || !strings.Contains(*got.ErrorMessage, says) {
			t.Errorf("%s: code %d: %v", says, got.ErrorCode, got.ErrorMessage)
		}
	}
	for body, code := range map[string]*kerr.Error{
		"{": kerr.InvalidRequest, `{"replicas":4}`: kerr.InvalidReplicationFactor, "{}": kerr.InvalidReplicaAssignment,
	} {
		req := &kmsg.ListPartitionReassignmentsRequest{}
		req.UnknownTags.Set(status.PlanTag, []byte(body))
		wantError(t, body, call[*kmsg.ListPartitionReassignmentsResponse](t, c.node(1).dial(), req).ErrorCode, code)
	}
	c.awaitReplicas(1, 2)
}
