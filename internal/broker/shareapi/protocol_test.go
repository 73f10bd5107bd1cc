package shareapi_test

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/share"
	"sekali/internal/testkit/bubble"
	"sekali/sekalitest"
)

func TestSessions(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t, sekalitest.Set("group.share.max.share.sessions", "1"))
		s.put(0, 4)
		w := s.worker("a")
		s.expect(w.ack(span(0, 0, accept)), "INVALID_SHARE_SESSION_EPOCH")
		s.expect(w.poll(span(0, 0, accept)), "INVALID_REQUEST")
		s.expect(w.poll(), "SHARE_SESSION_NOT_FOUND")
		s.expect(s.worker("").poll(), "INVALID_REQUEST")
		w.epoch = 0
		s.expect(w.fetch(3), "0-2:1")
		w.epoch = 7
		s.expect(w.poll(), "INVALID_SHARE_SESSION_EPOCH")
		s.expect(s.worker("b").poll(), "SHARE_SESSION_LIMIT_REACHED")

		successor := s.worker("a") // it keeps the locks, whatever becomes of the first connection
		s.expect(successor.fetch(0), "")
		s.must(w.conn.Close())
		forget := successor.request(1, 0)
		forget.ForgottenTopicsData = []kmsg.ShareFetchRequestForgottenTopicsData{{TopicID: s.id, Partitions: []int32{0}}}
		s.expect(successor.begin(forget)(), "")
		successor.epoch = -1
		s.expect(successor.ack(span(1, 1, accept)), "")
		s.expect(s.worker("b").poll(), "0-0:2 2-2:2 3-3:1")
	})
}

func TestAcknowledgements(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t)
		s.put(0, 6)
		w := s.worker("a")
		s.expect(w.fetch(5), "0-4:1")
		s.expect(s.worker("b").fetch(1), "5-5:1")
		for _, bad := range [][]acks{
			{span(0, 2, accept, accept)}, {span(0, 0)}, {span(0, 0, 5)}, {span(0, 0, -1)}, {span(0, 0, renew)},
			{span(1, 0, accept)}, {span(-1, 0, accept)}, {span(0, math.MaxInt64, accept)},
			{span(0, 1, accept), span(1, 2, accept)},
		} {
			s.expect(w.poll(bad...), "INVALID_REQUEST")
		}
		s.expect(w.poll(span(0, 0, accept), span(5, 5, accept)), "INVALID_RECORD_STATE")
		s.expect(w.poll(span(0, 1<<60, accept)), "INVALID_RECORD_STATE")
		s.expect(s.progress(), "start 0 lag 6")
		s.expect(w.ack(span(0, 4, accept, release, release, renew, reject)), "")
		s.expect(w.poll(span(3, 3, accept)), "1-2:2")
		s.expect(s.progress(), "start 1 lag 3")
		renewal := w.request(1, 0)
		renewal.IsRenewAck = true
		s.expect(w.begin(renewal)(), "INVALID_REQUEST")
	})
}

func TestLimitsOfAFetch(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t)
		s.put(0, 3, 3, 3, 3)
		w := s.worker("a")
		rounded, small := w.request(4, 0), w.request(100, 0)
		rounded.ShareAcquireMode, small.MaxBytes = 0, 1
		s.expect(w.begin(rounded)(), "0-5:1")
		two := len(w.last.Topics[0].Partitions[0].Records)
		s.expect(w.begin(small)(), "6-8:1")
		if one := len(w.last.Topics[0].Partitions[0].Records); one == 0 || two != 2*one {
			t.Errorf("%d bytes for one batch and %d for two", one, two)
		}
		w.partition = 9
		s.expect(w.poll(), "9-11:1 UNKNOWN_TOPIC_OR_PARTITION")
	})
}

func TestPartitionsTakeTurns(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t)
		_, err := s.admin().UpdatePartitions(t.Context(), 2, "t")
		s.must(err)
		s.put(0, 9)
		s.put(1, 9)
		w := s.worker("a")
		s.expect(w.fetch(0), "")
		w.partition = 1
		for _, want := range []string{"0-0:1", "0-0:1", "1-1:1", "1-1:1"} {
			s.expect(w.fetch(1), want)
		}
	})
}

func TestStartByDuration(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t)
		s.configure("share.auto.offset.reset", "by_duration:PT1H")
		old := &kgo.Record{Topic: "t", Timestamp: time.Now().Add(-2 * time.Hour)}
		s.must(s.client().ProduceSync(t.Context(), old, &kgo.Record{Topic: "t"}).FirstErr())
		s.expect(s.worker("a").poll(), "1-1:1")
	})
}

func TestMembersAndOffsets(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t)
		s.put(0, 5)
		reset := func() string {
			return name(ask[*kmsg.AlterShareGroupOffsetsResponse](s, 1, &kmsg.AlterShareGroupOffsetsRequest{GroupID: "g",
				Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: "t",
					Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 3}}}}}).ErrorCode)
		}
		remove := func() string {
			return name(ask[*kmsg.DeleteShareGroupOffsetsResponse](s, 1, &kmsg.DeleteShareGroupOffsetsRequest{GroupID: "g",
				Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "t"}}}).ErrorCode)
		}
		s.expect(remove(), "GROUP_ID_NOT_FOUND")
		s.expect(name(s.heartbeat("a", 1).ErrorCode), "GROUP_ID_NOT_FOUND")
		s.expect(reset()+s.progress(), "start 3 lag 2")
		s.expect(name(s.heartbeat("a", 0).ErrorCode), "INVALID_REQUEST")
		s.expect(name(s.heartbeat("a", 1).ErrorCode), "UNKNOWN_MEMBER_ID")
		s.expect(name(s.heartbeat("a", 0, "t").ErrorCode), "")
		s.expect(name(s.heartbeat("a", 99).ErrorCode), "FENCED_MEMBER_EPOCH")
		g := ask[*kmsg.ShareGroupDescribeResponse](s, 1,
			&kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{"g"}}).Groups[0]
		s.expect(fmt.Sprint(g.GroupState, " ", g.Assignor, g.Members[0].Assignment.TopicPartitions[0].Partitions),
			"Stable simple[0]")
		s.expect(reset()+" "+remove(), "NON_EMPTY_GROUP NON_EMPTY_GROUP")
		s.heartbeat("a", -1)

		before := s.worker("a")
		s.expect(before.fetch(1), "3-3:1")
		s.expect(reset()+s.worker("b").fetch(1), "3-3:1")
		s.expect(before.ack(span(3, 3, accept)), "INVALID_RECORD_STATE")
		s.expect(remove()+s.progress(), "")
	})
}

// transaction begins one with a record in the topic.
func (s *site) transaction(id string) *kgo.Client {
	c := s.client(kgo.TransactionalID(id))
	s.must(c.BeginTransaction())
	s.must(c.ProduceSync(s.t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
	return c
}

func TestOnlyCommittedRecordsAreDelivered(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t)
		s.configure("share.isolation.level", "read_committed")
		aborted, committed, w := s.transaction("x"), s.transaction("y"), s.worker("a")
		s.must(committed.EndTransaction(t.Context(), kgo.TryCommit))
		s.expect(w.poll(), "")
		s.must(aborted.EndTransaction(t.Context(), kgo.TryAbort))
		s.expect(w.fetch(9), "1-1:1")
		s.must(s.transaction("x").EndTransaction(t.Context(), kgo.TryCommit))
		s.expect(w.fetch(9, span(1, 1, accept)), "4-4:1")
		s.expect(w.poll(span(4, 4, accept))+s.progress(), "start 6 lag 0")
	})
}

var authorized = []sekalitest.Option{
	sekalitest.Set("authorizer.class.name", "acl"), sekalitest.Set("allow.everyone.if.no.acl.found", "true")}

func (s *site) deny(topic string) {
	_, err := s.admin().CreateACLs(s.t.Context(), kadm.NewACLs().Topics(topic).Allow("User:other").AllowHosts().
		Operations(kadm.OpAll).ResourcePatternType(kadm.ACLPatternLiteral))
	s.must(err)
}

func TestClaims(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t, slices.Concat(authorized, []sekalitest.Option{sekalitest.Topic("secret", 1)})...)
		s.deny("secret")
		s.configure("share.isolation.level", "read_committed")
		s.put(0, 3)
		w := s.worker("a")
		s.expect(w.fetch(3), "0-2:1")
		txn := s.transaction("x")
		pid, epoch, err := txn.ProducerID(t.Context())
		s.must(err)
		version := int16(4) // the last of transaction version 1
		claim := func(member, receipts string, topics ...string) string {
			req := &kmsg.TxnOffsetCommitRequest{Version: version, TransactionalID: "x", Group: "g", ProducerID: pid,
				ProducerEpoch: epoch, Generation: 1, MemberID: member}
			for _, topic := range topics {
				req.Topics = append(req.Topics, kmsg.TxnOffsetCommitRequestTopic{Topic: topic,
					Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Metadata: &receipts}}})
			}
			return name(ask[*kmsg.TxnOffsetCommitResponse](s, 1, req).Topics[0].Partitions[0].ErrorCode)
		}
		s.expect(claim(share.ClaimMember, "2:1", "t"), "UNSUPPORTED_VERSION")
		version++
		s.expect(claim(share.ClaimMember, "2:1", "t", "missing"), "UNKNOWN_TOPIC_OR_PARTITION")
		s.expect(claim(share.ClaimMember, "2:1", "t", "secret"), "TOPIC_AUTHORIZATION_FAILED")
		s.expect(claim(share.DeadMember, "2:1", "t"), "GROUP_ID_NOT_FOUND")
		s.expect(claim("a", "2:1", "t"), "GROUP_ID_NOT_FOUND")
		s.expect(claim(share.ClaimMember, "2:1,0:2", "t"), "ILLEGAL_GENERATION")
		s.expect(claim(share.ClaimMember, "2", "t"), "INVALID_REQUEST")
		s.expect(claim(share.ClaimMember, "0-1:1", "t"), "")
		s.expect(w.poll(span(0, 2, release)), "2-2:2")
		s.must(txn.EndTransaction(t.Context(), kgo.TryCommit))
		s.await("start 2 lag 3", s.progress)
	})
}

func TestASessionLosesATopicWithItsACL(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t, authorized...)
		s.put(0, 2)
		w := s.worker("a")
		s.expect(w.fetch(1), "0-0:1")
		s.deny("t")
		unnamed := w.request(1, 0)
		unnamed.Topics = nil
		s.expect(w.begin(unnamed)(), "TOPIC_AUTHORIZATION_FAILED")
		s.expect(s.progress(), "")
	})
}

func TestAThrottledFetchUsesNoDelivery(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t)
		s.put(0, 2000, 1)
		quota := func(remove bool) {
			resp := ask[*kmsg.AlterClientQuotasResponse](s, 1, &kmsg.AlterClientQuotasRequest{
				Entries: []kmsg.AlterClientQuotasRequestEntry{{Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user"}},
					Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: "consumer_byte_rate", Value: 100, Remove: remove}}}}})
			s.must(kerr.ErrorForCode(resp.Entries[0].ErrorCode))
		}
		quota(false)
		w := s.worker("a")
		s.expect(w.fetch(2000), "0-1999:1")
		if s.expect(w.fetch(1, span(0, 1999, accept)), ""); w.last.ThrottleMillis == 0 {
			t.Error("no throttle time")
		}
		quota(true)
		s.expect(s.worker("b").fetch(1), "2000-2000:1")
		s.expect(s.progress(), "start 2000 lag 1")
	})
}
