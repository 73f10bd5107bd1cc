package broker

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/front"
	"sekali/internal/group"
)

func (n *node) growTopic(name string, partitions int32) {
	n.t.Helper()
	req := &kmsg.CreatePartitionsRequest{Version: 3, TimeoutMillis: 10_000,
		Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: partitions}}}
	if got := call[*kmsg.CreatePartitionsResponse](n.t, n.dial(), req).Topics[0]; got.ErrorCode != 0 {
		n.t.Fatalf("adding partitions: %+v", got)
	}
}

// wantBegins checks what a Kafka client learns of a group's offsets in the first partitions of a topic.
func wantBegins(n *node, group, topic string, want ...int64) {
	n.t.Helper()
	var partitions []int32
	for p := range int32(len(want)) {
		partitions = append(partitions, p)
	}

	for _, version := range []int16{1, 7, 10} {
		req := &kmsg.OffsetFetchRequest{Version: version, Group: group,
			Topics: []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: partitions}},
			Groups: []kmsg.OffsetFetchRequestGroup{{Group: group, MemberEpoch: -1,
				Topics: []kmsg.OffsetFetchRequestGroupTopic{
					{TopicID: n.store.Catalog().ByName[topic].ID, Partitions: partitions}}}}}
		resp := call[*kmsg.OffsetFetchResponse](n.t, n.dial(), req)

		var got []int64
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				got = append(got, p.Offset)
			}
		}
		for _, g := range resp.Groups {
			for _, t := range g.Topics {
				for _, p := range t.Partitions {
					got = append(got, p.Offset)
				}
			}
		}
		if !slices.Equal(got, want) {
			n.t.Fatalf("version %d gives %s the offsets %v, want %v", version, group, got, want)
		}
	}
}

func TestAStoppedGroupBeginsAddedPartitionsAtTheirStart(t *testing.T) {
	t.Parallel()
	r := startPay(t)
	r.commitPay("g", 0, 3, -1)

	r.growTopic("pay", 5)
	r.pay(3, 10, time.Hour) // its timestamps are older than the group
	r.pay(4, 10, 0)
	r.trimPay(4, 2)
	r.commitPay("g", 0, 3, -1)
	r.commitPay("later", 0, 3, -1)

	r = r.restarted(t)
	wantBegins(r.node, "g", "pay", 3, -1, -1, 0, 2)
	wantBegins(r.node, "later", "pay", 3, -1, -1, -1, -1)
	wantBegins(r.node, "new", "pay", -1, -1, -1, -1, -1)
}

func TestASubscriberWithoutACommitSkipsNoNewerRecord(t *testing.T) {
	t.Parallel()
	r := startPay(t)
	r.subscribe("g", 0, "pay", "refunds")
	wantBegins(r.node, "g", "pay", -1, -1, 0)
	r.subscribe("g", -1)

	r.topic("refunds", 1, nil)
	frontWant(t, "append", frontAppend(r.ctx, r.c, "refunds", make([]front.Record, 2)), nil)
	r.pay(1, 4, 0)
	r.pay(2, 4, 0)

	r = r.restarted(t)
	wantBegins(r.node, "g", "refunds", 0)
	wantBegins(r.node, "g", "pay", -1, -1, 0)

	// Without the older records, "earliest" and "latest" agree in partition 1 too.
	r.trimPay(1, 3)
	wantBegins(r.node, "g", "pay", -1, 3, 0)

	r.deleteGroup("g")
	r.subscribe("g", 0, "pay")
	wantBegins(r.node, "g", "pay", -1, -1, -1)
}

func TestARunningGroupAtLatestReadsAllOfAddedPartitions(t *testing.T) {
	t.Parallel()
	r := startPay(t)
	cl := franz(t, r.node, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("pay"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.MetadataMinAge(10*time.Millisecond),
		kgo.FetchMaxWait(50*time.Millisecond), kgo.HeartbeatInterval(100*time.Millisecond))

	read := func(count int) {
		t.Helper()
		for count > 0 {
			fetches := cl.PollFetches(r.ctx)
			if err := fetches.Err(); err != nil {
				t.Fatalf("%d records are missing: %v", count, err)
			}
			fetches.EachRecord(func(record *kgo.Record) {
				if record.Partition < 2 {
					t.Errorf("the new group got the old record %d of partition %d", record.Offset, record.Partition)
				}
				count--
			})
		}
	}

	eventually(t, "the first generation", func() bool {
		_, generation := cl.GroupMetadata()
		return generation > 0
	})
	eventually(t, "the baseline", func() bool { return r.baselineInPay("g").Ends[2] == 0 })
	r.pay(2, 1, 0)
	read(1)

	r.growTopic("pay", 5)
	r.pay(3, 10, 0)
	r.pay(4, 10, 0)
	cl.ForceMetadataRefresh()
	read(20)
}

func TestABaselineOutlastsAFailover(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTrio(t, frontConfig)
		id := groupIn(0, "g")
		n := c.coordinator(id)
		leader := c.node(n.nodeID%3 + 1)
		c.create("t", 1, leader.nodeID)

		behindNode{node: n}.subscribe(id, 0, "t")
		wantBegins(n, id, "t", 0)

		r := behindNode{node: leader, ctx: frontContext(t), c: leader.Front().As(front.Owner)}
		r.add(0, 0)
		c.crash(n.nodeID)
		wantBegins(c.coordinator(id), id, "t", 0)
	})
}

// startsInPay runs a consumer of the group until it has fetched all partitions of pay, and stops it without a commit.
func (r behindNode) startsInPay(group string, at kgo.Offset) {
	r.t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(r.addr), kgo.ConsumerGroup(group), kgo.ConsumeTopics("pay"),
		kgo.ConsumeResetOffset(at), kgo.DisableAutoCommit(), kgo.FetchMaxWait(50*time.Millisecond))
	if err != nil {
		r.t.Fatal(err)
	}
	defer cl.Close()

	// Only a record proves that it has fetched, so each partition gets new ones until one arrives.
	for fetched := map[int32]bool{}; len(fetched) < 2 && r.ctx.Err() == nil; {
		r.pay(0, 1, 0)
		r.pay(1, 1, 0)

		ctx, cancel := context.WithTimeout(r.ctx, 100*time.Millisecond)
		cl.PollFetches(ctx).EachRecord(func(record *kgo.Record) { fetched[record.Partition] = true })
		cancel()
	}
}

func (r behindNode) baselineInPay(id string) *group.Baseline {
	report, _ := api.Await(func(done func(group.BaselineReport, *kerr.Error)) {
		r.engine.Groups().Baselines(id, "", "", nil, done)
	})
	return report.ByTopic["pay"]
}

func TestAGroupThatBeganAtTheEndGoesOnBehindTheOlderRecords(t *testing.T) {
	t.Parallel()
	r := startPay(t)
	r.startsInPay("earliest", kgo.NewOffset().AtStart())
	r.startsInPay("latest", kgo.NewOffset().AtEnd())
	eventually(t, "the leader's report", func() bool {
		b := r.baselineInPay("latest")
		return b.Start(0) == group.AtEnd && b.Start(1) == group.AtEnd
	})
	older := r.baselineInPay("latest").Ends

	r.pay(0, 5, 0)
	r = r.restarted(t)
	if older[0] < 3 || older[1] < 3 {
		t.Fatalf("the group would get the old records from %v on", older)
	}
	wantBegins(r.node, "latest", "pay", older[0], older[1], 0)
	wantBegins(r.node, "earliest", "pay", -1, -1, 0)
}

func TestALeaderTellsTheCoordinatorThatAMemberBeganAtTheEnd(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTrio(t, frontConfig)
		id := groupIn(0, "g")
		n := c.coordinator(id)
		leader := c.node(n.nodeID%3 + 1)
		c.create("t", 1, leader.nodeID)
		r := behindNode{node: leader, ctx: frontContext(t), c: leader.Front().As(front.Owner)}
		r.add(0, 0)

		behindNode{node: n}.subscribe(id, 0, "t")
		wantBegins(n, id, "t", -1)

		// As sarama does, it asks for both ends.
		consumer := leader.dial()
		for _, which := range []int64{front.Latest, front.Earliest} {
			call[*kmsg.ListOffsetsResponse](t, consumer, &kmsg.ListOffsetsRequest{Version: 4, ReplicaID: -1,
				Topics: []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{
					{CurrentLeaderEpoch: -1, Timestamp: which}}}}})
		}
		call[*kmsg.FetchResponse](t, consumer, &kmsg.FetchRequest{Version: 11, ReplicaID: -1, SessionEpoch: -1,
			Topics: []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{
				{CurrentLeaderEpoch: -1, FetchOffset: 2}}}}})

		r.add(0, 0, 0)
		wantBegins(n, id, "t", 2)
		c.crash(n.nodeID)
		wantBegins(c.coordinator(id), id, "t", 2)
	})
}

func TestARunningMemberReadsAllOfATopicThatItDiscovers(t *testing.T) {
	t.Parallel()
	r := startPay(t)
	join := consumerJoin("g", "m", "t")
	var joined *kmsg.ConsumerGroupHeartbeatResponse
	eventually(t, "the join", func() bool {
		joined = call[*kmsg.ConsumerGroupHeartbeatResponse](t, r.dial(), join)
		return joined.ErrorCode == 0
	})

	r.topic("refunds", 1, nil)
	frontWant(t, "append", frontAppend(r.ctx, r.c, "refunds", make([]front.Record, 2)), nil)
	join.MemberEpoch, join.SubscribedTopicNames = joined.MemberEpoch, []string{"t", "pay", "refunds"}
	if got := call[*kmsg.ConsumerGroupHeartbeatResponse](t, r.dial(), join); got.ErrorCode != 0 {
		t.Fatalf("the heartbeat got %+v", got)
	}
	wantBegins(r.node, "g", "refunds", 0)
	wantBegins(r.node, "g", "pay", -1, -1, 0)

	r.subscribe("later", 0, "refunds")
	wantBegins(r.node, "later", "refunds", -1)
}
