package adminapi

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/broker/settings"
	"sekali/internal/storage/store"
	"sekali/pidmap"
)

// topicNameValid reports whether a topic could bear this name.
func topicNameValid(name string) bool { return store.CheckName(name) == nil }

// DescribeLogDirs tells the one data directory, the size of each log in it and the room on its file system. No
// topics (null) means all; what does not exist is left out.
func (s *Handlers) DescribeLogDirs(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.DescribeLogDirsRequest)
	resp := req.ResponseKind().(*kmsg.DescribeLogDirsResponse)
	dir := kmsg.DescribeLogDirsResponseDir{Dir: s.store.Dir(), TotalBytes: -1, UsableBytes: -1}
	if total, usable, err := s.cfg.Store.FS.Free(s.store.Dir()); err == nil {
		dir.TotalBytes, dir.UsableBytes = total, usable
	}
	catalog := s.store.Catalog()
	if req.Topics == nil {
		for _, name := range slices.Sorted(maps.Keys(catalog.ByName)) {
			t := catalog.ByName[name]
			dir.Topics = append(dir.Topics, logSizes(t, wholeTopic(t)))
		}
	}
	for _, want := range req.Topics {
		if t := catalog.ByName[want.Topic]; t != nil {
			dir.Topics = append(dir.Topics, logSizes(t, want.Partitions))
		}
	}
	resp.Dirs = []kmsg.DescribeLogDirsResponseDir{dir}
	return resp
}

func wholeTopic(t *store.Topic) []int32 {
	all := make([]int32, len(t.Partitions))
	for i := range all {
		all[i] = int32(i)
	}
	return all
}

// logSizes tells the sizes of the named partitions whose logs are open here.
func logSizes(t *store.Topic, partitions []int32) kmsg.DescribeLogDirsResponseDirTopic {
	out := kmsg.DescribeLogDirsResponseDirTopic{Topic: t.Name}
	for _, i := range partitions {
		if i < 0 || int(i) >= len(t.Partitions) || t.Partitions[i] == nil {
			continue
		}
		out.Partitions = append(out.Partitions, kmsg.DescribeLogDirsResponseDirTopicPartition{
			Partition: i, Size: t.Partitions[i].Size()})
	}
	return out
}

// DescribeProducers tells what is known of the producers of partitions (KIP-664).
func (s *Handlers) DescribeProducers(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.DescribeProducersRequest)
	resp := req.ResponseKind().(*kmsg.DescribeProducersResponse)
	seen := map[partitionKey]bool{}
	for _, t := range req.Topics {
		topic := kmsg.DescribeProducersResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			at := partitionKey{t.Topic, p}
			if no := api.Again(seen[at]); no != nil {
				topic.Partitions = append(topic.Partitions, kmsg.DescribeProducersResponseTopicPartition{
					Partition: p, ErrorCode: no.Code, ErrorMessage: new(no.Why)})
				continue
			}
			seen[at] = true
			topic.Partitions = append(topic.Partitions, s.describeProducers(t.Topic, p))
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

func (s *Handlers) describeProducers(topic string, partition int32) kmsg.DescribeProducersResponseTopicPartition {
	out := kmsg.DescribeProducersResponseTopicPartition{Partition: partition}
	if !topicNameValid(topic) {
		out.ErrorCode, out.ErrorMessage = kerr.InvalidTopicException.Code, new(kerr.InvalidTopicException.Description)
		return out
	}
	if code := s.topology.CheckReplica(topic, partition); code != 0 {
		out.ErrorCode, out.ErrorMessage = code, new(kerr.TypedErrorForCode(code).Description)
		return out
	}
	l, err := s.store.Partition(store.TP{Topic: topic, Partition: partition})
	if err == nil {
		err = l.Err()
	}
	if err != nil {
		out.ErrorCode, out.ErrorMessage = api.CodeOf(err), new(err.Error())
		return out
	}
	l.Producers(func(p pidmap.Producer) bool {
		active := kmsg.DescribeProducersResponseTopicPartitionActiveProducer{
			ProducerID: p.PID, ProducerEpoch: int32(p.Epoch), LastSequence: -1, LastTimestamp: p.LastTime,
			CoordinatorEpoch: p.CoordEpoch, CurrentTxnStartOffset: p.TxnFirst}
		if p.N > 0 {
			active.LastSequence = p.Stamps[p.N-1].LastSeq
		}
		out.ActiveProducers = append(out.ActiveProducers, active)
		return true
	})
	return out
}

// ListPartitionReassignments answers that nothing moves on a single node: partitions have one place.
func (s *Handlers) ListPartitionReassignments(r *api.Request) kmsg.Response {
	resp := r.Msg.ResponseKind().(*kmsg.ListPartitionReassignmentsResponse)
	if s.clustered {
		s.listOnCluster(r, r.Msg.(*kmsg.ListPartitionReassignmentsRequest), resp)
	}
	return resp
}

// DescribeTopicPartitions tells topics and partitions in pieces (KIP-966): topics sorted by name, at most so many
// partitions as the request and the node allow, and a cursor where to go on. No topics mean all. A cursor that cannot
// be is answered with 42 for each topic asked for.
func (s *Handlers) DescribeTopicPartitions(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.DescribeTopicPartitionsRequest)
	resp := req.ResponseKind().(*kmsg.DescribeTopicPartitionsResponse)
	catalog := s.store.Catalog()
	all := len(req.Topics) == 0
	var names []string
	for _, t := range req.Topics {
		names = append(names, t.Topic)
	}
	if c := req.Cursor; c != nil && (c.Partition < 0 || !all && !slices.Contains(names, c.Topic)) {
		for _, name := range names {
			resp.Topics = append(resp.Topics, kmsg.DescribeTopicPartitionsResponseTopic{
				Topic: new(name), ErrorCode: kerr.InvalidRequest.Code, AuthorizedOperations: api.NoOperations})
		}
		return resp
	}
	if all {
		names = slices.Collect(maps.Keys(catalog.ByName))
	}
	slices.Sort(names)
	names = slices.Compact(names)
	left := int(max(min(req.ResponsePartitionLimit, settings.DescribePartitionsMax), 1))
	for _, name := range names {
		first := 0
		if c := req.Cursor; c != nil {
			if name < c.Topic {
				continue
			}
			if name == c.Topic {
				first = int(c.Partition)
			}
		}
		if left == 0 {
			resp.NextCursor = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: name, Partition: int32(first)}
			return resp
		}
		t := catalog.ByName[name]
		if t == nil {
			unknown := unknownTopicPartitions(name)
			if r.Unsure() && topicNameValid(name) {
				unknown.ErrorCode = kerr.LeaderNotAvailable.Code
			}
			resp.Topics = append(resp.Topics, unknown)
			continue
		}
		out, next := describedPartitions(r.Snapshot().Topic(t), first, left)
		r.Snapshot().AddEligible(&out)
		resp.Topics = append(resp.Topics, out)
		if out.ErrorCode == 0 && len(out.Partitions) == left && next < len(t.Partitions) {
			resp.NextCursor = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: name, Partition: int32(next)}
			return resp
		}
		left -= len(out.Partitions)
	}
	return resp
}

func unknownTopicPartitions(name string) kmsg.DescribeTopicPartitionsResponseTopic {
	code := kerr.UnknownTopicOrPartition.Code
	if !topicNameValid(name) {
		code = kerr.InvalidTopicException.Code
	}
	return kmsg.DescribeTopicPartitionsResponseTopic{Topic: &name, ErrorCode: code,
		IsInternal: store.IsInternalName(name), AuthorizedOperations: api.TopicOperations}
}

// describedPartitions tells at most most partitions of a topic from first on, and where to go on.
func describedPartitions(meta kmsg.MetadataResponseTopic, first, most int) (
	kmsg.DescribeTopicPartitionsResponseTopic, int) {
	out := kmsg.DescribeTopicPartitionsResponseTopic{Topic: meta.Topic, TopicID: meta.TopicID,
		ErrorCode: meta.ErrorCode, IsInternal: meta.IsInternal, AuthorizedOperations: api.TopicOperations}
	first = min(first, len(meta.Partitions))
	next := min(first+most, len(meta.Partitions))
	for _, p := range meta.Partitions[first:next] {
		out.Partitions = append(out.Partitions, kmsg.DescribeTopicPartitionsResponseTopicPartition{
			ErrorCode: p.ErrorCode, Partition: p.Partition, LeaderID: p.Leader, LeaderEpoch: p.LeaderEpoch,
			Replicas: p.Replicas, ISR: p.ISR, OfflineReplicas: p.OfflineReplicas,
			EligibleLeaderReplicas: []int32{}, LastKnownELR: []int32{}})
	}
	return out, next
}
