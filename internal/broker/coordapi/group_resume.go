package coordapi

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/front/fronttag"
	"sekali/internal/group"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// A group that has read everything may stand before deleted offsets that had no record; see package norecords. A fetch
// there begins at the log start. But sarama first compares its offset with the log start and then resets by itself, so
// OffsetFetch gives Kafka's clients the log start too.
//
// The stored offset does not change, and sekali's own clients get that: a mirror compares it with the offsets topic.

const (
	// startsWait bounds how long one request waits for the leaders of other nodes.
	startsWait = 700 * time.Millisecond

	earliestOffset = -2 // the timestamp with which ListOffsets asks for the log start
)

// position is a group's offset in a partition. It points into a response.
type position struct {
	topic     *store.Topic // nil if it is unknown
	partition int32
	offset    *int64
	epoch     *int32
}

func (p position) tp() store.TP { return store.TP{Topic: p.topic.Name, Partition: p.partition} }

// OffsetFetchToResume is OffsetFetch with the offsets at which the consumers go on.
func (s *Handlers) OffsetFetchToResume(r *api.Request) kmsg.Response {
	resp := s.OffsetFetch(r).(*kmsg.OffsetFetchResponse)
	if r.Caller.Front() { // for which a missing offset already means the log start
		return resp
	}

	req, catalog := r.Msg.(*kmsg.OffsetFetchRequest), s.store.Catalog()
	var all []position
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; p.ErrorCode == 0 {
				all = append(all, position{catalog.ByName[t.Topic], p.Partition, &p.Offset, &p.LeaderEpoch})
			}
		}
	}
	if code := s.begin(r, req.Group, all); code != nil {
		failOneGroup(resp, code)
	}

	for n := range resp.Groups {
		g, first := &resp.Groups[n], len(all)
		for _, t := range g.Topics {
			topic := api.TopicOf(catalog, req.Version >= api.CommitByID, t.Topic, t.TopicID)
			for i := range t.Partitions {
				if p := &t.Partitions[i]; p.ErrorCode == 0 {
					all = append(all, position{topic, p.Partition, &p.Offset, &p.LeaderEpoch})
				}
			}
		}

		if fronttag.Marked(&req.Groups[0].UnknownTags) { // a description shows what is stored
			continue
		}
		if code := s.begin(r, g.Group, all[first:]); code != nil {
			g.ErrorCode, g.Topics = code.Code, nil
		}
	}

	if !r.Caller.Own() {
		s.resume(r.Caller.Context(), all)
	}
	return resp
}

// failOneGroup puts an error into a response with one group. Version 1 has it only in the partitions.
func failOneGroup(resp *kmsg.OffsetFetchResponse, code *kerr.Error) {
	resp.ErrorCode = code.Code
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			t.Partitions[i].ErrorCode = code.Code
		}
	}
}

// TxnOffsetCommitFromEither is TxnOffsetCommit for a program that may have its expected offset from a Kafka client. If
// that is the log start which stands for the stored offset, it expects the stored one. So of two transactions that name
// either, only one succeeds.
//
// Tx.Advance and the HTTP API send one partition at a time. A worker sends several, but reads the stored offsets.
func (s *Handlers) TxnOffsetCommitFromEither(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.TxnOffsetCommitRequest)
	resp := s.TxnOffsetCommit(r).(*kmsg.TxnOffsetCommitResponse)
	single := len(req.Topics) == 1 && len(req.Topics[0].Partitions) == 1
	if !single || resp.Topics[0].Partitions[0].ErrorCode != kerr.OffsetOutOfRange.Code {
		return resp
	}

	t, p := &req.Topics[0], &req.Topics[0].Partitions[0]
	topic := api.TopicOf(s.store.Catalog(), req.Version >= api.TxnCommitByID, t.Topic, t.TopicID)
	from, expects := fronttag.FromOf(&p.UnknownTags)
	if topic == nil || !expects {
		return resp
	}

	tp := group.TP{Topic: topic.Name, ID: topic.ID, Partition: p.Partition}
	in := group.FetchIn{Member: group.Member{Group: req.Group, Generation: -1}, TPs: []group.TP{tp}}
	found, code := s.fetchOffsets(in)
	stored := found[tp].Offset.Offset
	if code != nil || stored >= from {
		return resp
	}

	told := stored
	_ = s.begin(r, req.Group, []position{{topic, p.Partition, &told, new(int32)}}) // told then stays
	s.resume(r.Caller.Context(), []position{{topic, p.Partition, &told, new(int32)}})
	if told != from {
		return resp
	}

	fronttag.AttachFrom(&p.UnknownTags, stored)
	return s.TxnOffsetCommit(r)
}

// resume replaces each offset below its log start by that start, if no record lay between.
func (s *Handlers) resume(ctx context.Context, all []position) {
	ends := map[position]int64{} // of the offsets without records that follow
	topics := map[store.TP]*store.Topic{}
	for _, p := range all {
		if p.topic == nil || *p.offset < 0 {
			continue
		}
		if end := s.noRecords.Pass(p.topic.ID, p.partition, *p.offset); end > *p.offset {
			ends[p], topics[p.tp()] = end, p.topic
		}
	}
	if len(ends) == 0 {
		return
	}

	// The deletion of those offsets may have been called off, or records behind them may be deleted too.
	starts := s.logStarts(ctx, topics)
	for p, end := range ends {
		start, known := starts[p.tp()]
		if !known { // the client will compare with the next leader's start, and to begin at end skips no record
			start = end
		}

		if *p.offset < start && start <= end {
			*p.offset = start
			*p.epoch = -1 // a client would take an offset beyond the end of that epoch for a truncated log
		}
	}
}

// logStarts returns the starts of some partitions, except where the leader does not respond in time.
func (s *Handlers) logStarts(ctx context.Context, topics map[store.TP]*store.Topic) map[store.TP]int64 {
	starts := map[store.TP]int64{}
	elsewhere := map[store.TP]*store.Topic{}
	for tp, topic := range topics {
		if log, code := s.topology.Log(tp.Topic, tp.Partition, -1); code == 0 {
			starts[tp] = plog.Tiered(log).LogStart()
		} else {
			elsewhere[tp] = topic
		}
	}

	for tp, told := range s.askLeaders(ctx, elsewhere, nil) {
		starts[tp] = told.Offset
	}
	return starts
}

type listedOffsets map[store.TP]*kmsg.ListOffsetsResponseTopicPartition

// askLeaders asks for the log starts of some partitions. amend, which may be nil, completes the question about each.
// The result lacks those whose leader fails or does not respond in time.
func (s *Handlers) askLeaders(ctx context.Context, topics map[store.TP]*store.Topic,
	amend func(store.TP, *kmsg.ListOffsetsRequestTopicPartition)) listedOffsets {
	requests := map[int32]*kmsg.ListOffsetsRequest{}
	for tp, topic := range topics {
		leader := s.leaderOf(topic, tp.Partition)
		if leader < 0 {
			continue
		}

		asked := kmsg.ListOffsetsRequestTopicPartition{
			Partition: tp.Partition, CurrentLeaderEpoch: -1, Timestamp: earliestOffset}
		if amend != nil {
			amend(tp, &asked)
		}

		if requests[leader] == nil {
			requests[leader] = &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: -1}
		}
		requests[leader].Topics = append(requests[leader].Topics,
			kmsg.ListOffsetsRequestTopic{Topic: tp.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked}})
	}

	ctx, cancel := clock.WithTimeout(ctx, s.clk, startsWait)
	defer cancel()

	all := listedOffsets{}
	var mu sync.Mutex
	var asks sync.WaitGroup
	for leader, req := range requests {
		asks.Go(func() {
			told := s.askLeader(ctx, leader, req)

			mu.Lock()
			defer mu.Unlock()
			maps.Copy(all, told)
		})
	}
	asks.Wait()
	return all
}

// leaderOf returns -1 if a partition has no leader.
func (s *Handlers) leaderOf(topic *store.Topic, partition int32) int32 {
	view := s.topology.View()
	if view == nil {
		return s.store.NodeID()
	}
	if p := view.Partition(cluster.TP{Topic: topic.ID, Partition: partition}); p != nil {
		return p.Leader
	}
	return -1
}

func (s *Handlers) askLeader(ctx context.Context, node int32, req *kmsg.ListOffsetsRequest) listedOffsets {
	resp, err := s.askNode(ctx, node, req)
	if err != nil {
		return nil
	}

	told := listedOffsets{}
	for _, t := range resp.(*kmsg.ListOffsetsResponse).Topics {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; p.ErrorCode == 0 {
				told[store.TP{Topic: t.Topic, Partition: p.Partition}] = p
			}
		}
	}
	return told
}
