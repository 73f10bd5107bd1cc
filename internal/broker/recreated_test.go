package broker

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front"
	"sekali/internal/testkit/rawclient"
)

// fillNew creates a topic with one partition and five records.
func fillNew(n *node, name string) [16]byte {
	id := n.topic(name, 1, nil)
	call[*kmsg.ProduceResponse](n.t, n.dial(), rawclient.Produce(9, name, 0, rawclient.Batch(0, -1, -1, -1, 5, 10)))
	return id
}

func leaderEpochOfT(n *node) int32 {
	req := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}
	return call[*kmsg.MetadataResponse](n.t, n.dial(), req).Topics[0].Partitions[0].LeaderEpoch
}

// wantSentToTheStart does what Java and librdkafka do with a position that they have reached under an epoch. When they
// see a higher one, they ask where theirs ends, and go back there.
func wantSentToTheStart(n *node, known int32) {
	n.t.Helper()
	current := leaderEpochOfT(n)
	if current <= known {
		n.t.Fatalf("the new topic has the leader epoch %d, and the deleted one had %d", current, known)
	}

	req := &kmsg.OffsetForLeaderEpochRequest{Version: 4, ReplicaID: -1,
		Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "t",
			Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{
				{CurrentLeaderEpoch: current, LeaderEpoch: known}}}}}
	got := call[*kmsg.OffsetForLeaderEpochResponse](n.t, n.dial(), req).Topics[0].Partitions[0]
	if got.ErrorCode != 0 || got.LeaderEpoch != known || got.EndOffset != 0 {
		n.t.Fatalf("a consumer with the epoch %d is told %+v, want the offset 0", known, got)
	}
}

func TestLeaderEpochsSendAConsumerToTheStartOfARecreatedTopic(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startBehind(t)
		for range 2 {
			known := leaderEpochOfT(r.node)
			r.deleteTopic("t")
			fillNew(r.node, "t")
			wantSentToTheStart(r.node, known)
		}

		last := leaderEpochOfT(r.node)
		r = r.restarted(t)
		if got := leaderEpochOfT(r.node); got <= last {
			t.Errorf("the leader epoch is %d after a restart, and was %d", got, last)
		}
	})
}

func TestAQueueReadsATopicThatIsCreatedAfterADeletion(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startBehind(t)
		r.deleteTopic("t")
		r.topic("jobs", 1, nil)
		frontWant(t, "begin", r.c.BeginQueue(r.ctx, "q", "jobs"), nil)
		frontWant(t, "append", frontAppend(r.ctx, r.c, "jobs", make([]front.Record, 2)), nil)

		taken, err := r.c.Take(r.ctx, "q", "jobs", front.TakeOptions{Wait: time.Second})
		if err != nil || len(taken.Receipts) == 0 {
			t.Fatalf("the take got %+v and the error %v", taken, err)
		}
	})
}

// classicMember is the only member of the group g, and subscribes to t.
type classicMember struct {
	n          *node
	id         string
	generation int32
	assignment []byte // which it gives itself
}

func (m *classicMember) join() {
	t := m.n.t
	t.Helper()
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{"t"}}
	req := &kmsg.JoinGroupRequest{Version: 3, Group: "g", MemberID: m.id, ProtocolType: "consumer",
		SessionTimeoutMillis: 60_000, RebalanceTimeoutMillis: 60_000,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}}}
	joined := call[*kmsg.JoinGroupResponse](t, m.n.dial(), req)
	m.id, m.generation = joined.MemberID, joined.Generation

	synced := call[*kmsg.SyncGroupResponse](t, m.n.dial(),
		&kmsg.SyncGroupRequest{Group: "g", MemberID: m.id, Generation: m.generation,
			GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: m.id, MemberAssignment: m.assignment}}})
	if joined.ErrorCode != 0 || synced.ErrorCode != 0 {
		t.Fatalf("the join got %d, and the sync %d", joined.ErrorCode, synced.ErrorCode)
	}
}

func (m *classicMember) wantHeartbeat(want int16) {
	m.n.t.Helper()
	req := &kmsg.HeartbeatRequest{Group: "g", MemberID: m.id, Generation: m.generation}
	if got := call[*kmsg.HeartbeatResponse](m.n.t, m.n.dial(), req).ErrorCode; got != want {
		m.n.t.Fatalf("the heartbeat got %d, want %d", got, want)
	}
}

// wantCommitInT commits the offset 2 for a member of g, by the topic's name.
func wantCommitInT(n *node, member string, generation int32, want int16) {
	n.t.Helper()
	req := commitRequest(9, "g", [16]byte{}, 2)
	req.Topics[0].Topic, req.MemberID, req.Generation = "t", member, generation
	if got := commitCode(n.t, n.dial(), req); got != want {
		n.t.Fatalf("the commit got %d, want %d", got, want)
	}
}

func TestARunningClassicGroupReadsAllOfARecreatedTopic(t *testing.T) {
	for name, restarts := range map[string]bool{"at once": false, "after a restart": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				r := startBehind(t)
				r.coordinate()
				r.add(0, 0)
				m := classicMember{n: r.node}
				m.join()
				wantCommitInT(r.node, m.id, m.generation, 0)

				r.deleteTopic("t")
				if restarts {
					r.stop()
					m.n = start(t, func(c *Config) {
						frontConfig(c)
						c.Store.FS = r.cfg.Store.FS
					})
					m.n.coordinate()
				}
				m.wantHeartbeat(0)

				fillNew(m.n, "t")
				m.wantHeartbeat(kerr.RebalanceInProgress.Code)
				wantCommitInT(m.n, m.id, m.generation, kerr.IllegalGeneration.Code)

				m.join()
				wantBegins(m.n, "g", "t", 0)
				wantCommitInT(m.n, m.id, m.generation, 0)
			})
		})
	}
}

func TestAGenerationFromStaleMetadataReadsAllOfARecreatedTopic(t *testing.T) {
	stale := kmsg.ConsumerMemberAssignment{
		Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t", Partitions: []int32{0}}}}

	for name, isRunning := range map[string]bool{"a new group": false, "a running group": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				r := startBehind(t)
				r.coordinate()
				m := classicMember{n: r.node, assignment: stale.AppendTo(nil)}
				if isRunning {
					m.join()
				}

				r.deleteTopic("t")
				m.join()
				m.wantHeartbeat(0)

				// The member has found no offset, and so goes to the end of the new topic.
				fillNew(r.node, "t")
				wantCommitInT(r.node, m.id, m.generation, kerr.IllegalGeneration.Code)
				m.wantHeartbeat(kerr.RebalanceInProgress.Code)

				m.join()
				wantBegins(r.node, "g", "t", 0)
				wantCommitInT(r.node, m.id, m.generation, 0)
			})
		})
	}
}

func TestAGenerationThatKnowsItsTopicIsMissingOutlastsTheCreation(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startBehind(t)
		r.coordinate()
		r.deleteTopic("t")
		m := classicMember{n: r.node, assignment: new(kmsg.ConsumerMemberAssignment).AppendTo(nil)}
		m.join()

		fillNew(r.node, "t")
		m.wantHeartbeat(0)
		wantBegins(r.node, "g", "t", 0)
	})
}

func TestAMemberOfTheConsumerProtocolCannotCommitItsPositionInADeletedTopic(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startBehind(t)
		r.coordinate()
		req := consumerJoin("g", "m", "t")
		beat := func() {
			req.MemberEpoch = call[*kmsg.ConsumerGroupHeartbeatResponse](t, r.dial(), req).MemberEpoch
		}
		beat()
		wantCommitInT(r.node, "m", req.MemberEpoch, 0)

		r.deleteTopic("t")
		fillNew(r.node, "t")
		wantCommitInT(r.node, "m", req.MemberEpoch, kerr.UnknownTopicOrPartition.Code)

		beat() // it is told to give the old partition up
		beat()
		wantBegins(r.node, "g", "t", 0)
		wantCommitInT(r.node, "m", req.MemberEpoch, 0)
	})
}

func TestAGroupThatNeverHadAMemberReadsAllOfARecreatedTopic(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startPay(t)
		r.commitPay("g", 0, 3, -1)
		r.deleteTopic("pay")
		time.Sleep(time.Second)

		r = r.restarted(t)
		fillNew(r.node, "pay")
		wantBegins(r.node, "g", "pay", 0)
	})
}

func TestAStoppedGroupReadsAllOfANewTopicThatMatchesItsPattern(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startPay(t)
		req := consumerJoin("g", "m")
		req.SubscribedTopicRegex = new("pay.*")
		for _, req.MemberEpoch = range []int32{0, -1} {
			if got := call[*kmsg.ConsumerGroupHeartbeatResponse](t, r.dial(), req); got.ErrorCode != 0 {
				t.Fatalf("the heartbeat got %+v", got)
			}
		}
		time.Sleep(time.Second)

		r = r.restarted(t)
		r.coordinate()
		fillNew(r.node, "payouts")
		r.topic("refunds", 1, nil)
		frontWant(t, "append", frontAppend(r.ctx, r.c, "refunds", make([]front.Record, 2)), nil)

		r = r.restarted(t)
		r.coordinate()
		req.MemberEpoch, req.SubscribedTopicNames = 0, []string{"refunds"}
		call[*kmsg.ConsumerGroupHeartbeatResponse](t, r.dial(), req)
		wantBegins(r.node, "g", "payouts", 0)
		wantBegins(r.node, "g", "refunds", -1)
		wantBegins(r.node, "g", "pay", -1, -1, 0)
	})
}
