package adminapi

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/front/fronttag"
	"sekali/internal/protect"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/tier/whole"
)

// Timestamps of ListOffsets that are questions of their own, each from the version that knows it on.
const (
	latestOffset   = -1
	earliestOffset = -2
	maxTimestamp   = -3 // version 7 (KIP-734)
	earliestLocal  = -4 // version 8 (KIP-405)
	latestTiered   = -5 // version 9 (KIP-1005)
	earliestUpload = -6 // version 11 (KIP-1023)
)

// timestampSince maps the questions to the first version that knows them.
var timestampSince = map[int64]int16{
	latestOffset: 1, earliestOffset: 1, maxTimestamp: 7, earliestLocal: 8, latestTiered: 9, earliestUpload: 11,
}

// partitionKey names a partition within one request.
type partitionKey struct {
	topic     string
	partition int32
}

// ListOffsets finds offsets by time, or the ends of logs. What is not visible to the request's isolation level is
// not told.
func (s *Handlers) ListOffsets(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.ListOffsetsRequest)
	resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
	ctx, cancel := s.bucketContext(req.TimeoutMillis)
	defer cancel()
	count := map[partitionKey]int{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			count[partitionKey{t.Topic, p.Partition}]++
		}
	}
	for _, t := range req.Topics {
		topic := kmsg.ListOffsetsResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			out := kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition, Timestamp: -1, Offset: -1, LeaderEpoch: -1}
			switch since, known := timestampSince[p.Timestamp]; {
			case count[partitionKey{t.Topic, p.Partition}] > 1:
				out.ErrorCode = kerr.InvalidRequest.Code
			case p.Timestamp < 0 && (!known || req.Version < since):
				out.ErrorCode = kerr.UnsupportedVersion.Code
			case s.clustered && fronttag.Marked(&t.UnknownTags) && !s.confirmLeader(t.Topic, p.Partition):
				out.ErrorCode = kerr.NotLeaderForPartition.Code
			default:
				s.listOffset(ctx, &out, t.Topic, &p, req)
				s.watchTail(r, t.Topic, &p, &out)
				s.attachCopies(&out, t.Topic, &req.UnknownTags)
				s.attachIntact(ctx, &out, req)
				s.attachIDFloor(&out, t.Topic, &req.UnknownTags)
			}
			if out.ErrorCode == kerr.OffsetNotAvailable.Code && req.Version < offsetNotAvailableVersion {
				out.ErrorCode = kerr.LeaderNotAvailable.Code
			}
			topic.Partitions = append(topic.Partitions, out)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

// listOffset answers one partition. Nothing found is no error: offset and timestamp stay -1.
func (s *Handlers) listOffset(ctx context.Context, out *kmsg.ListOffsetsResponseTopicPartition, topic string,
	p *kmsg.ListOffsetsRequestTopicPartition, req *kmsg.ListOffsetsRequest) {
	l, code := s.topology.Log(topic, p.Partition, p.CurrentLeaderEpoch)
	follows := code == kerr.NotLeaderForPartition.Code && req.ReplicaID == api.DebugReplica
	if follows {
		l, code = s.topology.FollowedLog(topic, p.Partition, p.CurrentLeaderEpoch)
	}
	if code != 0 {
		out.ErrorCode = code
		return
	}
	if err := l.Err(); err != nil {
		out.ErrorCode = api.CodeOf(err)
		return
	}
	lags := !follows && !s.topology.Settled(l) // a new leader's end of what is visible may lie below the last one's
	w := s.core.Whole(l)
	at := w.Offsets()
	limit := at.High
	if req.IsolationLevel != 0 {
		limit = at.Stable
	}
	var offset, ms int64
	var err error
	switch p.Timestamp {
	case latestOffset:
		if lags {
			out.ErrorCode = kerr.OffsetNotAvailable.Code
			return
		}
		out.Offset, out.LeaderEpoch = limit, s.epochOf(w, at.End, at.End)
		return
	case earliestOffset, earliestLocal:
		if p.Timestamp == earliestLocal {
			at.Start = max(at.Start, l.Offsets().Start)
		}
		out.Offset, out.LeaderEpoch = at.Start, s.epochOf(w, at.Start, at.End)
		return
	case latestTiered, earliestUpload:
		s.listTierEnd(out, w, p.Timestamp)
		return
	case maxTimestamp:
		offset, ms, err = w.OffsetOfMaxTime(ctx)
	default:
		offset, ms, err = w.OffsetForTime(ctx, p.Timestamp)
	}
	if err != nil {
		out.ErrorCode = api.CodeOf(err)
		return
	}
	switch found := offset >= 0 && offset < limit; {
	case lags && (!found || p.Timestamp == maxTimestamp):
		out.ErrorCode = kerr.OffsetNotAvailable.Code
	case found:
		out.Offset, out.Timestamp, out.LeaderEpoch = offset, ms, s.epochOf(w, offset, at.End)
	}
}

// epochOf is the leader epoch under which the record at offset was written; of the log end the present one.
func (s *Handlers) epochOf(w whole.Log, offset, end int64) int32 {
	if offset < end {
		return w.EpochAt(offset)
	}
	return s.topology.Epoch(w.Local)
}

// OffsetForLeaderEpoch tells the end of an epoch: the largest epoch not above the one asked for and the start of
// the next one, or the log end (KIP-101, KIP-279). Consumers learn by it that a log was cut.
func (s *Handlers) OffsetForLeaderEpoch(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.OffsetForLeaderEpochRequest)
	resp := req.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
	ctx, cancel := s.bucketContext(0)
	defer cancel()
	for _, t := range req.Topics {
		topic := kmsg.OffsetForLeaderEpochResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			out := kmsg.OffsetForLeaderEpochResponseTopicPartition{Partition: p.Partition, LeaderEpoch: -1, EndOffset: -1}
			l, code := s.topology.Log(t.Topic, p.Partition, p.CurrentLeaderEpoch)
			if code == 0 {
				code = api.CodeOf(l.Err())
			}
			if out.ErrorCode = code; code == 0 {
				var err error
				out.LeaderEpoch, out.EndOffset, err = s.core.Whole(l).EpochEnd(ctx, p.LeaderEpoch)
				out.ErrorCode = api.CodeOf(err)
				if !s.topology.Leads(l) { // it may have been truncated meanwhile
					out.ErrorCode, out.LeaderEpoch, out.EndOffset = kerr.NotLeaderForPartition.Code, -1, -1
				}
			}
			topic.Partitions = append(topic.Partitions, out)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

// deleteToHigh asks DeleteRecords for everything that is visible.
const deleteToHigh = -1

// DeleteRecords raises log starts (KIP-107). The new start is durable before the answer; segments go later.
func (s *Handlers) DeleteRecords(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.DeleteRecordsRequest)
	resp := req.ResponseKind().(*kmsg.DeleteRecordsResponse)
	s.core.Trims.Pass()

	// A node that lags would not know of a protection that was acknowledged before this request. A mirror trims only
	// its own topics, which are not protected.
	var stale error
	if r.Mirror == "" {
		stale = s.store.CatchUp(context.Background())
	}

	var all api.Fanout[store.TP]
	for _, t := range req.Topics {
		outs := make([]kmsg.DeleteRecordsResponseTopicPartition, len(t.Partitions))
		for i, p := range t.Partitions {
			outs[i].Partition, outs[i].LowWatermark = p.Partition, -1
			all.Go(store.TP{Topic: t.Topic, Partition: p.Partition}, func() {
				low, code := s.deleteRecords(r.Mirror, stale, &t, &outs[i], p.Offset)
				if outs[i].ErrorCode = code; code == 0 {
					outs[i].LowWatermark = low
				}
			})
		}
		resp.Topics = append(resp.Topics, kmsg.DeleteRecordsResponseTopic{Topic: t.Topic, Partitions: outs})
	}
	all.Wait()
	if s.clustered {
		s.awaitStarts(resp, req.TimeoutMillis)
	}
	return resp
}

// deleteRecords trims the partition of out. stale, unless nil, is why the catalog may be out of date.
func (s *Handlers) deleteRecords(mirror string, stale error, asked *kmsg.DeleteRecordsRequestTopic,
	out *kmsg.DeleteRecordsResponseTopicPartition, offset int64) (low int64, code int16) {
	topic, partition := asked.Topic, out.Partition
	l, code := s.topology.Log(topic, partition, -1)
	if code != 0 {
		return 0, code
	}
	if id, _ := plog.Tiered(l).Partition(); !fronttag.AllowsTopicID(&asked.UnknownTags, id) {
		return 0, kerr.UnknownTopicID.Code
	}
	t := s.store.Catalog().ByName[topic]
	switch {
	case t == nil:
		return 0, kerr.UnknownTopicOrPartition.Code // deleted meanwhile
	case t.Internal:
		return 0, kerr.InvalidTopicException.Code
	case t.Config.Mirror != mirror:
		return 0, checkOwner(t.Config.Mirror, mirror).Code
	case t.Config.Compact && !t.Config.Delete && mirror == "":
		return 0, kerr.PolicyViolation.Code
	case l.Err() != nil:
		return 0, api.CodeOf(l.Err())
	}
	lags := !s.topology.Settled(l)
	at := plog.Tiered(l).Offsets()
	if lags && (offset == deleteToHigh || offset > at.High) {
		return 0, kerr.LeaderNotAvailable.Code
	}
	if offset == deleteToHigh {
		offset = at.High
	}
	if offset < 0 || offset > at.High {
		return 0, kerr.OffsetOutOfRange.Code
	}
	if offset > at.Start {
		if stale != nil {
			return 0, api.CodeOf(stale)
		}
		if protect.On(t.Config.Set) {
			// The response has no message, so a stock client's user finds the reason only in the log.
			s.complaints.Warn("a trim was rejected", "reason", protect.Trim(topic, partition, offset))
			if fronttag.Marked(&asked.UnknownTags) {
				fronttag.Mark(&out.UnknownTags)
			}
			return 0, kerr.PolicyViolation.Code
		}
		if s.topology.NeedsAbsentNode(t, partition) {
			return 0, kerr.NotEnoughReplicas.Code
		}
		if err := s.core.Tier().DeleteBefore(t, l, offset); err != nil {
			return 0, api.CodeOf(err)
		}
		if mirror == "" { // a mirror follows its source's retention, and shortens its journal all the time
			s.log.Info("records deleted by request", "topic", topic, "partition", partition, "first_offset", at.Start,
				"last_offset", offset-1)
		}
	}
	return plog.Tiered(l).LogStart(), 0
}

// offsetNotAvailableVersion is the first version of ListOffsets that knows that code (KIP-207).
const offsetNotAvailableVersion = 5
