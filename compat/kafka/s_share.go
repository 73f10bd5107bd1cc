package main

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/testkit/rawclient"
)

// The types of an acknowledgement.
const (
	ackAccept = iota + 1
	ackRelease
	ackReject
	ackRenew
)

var shareRows = []tableRow{
	{"no group", func(a *actor) {
		a.describeShare().shareOffsets().deleteShareOffsets(a.topic)
		a.shareHeartbeat("x", 1)
		a.shareHeartbeat("x", 0)
		a.shareHeartbeat("", 0, a.topic)
	}},
	{"members", func(a *actor) {
		a.queue().describeShare().shareHeartbeat("x", 0, a.topic)
		a.describeShare().resetShare(a.topic, 0, 1).deleteShareOffsets(a.topic).deleteGroups(2, a.id)
		a.shareHeartbeat("y", 1)
		a.shareHeartbeat("x", 99)
		a.shareHeartbeat("x", -1)
		a.describeShare().deleteGroups(2, a.id)
		a.describeShare()
	}},
	{"consumer group", func(a *actor) {
		a.plainCommit(a.id, 0)
		a.describeShare().resetShare(a.topic, 0, 0).deleteShareOffsets(a.topic).shareHeartbeat("x", 0, a.topic)
	}},
	{"offsets", func(a *actor) {
		a.queue().resetShare(a.topic, 0, 4).shareOffsets().resetShare(a.topic, 9, 0).resetShare("no-such-topic", 0, 0)
		a.deleteShareOffsets("no-such-topic").deleteShareOffsets(a.topic).shareOffsets()
	}},
	{"acknowledgements", func(a *actor) {
		x := a.queue().session("x").take(6).ack(0, 3, ackAccept, ackRelease, ackReject, ackRenew)
		a.shareOffsets()
		x.take(6).ack(1, 1, ackAccept).ack(3, 5, ackAccept).ack(3, 5, ackAccept)
		a.shareOffsets()
	}},
	{"bad acknowledgements", func(a *actor) {
		a.queue().session("x").take(3).ack(2, 1, ackAccept).ack(0, 2, ackAccept, ackAccept).ack(0, 0, 9).ack(0, 0).
			ack(50, 50, ackAccept)
		a.session("y").take(3).ack(0, 2, ackAccept)
	}},
	{"delivery limit", func(a *actor) {
		x := a.queue().resetShare(a.topic, 0, 5).session("x")
		for range 5 {
			x.take(1).ack(5, 5, ackRelease)
		}
		a.shareOffsets()
	}},
	{"sessions", func(a *actor) {
		x := a.queue().session("x")
		x.at(1).take(1).at(1).ack(0, 0, ackAccept).at(0).ack(0, 0, ackAccept)
		x.at(0).take(6).at(99).take(1).at(99).ack(0, 0, ackAccept).at(-1).ack(0, 2, ackAccept)
		a.session("y").take(6)
	}},
}

// queue makes the row's group a share group that has two batches of three records before it.
func (a *actor) queue() *actor {
	for range 2 {
		a.s.must(produced(ask[*kmsg.ProduceResponse](a.s, rawclient.Produce(9, a.topic, 0, plain(3).bytes()))))
	}
	a.assignable()
	a.s.until(func() bool { return slices.Equal(a.alterShare(a.topic, 0, 0), []int16{0, 0}) })
	return a
}

// answer is ask for a request that both brokers must respond to.
func answer[T kmsg.Response](s *side, r kmsg.Request) T {
	resp, ok := ask[T](s, r)
	if !ok {
		s.must(fmt.Errorf("%s: %s", kmsg.NameForKey(r.Key()), s.failure))
	}
	return resp
}

func (a *actor) shareHeartbeat(member string, epoch int32, topics ...string) {
	resp := answer[*kmsg.ShareGroupHeartbeatResponse](a.s, &kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: a.id, MemberID: member, MemberEpoch: epoch, SubscribedTopicNames: topics})
	a.see(fmt.Sprintf("heartbeat of %q at %d", member, epoch), "code %d, member %t", resp.ErrorCode, resp.MemberEpoch > 0)
}

func (a *actor) describeShare() *actor {
	g := answer[*kmsg.ShareGroupDescribeResponse](a.s,
		&kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{a.id}}).Groups[0]
	text := fmt.Sprintf("code %d, %q, %q", g.ErrorCode, g.GroupState, g.Assignor)
	for _, m := range g.Members {
		text += fmt.Sprint(", ", m.MemberID, m.SubscribedTopicNames)
	}
	a.see("describe", "%s", text)
	return a
}

func (a *actor) shareOffsets() *actor {
	g := answer[*kmsg.DescribeShareGroupOffsetsResponse](a.s, &kmsg.DescribeShareGroupOffsetsRequest{Version: 1,
		Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: a.id,
			Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: a.topic, Partitions: []int32{0}}}}},
	}).Groups[0]
	text := fmt.Sprint("code ", g.ErrorCode)
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			text += fmt.Sprintf(", code %d, start %d, lag %d", p.ErrorCode, p.StartOffset, p.Lag)
		}
	}
	a.see("offsets", "%s", text)
	return a
}

// alterShare returns the codes of the response and of its partitions.
func (a *actor) alterShare(topic string, partition int32, start int64) []int16 {
	resp := answer[*kmsg.AlterShareGroupOffsetsResponse](a.s, &kmsg.AlterShareGroupOffsetsRequest{GroupID: a.id,
		Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: topic,
			Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: partition, StartOffset: start}}}}})
	codes := []int16{resp.ErrorCode}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			codes = append(codes, p.ErrorCode)
		}
	}
	return codes
}

func (a *actor) resetShare(topic string, partition int32, start int64) *actor {
	a.see("reset", "codes %v", a.alterShare(topic, partition, start))
	return a
}

func (a *actor) deleteShareOffsets(topic string) *actor {
	resp := answer[*kmsg.DeleteShareGroupOffsetsResponse](a.s, &kmsg.DeleteShareGroupOffsetsRequest{GroupID: a.id,
		Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topic}}})
	codes := []int16{resp.ErrorCode}
	for _, t := range resp.Topics {
		codes = append(codes, t.ErrorCode)
	}
	a.see("delete offsets", "codes %v", codes)
	return a
}

// shareSession reads partition 0 of the row's topic.
type shareSession struct {
	a     *actor
	name  string
	epoch int32 // of the next request
}

func (a *actor) session(name string) *shareSession { return &shareSession{a: a, name: name} }

func (x *shareSession) at(epoch int32) *shareSession {
	x.epoch = epoch
	return x
}

// take fetches until it gets records or an error. It lists them singly, since brokers may cut the ranges differently.
func (x *shareSession) take(records int32) *shareSession {
	var got []string
	x.a.s.until(func() bool {
		resp := answer[*kmsg.ShareFetchResponse](x.a.s, &kmsg.ShareFetchRequest{Version: 2, GroupID: &x.a.id,
			MemberID: &x.name, ShareSessionEpoch: x.epoch, MaxWaitMillis: 500, MinBytes: 1, MaxBytes: 1 << 20,
			MaxRecords: records, BatchSize: records, ShareAcquireMode: 1, Topics: []kmsg.ShareFetchRequestTopic{
				{TopicID: x.a.s.idOf(x.a.topic), Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}}})
		x.epoch++
		if resp.ErrorCode != 0 {
			got = append(got, kerr.TypedErrorForCode(resp.ErrorCode).Message)
		}
		for _, t := range resp.Topics {
			for _, r := range t.Partitions[0].AcquiredRecords {
				for offset := r.FirstOffset; offset <= r.LastOffset; offset++ {
					got = append(got, fmt.Sprint(offset, ":", r.DeliveryCount))
				}
			}
		}
		return got != nil
	})
	x.a.see(x.name+" fetches", "%v", got)
	return x
}

func (x *shareSession) ack(first, last int64, types ...int8) *shareSession {
	batches := []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
		{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}}
	resp := answer[*kmsg.ShareAcknowledgeResponse](x.a.s, &kmsg.ShareAcknowledgeRequest{Version: 2, GroupID: &x.a.id,
		MemberID: &x.name, ShareSessionEpoch: x.epoch, IsRenewAck: slices.Contains(types, ackRenew),
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: x.a.s.idOf(x.a.topic),
			Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: batches}}}}})
	x.epoch++
	codes := []int16{resp.ErrorCode}
	for _, t := range resp.Topics {
		codes = append(codes, t.Partitions[0].ErrorCode)
	}
	x.a.see(fmt.Sprintf("%s acknowledges %d-%d as %v", x.name, first, last, types), "codes %v", codes)
	return x
}
