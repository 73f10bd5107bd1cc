package shareapi_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/mirror/policy"
	"sekali/internal/share/grouphold"
	"sekali/internal/testkit"
	"sekali/internal/testkit/bubble"
	"sekali/sekalitest"
)

// commit sets the offset of the consumer group g from outside the group.
func (s *site) commit(topic string, partition int32, offset int64) {
	var offsets kadm.Offsets
	offsets.AddOffset(topic, partition, offset, -1)
	s.await("<nil>", func() string { return fmt.Sprint(s.admin().CommitAllOffsets(s.t.Context(), "g", offsets)) })
}

// awaitHeld waits until g has this list of topics.
func (s *site) awaitHeld(topics string) {
	client := s.client()
	s.await("true "+topics, func() string {
		h, _ := policy.ReadGroupHold(s.t.Context(), client, "g")
		return fmt.Sprint(h.Listed, " ", strings.Join(h.Topics, ","))
	})
}

func TestRetentionWaitsForAGroup(t *testing.T) {
	tiered := []sekalitest.Option{sekalitest.Set("remote.log.storage.system.enable", "true"),
		sekalitest.Set("remote.log.manager.task.interval.ms", "50")}

	for name, options := range map[string][]sekalitest.Option{"disk": nil, "bucket": tiered} {
		bubble.Subtest(t, name, func(t *testing.T) {
			s := start(t, options...)
			if options != nil {
				s.alterTopic("t", "remote.storage.enable", "true", "local.retention.bytes", "0")
			}
			s.putAlone(4)
			s.commit("t", 0, 1)

			// Nothing goes between the two changes, although no list names the topic yet.
			s.configure(grouphold.EnableSetting, "true")
			s.alterTopic("t", "retention.ms", "1")
			s.awaitStart("t", 1, `group "g" has not committed offset 1`)

			s.configure(grouphold.EnableSetting, "false")
			s.awaitStart("t", 4, "")
		})
	}
}

// awaitHeldAt waits until a node other than down says that g holds t at an offset. It takes that node for the leader.
func (s *site) awaitHeldAt(offset int64, down int32) {
	s.t.Helper()
	words := fmt.Sprintf(`group "g" has not committed offset %d`, offset)
	testkit.Eventually(s.t, words, func() bool {
		s.leader = s.leader%3 + 1
		return s.leader != down && strings.Contains(s.holdFinding("t"), words)
	})

	s.await(fmt.Sprint(offset, " <nil>"), func() string { return s.logStart("t") })
}

// The commit while a node is down shows that retention works then, and still stops at the group's offset.
func TestAGroupHoldsAcrossFailovers(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t, sekalitest.Nodes(3))
		s.putAlone(5)
		s.commit("t", 0, 1)
		s.configure(grouphold.EnableSetting, "true")
		s.alterTopic("t", "retention.ms", "1")
		s.awaitStart("t", 1, "")

		offset := int64(1)
		for _, node := range []int32{s.coordinator(), s.leader} {
			s.Kill(int(node))
			s.awaitHeldAt(offset, node)

			offset++
			s.commit("t", 0, offset)
			s.awaitHeldAt(offset, node)
			s.Restart(int(node))
		}
		s.awaitHeldAt(3, 0)

		s.commit("t", 0, 4)
		s.awaitStart("t", 4, "")
		if kept := s.Records("t"); len(kept) != 1 {
			t.Errorf("the topic has %v", kept)
		}
	})
}

// The member leaves without a commit, as one does that crashes at its first record.
func TestASubscriptionHoldsATopic(t *testing.T) {
	for _, protocol := range []string{"classic", "consumer"} {
		bubble.Subtest(t, protocol, func(t *testing.T) {
			s := start(t)
			s.putAlone(2)
			s.configure(grouphold.EnableSetting, "true")
			s.awaitHeld("")

			options := []kgo.Opt{kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t", "absent"), kgo.DisableAutoCommit()}
			if protocol == "consumer" {
				options = append(options, kgo.ServerSideBalancer(), kgo.Balancers(kgo.StickyBalancer()))
			}
			member := s.client(options...)
			s.awaitHeld("t")

			listed, err := s.admin().ListGroupsByType(t.Context(), []string{protocol})
			s.expect(fmt.Sprint(listed.Groups(), err), "[g] <nil>")
			member.Close()

			s.alterTopic("t", "retention.ms", "1")
			s.awaitStart("t", 0, `group "g" has no offset here`)
		})
	}
}

// The list is read at once after each response, because the coordinator would mend it within a second.
func TestATopicIsHeldBeforeTheGroupIsTold(t *testing.T) {
	assigned := func(options ...kgo.Opt) func(*site) {
		return func(s *site) {
			told := make(chan struct{}, 1)
			s.client(append(options, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(),
				kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
					if len(partitions) > 0 && len(told) == 0 {
						told <- struct{}{}
					}
				}))...)
			testkit.Eventually(s.t, "an assignment", func() bool { return len(told) > 0 })
		}
	}

	for name, use := range map[string]func(*site){
		"commit":      func(s *site) { s.commit("t", 0, 0) },
		"transaction": func(s *site) { s.stageOffset(0) },
		"classic":     assigned(),
		"consumer":    assigned(kgo.ServerSideBalancer(), kgo.Balancers(kgo.StickyBalancer())),
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			s := start(t)
			s.configure(grouphold.EnableSetting, "true")
			s.awaitHeld("")

			client := s.client()
			use(s)
			if h, err := policy.ReadGroupHold(t.Context(), client, "g"); err != nil || !h.Has("t") {
				t.Errorf("the group holds %v, %v", h.Topics, err)
			}
		})
	}
}

// The group commits the offset after its last record, so it never passes the marker behind that.
func TestOnlyCommittedOffsetsReleaseRecords(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, ctx := start(t), t.Context()
		s.putAlone(2)
		s.commit("t", 0, 1)
		s.configure(grouphold.EnableSetting, "true")

		producer := s.client(kgo.TransactionalID("x"))
		s.must(producer.BeginTransaction())
		s.must(producer.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: make([]byte, 900)}).FirstErr())
		s.must(producer.EndTransaction(ctx, kgo.TryCommit))

		end := s.stageOffset(3)
		s.alterTopic("t", "retention.ms", "1")
		s.awaitStart("t", 1, `group "g" has not committed offset 1`)

		// The segment of the last record stays for its marker, but is no finding: the group has read all that it can.
		end()
		s.awaitStart("t", 2, "")
		s.await("", func() string { return s.holdFinding("t") })
	})
}

// Offset 1 is aborted and 2 is its marker, so the group's next record is 3. If those two went, its consumer would be
// out of range, and with auto.offset.reset=latest would skip the held records.
func TestAGroupHoldsItsCommittedOffsetAlthoughThatHasNoRecord(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, ctx := start(t), t.Context()
		s.putAlone(1)
		s.commit("t", 0, 1)
		s.configure(grouphold.EnableSetting, "true")

		producer := s.client(kgo.TransactionalID("x"))
		s.must(producer.BeginTransaction())
		s.must(producer.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: make([]byte, 900)}).FirstErr())
		s.must(producer.EndTransaction(ctx, kgo.TryAbort))

		admin := s.admin()
		s.await("3 <nil>", func() string {
			ends, err := admin.ListEndOffsets(ctx, "t")
			return fmt.Sprint(ends["t"][0].Offset, err)
		})
		s.putAlone(2)

		s.alterTopic("t", "retention.ms", "1")
		s.awaitStart("t", 1, `group "g" has not committed offset 3`)
		if kept := s.Records("t"); len(kept) != 2 {
			t.Errorf("the topic has %v", kept)
		}
	})
}

// stageOffset puts an offset of g in t into a transaction, which the result commits.
func (s *site) stageOffset(offset int64) (commit func()) {
	c, ctx := s.client(), s.t.Context()
	id, err := (&kmsg.InitProducerIDRequest{TransactionalID: new("y"), TransactionTimeoutMillis: 600_000,
		ProducerID: -1, ProducerEpoch: -1}).RequestWith(ctx, c)
	s.must(err)

	staged, err := (&kmsg.TxnOffsetCommitRequest{TransactionalID: "y", Group: "g", Generation: -1,
		ProducerID: id.ProducerID, ProducerEpoch: id.ProducerEpoch,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", TopicID: s.id,
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}},
	}).RequestWith(ctx, c)
	s.must(err)
	s.must(kerr.ErrorForCode(staged.Topics[0].Partitions[0].ErrorCode))

	return func() {
		ended, err := (&kmsg.EndTxnRequest{TransactionalID: "y", ProducerID: id.ProducerID,
			ProducerEpoch: id.ProducerEpoch, Commit: true}).RequestWith(ctx, c)
		s.must(err)
		s.must(kerr.ErrorForCode(ended.ErrorCode))
	}
}

func TestAGroupHoldsAnAddedPartition(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, ctx := start(t), t.Context()
		s.putAlone(1)
		s.commit("t", 0, 1)
		s.configure(grouphold.EnableSetting, "true")

		added, err := s.admin().CreatePartitions(ctx, 1, "t")
		s.must(errors.Join(err, added.Error()))
		s.put(1, 2)
		s.alterTopic("t", "retention.ms", "1")
		s.awaitStart("t", 1, "")

		if kept := s.Records("t"); len(kept) != 2 {
			t.Errorf("the topic has %v", kept)
		}
	})
}

func TestAGroupHoldsATopicThatIsCreatedAgain(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, ctx := start(t), t.Context()
		s.commit("t", 0, 7)
		s.configure(grouphold.EnableSetting, "true")
		s.awaitHeld("t")

		s.must(s.DB().DeleteTopic(ctx, "t"))
		s.must(s.DB().EnsureTopic(ctx, "t", 1, map[string]string{"retention.ms": "1"}))
		_, err := s.DB().Append(ctx, "t", sekali.Record{})
		s.must(err)
		s.awaitStart("t", 0, `group "g" has no offset here`)
	})
}

func TestAGroupLeavesTopicsWithItsOffsets(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, ctx := start(t), t.Context()
		s.putAlone(2)
		s.must(s.DB().EnsureTopic(ctx, "u", 2, nil))
		s.commit("t", 0, 0)
		s.commit("u", 0, 0)
		s.commit("u", 1, 0)
		s.configure(grouphold.EnableSetting, "true")
		s.alterTopic("t", "retention.ms", "1")
		s.awaitHeld("t,u")

		deleted, err := s.admin().DeleteOffsets(ctx, "g", kadm.TopicsSet{"t": {0: {}}, "u": {0: {}}})
		s.must(errors.Join(err, deleted.Error()))
		s.awaitHeld("u")
		s.awaitStart("t", 2, "")

		_, err = s.admin().DeleteGroup(ctx, "g")
		s.must(err)
		s.awaitHeld("")
	})
}

// The group does not read t, so no coordinator hides the result by listing it again.
func TestANewListTakesNoTopicFromAHold(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t)
		s.configure(grouphold.EnableSetting, "true")
		s.configure(grouphold.TopicsSetting, "t,typo")
		s.awaitHeld("t,typo")

		s.wantListRejected("u", "t")
		s.configure(grouphold.TopicsSetting, "t,u")
		s.awaitHeld("t,u")

		s.configure(grouphold.TopicsSetting, grouphold.All)
		s.wantListRejected("u", grouphold.All)
		s.awaitHeld(grouphold.All)
	})
}

// wantListRejected sets a list of held topics that leaves one out.
func (s *site) wantListRejected(list, left string) {
	s.t.Helper()
	got := ask[*kmsg.IncrementalAlterConfigsResponse](s, s.coordinator(), &kmsg.IncrementalAlterConfigsRequest{
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: grouphold.TopicsSetting, Value: &list}},
		}}}).Resources[0]

	if got.ErrorCode != kerr.InvalidConfig.Code || !strings.Contains(*got.ErrorMessage, "leaves out "+left+",") {
		s.t.Fatalf("the list %s got %+v", list, got)
	}
}

func TestAListRightAfterAnUnsetKeepsWhatTheGroupReads(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t)
		s.commit("t", 0, 0)
		s.configure(grouphold.EnableSetting, "true")
		s.awaitHeld("t")

		client := s.client()
		s.alterGroup(kmsg.IncrementalAlterConfigsRequestResourceConfig{
			Name: grouphold.TopicsSetting, Op: kmsg.IncrementalAlterConfigOpDelete,
		})
		s.wantListRejected("u", "t")

		// The list is read at once, because the coordinator would mend it within a second.
		h, err := policy.ReadGroupHold(t.Context(), client, "g")
		if got := strings.Join(h.Topics, ","); err != nil || got != "t" {
			t.Errorf("the list is %q, %v; want t", got, err)
		}
	})
}

func TestAMirrorNarrowsAHoldOfAllTopics(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, ctx := start(t), t.Context()
		s.configure(grouphold.EnableSetting, "true")
		s.configure(grouphold.TopicsSetting, grouphold.All)

		client := s.client()
		has, err := policy.ReadGroupHold(ctx, client, "g")
		s.must(err)

		source := policy.GroupHold{Hold: grouphold.Hold{On: true, Listed: true, Topics: []string{"u"}}}
		everything := policy.Scope{Topic: func(string) bool { return true }}
		s.must(policy.SyncGroupHold(ctx, client, "g", source, policy.GroupHold{Hold: has}, everything))
		s.awaitHeld("u")
	})
}

func TestAGroupsHoldNeedsItsFeatureLevel(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t, sekalitest.Nodes(3), sekalitest.Set("sekali.cluster.level.max", "6"))
		err := s.DB().ConfigureQueue(t.Context(), "g", map[string]string{grouphold.EnableSetting: "true"})
		s.contains(fmt.Sprint(err), grouphold.EnableSetting)
		s.contains(fmt.Sprint(err), "needs 7")
	})
}
