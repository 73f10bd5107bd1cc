package broker

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/broker/settings"
	"sekali/internal/broker/topology"
	"sekali/internal/cluster"
	"sekali/internal/testkit/rawclient"
)

// metadataOn asks on a new connection, with leave to create the topic.
func metadataOn(n *node, topic string) *kmsg.MetadataResponse {
	n.t.Helper()
	return call[*kmsg.MetadataResponse](n.t, n.dial(), &kmsg.MetadataRequest{Version: 12, AllowAutoTopicCreation: true,
		Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}})
}

func brokerIDs(resp *kmsg.MetadataResponse) (ids []int32) {
	for _, b := range resp.Brokers {
		ids = append(ids, b.NodeID)
	}
	return ids
}

func alterOn(n *node, kind kmsg.ConfigResourceType, resource, name, value string) int16 {
	n.t.Helper()
	req := &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: resource,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}}}}}
	return call[*kmsg.IncrementalAlterConfigsResponse](n.t, n.dial(), req).Resources[0].ErrorCode
}

func wantSettingOn(n *node, kind kmsg.ConfigResourceType, resource, name, want string) {
	n.t.Helper()
	req := &kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kind, ResourceName: resource, ConfigNames: []string{name}}}}
	got := call[*kmsg.DescribeConfigsResponse](n.t, n.dial(), req).Resources[0]
	if len(got.Configs) != 1 || *got.Configs[0].Value != want {
		n.t.Fatalf("node %d: %s of %q is not %s: %+v", n.nodeID, name, resource, want, got)
	}
}

func deleteOn(n *node, topic string) int16 {
	n.t.Helper()
	req := &kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 10_000, TopicNames: []string{topic}}
	return call[*kmsg.DeleteTopicsResponse](n.t, n.dial(), req).Topics[0].ErrorCode
}

func TestEveryNodeDescribesTheCluster(t *testing.T) {
	inBubble(t, testEveryNodeDescribesTheCluster)
}

func testEveryNodeDescribesTheCluster(t *testing.T) {
	c := startTrio(t, nil)
	if first := metadataOn(c.node(2), "t").Topics[0]; first.ErrorCode != 0 || first.Partitions[0].Leader < 1 {
		t.Fatalf("first use: %+v", first)
	}
	leader := c.leader("t", 0)
	for _, n := range c.connected() {
		resp := metadataOn(n, "t")
		p := resp.Topics[0].Partitions[0]
		if !slices.Equal(brokerIDs(resp), []int32{1, 2, 3}) || p.Leader != leader || len(p.Replicas) != 3 ||
			*resp.ClusterID != c.node(1).clusterID || resp.Brokers[2].Port != c.node(3).listeners[0].port {
			t.Fatalf("node %d: %+v", n.nodeID, resp)
		}
		wantSettingOn(n, kmsg.ConfigResourceTypeTopic, "t", "min.insync.replicas", "2")
		wantSettingOn(n, kmsg.ConfigResourceTypeBroker, settings.NodeName(n.nodeID), "default.replication.factor", "3")
	}
	c.create("alone", 1, 3)
	c.kill(3)
	c.await("the fence", func(v *cluster.View) bool { return !v.Live(3) })
	resp := metadataOn(c.node(1), "alone")
	p := resp.Topics[0].Partitions[0]
	wantError(t, "partition", p.ErrorCode, kerr.LeaderNotAvailable)
	if !slices.Equal(brokerIDs(resp), []int32{1, 2}) || p.Leader != -1 || !slices.Equal(p.OfflineReplicas, []int32{3}) {
		t.Fatalf("without node 3: %+v", resp)
	}
	conn := c.node(2).dial()
	nodes := call[*kmsg.DescribeClusterResponse](t, conn,
		&kmsg.DescribeClusterRequest{Version: 2, EndpointType: endpointBroker, IncludeFencedBrokers: true}).Brokers
	if len(nodes) != 3 || nodes[1].IsFenced || !nodes[2].IsFenced {
		t.Fatalf("nodes %+v", nodes)
	}
	topics := call[*kmsg.DescribeTopicPartitionsResponse](t, conn,
		&kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 10}).Topics
	if len(topics) != 2 || topics[0].Partitions[0].LeaderID != -1 || len(topics[1].Partitions[0].Replicas) != 3 {
		t.Fatalf("topics %+v", topics)
	}
	dirs := call[*kmsg.DescribeLogDirsResponse](t, conn, &kmsg.DescribeLogDirsRequest{Version: 4}).Dirs[0].Topics
	if len(dirs[0].Partitions) != 0 || len(dirs[1].Partitions) != 1 {
		t.Fatalf("logs of node 2: %+v", dirs)
	}
	eventually(t, "a quorum in which only node 3 lags", func() bool {
		quorum := call[*kmsg.DescribeQuorumResponse](t, conn, &kmsg.DescribeQuorumRequest{Version: 2,
			Topics: []kmsg.DescribeQuorumRequestTopic{{Topic: api.MetadataTopic,
				Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}})
		p := quorum.Topics[0].Partitions[0]
		return len(quorum.Nodes) == 2 && len(p.CurrentVoters) == 3 &&
			p.CurrentVoters[0].LogEndOffset == p.HighWatermark && p.CurrentVoters[2].LogEndOffset < p.HighWatermark
	})
}

func TestReplicasOfNewPartitions(t *testing.T) {
	inBubble(t, testReplicasOfNewPartitions)
}

func testReplicasOfNewPartitions(t *testing.T) {
	c := startTrio(t, nil)
	type topic = kmsg.CreateTopicsRequestTopic
	assigned := func(rows ...[]int32) topic {
		out := topic{Topic: "t", NumPartitions: -1, ReplicationFactor: -1}
		for i, row := range rows {
			out.ReplicaAssignment = append(out.ReplicaAssignment,
				kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: row})
		}
		return out
	}
	wantError(t, "factor", createOn(c.node(1), topic{Topic: "t", NumPartitions: 1, ReplicationFactor: 4}).ErrorCode,
		kerr.InvalidReplicationFactor)
	for _, rows := range [][][]int32{{{1, 1}}, {{1, 4}}, {{}}, {{1, 2}, {1}}, {{1, 2, 3, 1}}} {
		wantError(t, "assignment", createOn(c.node(2), assigned(rows...)).ErrorCode, kerr.InvalidReplicaAssignment)
	}
	if got := createOn(c.node(3), assigned([]int32{3, 1})); got.ErrorCode != 0 || got.ReplicationFactor != 2 {
		t.Fatalf("create: %+v", got)
	}
	wantError(t, "again", createOn(c.node(1), assigned([]int32{3, 1})).ErrorCode, kerr.TopicAlreadyExists)
	add := func(count int32, replicas ...int32) int16 {
		more := kmsg.CreatePartitionsRequestTopic{Topic: "t", Count: count}
		if replicas != nil {
			more.Assignment = []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: replicas}}
		}
		return call[*kmsg.CreatePartitionsResponse](t, c.node(2).dial(),
			&kmsg.CreatePartitionsRequest{Version: 3, Topics: []kmsg.CreatePartitionsRequestTopic{more}}).Topics[0].ErrorCode
	}
	wantError(t, "another factor", add(2, 1, 2, 3), kerr.InvalidReplicaAssignment)
	if code := max(add(2, 2, 3), add(3)); code != 0 {
		t.Fatalf("more partitions: code %d", code)
	}
	c.leader("t", 2)
	got := metadataOn(c.node(1), "t").Topics[0].Partitions
	if !slices.Equal(got[0].Replicas, []int32{3, 1}) || !slices.Equal(got[1].Replicas, []int32{2, 3}) ||
		len(got[2].Replicas) != 2 {
		t.Fatalf("partitions %+v", got)
	}
}

func TestSettingsHoldOnAllNodes(t *testing.T) {
	inBubble(t, testSettingsHoldOnAllNodes)
}

func testSettingsHoldOnAllNodes(t *testing.T) {
	c := startTrio(t, func(c *Config) {
		if c.Cluster.NodeID == 3 {
			c.NumPartitions = 2
		}
	})
	eventually(t, "a warning", func() bool { return c.log.has("on=1 setting=num.partitions here=1 node=3 there=2") })
	c.create("t", 1)
	const broker = kmsg.ConfigResourceTypeBroker
	if code := max(alterOn(c.node(1), broker, "", "log.retention.ms", "5000"),
		alterOn(c.node(2), broker, "", "max.connections", "77"),
		alterOn(c.node(3), broker, "3", "max.connections", "88")); code != 0 {
		t.Fatalf("alter: code %d", code)
	}
	wantError(t, "shared setting", alterOn(c.node(3), broker, "3", "log.retention.ms", "1"), kerr.InvalidRequest)
	for id, want := range map[int32]int{1: 77, 2: 77, 3: 88} {
		eventually(t, "the limit", func() bool { return c.node(id).settings.Current().ConnsMax == want })
		wantSettingOn(c.node(id), kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "5000")
	}
}

// TestNothingOldReturns: while node 3 is away a topic is replaced, and a user and a right are removed.
func TestNothingOldReturns(t *testing.T) {
	t.Parallel()
	for name, away := range map[string]func(c *trio) (back func()){
		"killed": func(c *trio) func() {
			c.kill(3)
			return func() { c.start(3) }
		},
		"stalled past a compaction": func(c *trio) func() {
			c.isolate(3)
			c.gate(3).compact()
			return c.heal
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := startTrio(t, quickSuspicion)
			c.create("t", 1, 3, 1, 2)
			acknowledged(t, c.node(3).dial(), idempotent(7, 0, 1000), 0)
			rule := auth.Binding{Type: auth.Topic, Name: "t", Pattern: auth.Literal, Principal: "User:u", Host: "*",
				Operation: auth.Read, Permission: auth.Allow}
			all := auth.Filter{Type: auth.Topic, Pattern: auth.Literal, Operation: auth.Read, Permission: auth.Allow}
			credential := auth.FromSalted(auth.SHA256, []byte("salt"), []byte("salted"), auth.IterationsMin)
			users := c.node(1).auth
			if err := errors.Join(users.Add(t.Context(), []auth.Binding{rule}),
				users.Apply(t.Context(), []auth.Change{{User: "u", Mechanism: auth.SHA256, Credential: &credential}})); err != nil {
				t.Fatal(err)
			}
			known := func() int { return len(c.node(3).auth.Find(all)) + len(c.node(3).auth.Users()) }
			eventually(t, "user and right on node 3", func() bool { return known() == 2 })

			back := away(c)
			_, err := users.Remove(t.Context(), []auth.Filter{all})
			if err = errors.Join(err, users.Apply(t.Context(), []auth.Change{{User: "u", Mechanism: auth.SHA256}})); err != nil {
				t.Fatal(err)
			}
			c.await("the fence", func(v *cluster.View) bool { return !v.Live(3) })
			if code := deleteOn(c.node(2), "t"); code != 0 {
				t.Fatalf("delete: code %d", code)
			}
			c.create("t", 1, 3, 1, 2)
			acknowledged(t, c.node(c.leader("t", 0)).dial(), idempotent(8, 0, 10), 0)

			back()
			eventually(t, "no user and no right on node 3", func() bool { return known() == 0 })
			c.awaitISR("t", 3)
			c.restorePreferred()
			acknowledged(t, c.node(3).dial(), idempotent(7, 0, 1000), 10)
			c.wantProducers(8, 7)
			c.converge()
		})
	}
}

func TestDataFlowsWithoutTheMetadataStore(t *testing.T) {
	inBubble(t, testDataFlowsWithoutTheMetadataStore)
}

func testDataFlowsWithoutTheMetadataStore(t *testing.T) {
	c := startTrio(t, func(c *Config) {
		c.Cluster.Timers.MetaSilence, c.Cluster.Timeout, c.Cluster.Stall = 600*time.Millisecond, time.Second, time.Minute
	})
	c.create("t", 1, 1, 2, 3)
	one := c.node(1)
	conn := one.dial()
	acknowledged(t, conn, idempotent(7, 0, 1), 0)
	init := &kmsg.InitProducerIDRequest{Version: 4, ProducerID: -1, ProducerEpoch: -1}
	call[*kmsg.InitProducerIDResponse](t, conn, init)
	for id := int32(1); id <= 3; id++ {
		c.gate(id).shut()
	}
	eventually(t, "a view that is not confirmed", func() bool { return !one.core.Agent().Current() })
	if got := metadataOn(one, "t").Topics[0]; got.ErrorCode != 0 || got.Partitions[0].Leader != 1 {
		t.Fatalf("metadata: %+v", got)
	}
	producer := call[*kmsg.InitProducerIDResponse](t, conn, init)
	if producer.ErrorCode != 0 {
		t.Fatalf("producer id: code %d", producer.ErrorCode)
	}
	acknowledged(t, conn, idempotent(producer.ProducerID, 0, 1), 1)

	requests := []kmsg.Request{
		&kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{
			{Topic: "t", NumPartitions: 1, ReplicationFactor: 1}, {Topic: "u", NumPartitions: 1, ReplicationFactor: 1}}},
		&kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"t"}},
		&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeBroker}}},
		&kmsg.AlterUserSCRAMCredentialsRequest{
			Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "u", Mechanism: 1}}},
		&kmsg.MetadataRequest{Version: 12, AllowAutoTopicCreation: true,
			Topics: []kmsg.MetadataRequestTopic{{Topic: new("u")}}},
	}
	var conns []*rawclient.Client
	for i, req := range requests {
		conns = append(conns, one.dial())
		if err := conns[i].Send(req); err != nil {
			t.Fatal(err)
		}
	}
	created := receive[*kmsg.CreateTopicsResponse](t, conns[0], requests[0]).Topics
	for _, code := range []int16{
		created[0].ErrorCode, created[1].ErrorCode,
		receive[*kmsg.DeleteTopicsResponse](t, conns[1], requests[1]).Topics[0].ErrorCode,
		receive[*kmsg.AlterConfigsResponse](t, conns[2], requests[2]).Resources[0].ErrorCode,
		receive[*kmsg.AlterUserSCRAMCredentialsResponse](t, conns[3], requests[3]).Results[0].ErrorCode,
	} {
		wantError(t, "change", code, kerr.RequestTimedOut)
	}
	wantError(t, "first use", receive[*kmsg.MetadataResponse](t, conns[4], requests[4]).Topics[0].ErrorCode,
		kerr.LeaderNotAvailable)
	c.heal()
	c.create("u", 1)
	c.wantProducers(7, producer.ProducerID)
}

// wantSentAway requires that a node gives no leader, no verdict on a topic, other nodes to ask, and hangs up.
func wantSentAway(n *node, others ...int32) {
	n.t.Helper()
	conn := n.dial()
	resp := call[*kmsg.MetadataResponse](n.t, conn, &kmsg.MetadataRequest{Version: 12, AllowAutoTopicCreation: true,
		Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}, {Topic: new("unknown")}}})
	for _, topic := range resp.Topics {
		wantError(n.t, *topic.Topic, topic.ErrorCode, kerr.LeaderNotAvailable)
	}
	if !slices.Equal(brokerIDs(resp), others) || !conn.Closed(10*time.Second) {
		n.t.Fatalf("brokers %v, want %v and a closed connection", brokerIDs(resp), others)
	}
}

func TestCutOffNodeSendsClientsAway(t *testing.T) {
	inBubble(t, testCutOffNodeSendsClientsAway)
}

func testCutOffNodeSendsClientsAway(t *testing.T) {
	c := startTrio(t, quickSuspicion)
	c.create("t", 1, 1, 2, 3)
	c.isolate(3)
	eventually(t, "an old view", func() bool { return !c.node(3).core.Current() })
	wantSentAway(c.node(3), 1, 2)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	err := c.client(kgo.SeedBrokers(advertised(3))).ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr()
	if err != nil {
		t.Fatal(err)
	}
}

// TestMetadataWaitsForAFailover: the request arrives while the metadata store still shows the dead leader.
func TestMetadataWaitsForAFailover(t *testing.T) {
	inBubble(t, testMetadataWaitsForAFailover)
}

func testMetadataWaitsForAFailover(t *testing.T) {
	c := startTrio(t, nil)
	c.create("t", 1, 1, 2, 3)
	acknowledged(t, c.node(1).dial(), idempotent(7, 0, 1), 0)
	conn := c.node(2).dial()
	c.gate(2).shut()
	c.gate(3).shut()
	c.kill(1)
	req := &kmsg.MetadataRequest{Version: 12}
	c.node(2).sendFirst(conn, req)
	time.Sleep(2 * topology.CatchUpBrief) // a request that ignored the failover would be served by now
	c.heal()
	if p := receive[*kmsg.MetadataResponse](t, conn, req).Topics[0].Partitions[0]; p.Leader < 2 {
		t.Fatalf("partition %+v", p)
	}
}

func TestStartingNodeGuessesNothing(t *testing.T) {
	inBubble(t, testStartingNodeGuessesNothing)
}

func testStartingNodeGuessesNothing(t *testing.T) {
	c := startTrio(t, nil)
	c.create("t", 1, 3, 1, 2)
	c.kill(3)
	c.net.Isolate(3)
	c.start(3)
	wantSentAway(c.node(3), 1, 2)
	c.heal()
	eventually(t, "leaders from node 3", func() bool { return metadataOn(c.node(3), "t").Topics[0].ErrorCode == 0 })
}

func TestOpenWaitsForTheQuorum(t *testing.T) {
	inBubble(t, testOpenWaitsForTheQuorum)
}

func testOpenWaitsForTheQuorum(t *testing.T) {
	c := newTrio(t, func(c *Config) { c.Cluster.Timeout = 200 * time.Millisecond })
	gate := newMetaGate(c.meta)
	gate.shut()
	cfg, opened := c.config(1, gate), make(chan error)
	go func() {
		s, err := Open(t.Context(), cfg)
		if err == nil {
			err = s.Shutdown(t.Context())
		}
		opened <- err
	}()
	eventually(t, "a log line", func() bool { return c.log.has("waiting for a majority of the nodes") })
	gate.open()
	if err := <-opened; err != nil {
		t.Fatal(err)
	}
}

func TestSettingsThatAClusterRejects(t *testing.T) {
	inBubble(t, testSettingsThatAClusterRejects)
}

func testSettingsThatAClusterRejects(t *testing.T) {
	c := newTrio(t, nil)
	for name, value := range map[string]string{
		"sekali.durability": "written", "node.id": "2", "broker.id": "0", "default.replication.factor": "4",
	} {
		cfg := c.config(1, newMetaGate(c.meta))
		if err := cfg.Set(name, value); err != nil {
			t.Fatal(err)
		}
		_, err := Open(t.Context(), cfg)
		if bad, ok := errors.AsType[*settings.SettingError](err); !ok || bad.Name != name {
			t.Errorf("%s=%s: %v", name, value, err)
		}
	}
}
