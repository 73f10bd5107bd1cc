package adminapi

import (
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/front/fronttag"
	"sekali/internal/storage/store"
)

// reserved reports whether clients may neither create nor delete a topic of this name: coordinators make theirs, and
// one name is taken in every Kafka cluster.
func reserved(name string) bool { return store.IsInternalName(name) || name == "__cluster_metadata" }

// Metadata tells the node, its topics and their partitions. A named topic that does not exist is created if the
// node and the request allow it. The response then describes it, so that a client which does not ask twice can write.
// Only if the topic was deleted before does the response say that it is unknown, as Kafka's always does: whoever looks
// whether a topic is gone creates it again, but must first see that it was gone.
func (s *Handlers) Metadata(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.MetadataRequest)
	resp := req.ResponseKind().(*kmsg.MetadataResponse)
	resp.ClusterID = &s.clusterID
	resp.Brokers, resp.ControllerID = r.Snapshot().MetadataBrokers(), r.Snapshot().Controller()
	resp.AuthorizedOperations = api.NoOperations
	if req.IncludeClusterAuthorizedOperations {
		resp.AuthorizedOperations = api.ClusterOperations
	}
	resp.Topics = s.metadataTopics(r, req)
	if fronttag.Marked(&req.UnknownTags) {
		s.tagTopics(resp.Topics)
	}
	if req.IncludeTopicAuthorizedOperations {
		for i := range resp.Topics {
			resp.Topics[i].AuthorizedOperations = api.TopicOperations
		}
	}
	return resp
}

func (s *Handlers) metadataTopics(r *api.Request, req *kmsg.MetadataRequest) []kmsg.MetadataResponseTopic {
	if req.Topics == nil || req.Version == 0 && len(req.Topics) == 0 {
		return s.allTopics(r)
	}
	if req.Version < 12 && slices.ContainsFunc(req.Topics, func(t kmsg.MetadataRequestTopic) bool {
		return t.Topic == nil || t.TopicID != store.TopicID{}
	}) {
		return refusedTopics(req.Topics)
	}
	create := s.settings.Current().AutoCreate && (req.Version < 4 || req.AllowAutoTopicCreation)
	topics := make([]kmsg.MetadataResponseTopic, 0, len(req.Topics))
	names, ids := map[string]bool{}, map[store.TopicID]bool{}
	for _, t := range req.Topics {
		if id := store.TopicID(t.TopicID); id != (store.TopicID{}) {
			if !ids[id] {
				ids[id] = true
				topics = append(topics, s.topicByID(r, id))
			}
			continue
		}
		if t.Topic == nil {
			topics = append(topics, api.TopicError(nil, kerr.InvalidRequest.Code))
		} else if !names[*t.Topic] {
			names[*t.Topic] = true
			topics = append(topics, s.topicByName(r, *t.Topic, create))
		}
	}
	return topics
}

// refusedTopics answers a request that names topics in a way its version does not know: 42 for each.
func refusedTopics(asked []kmsg.MetadataRequestTopic) []kmsg.MetadataResponseTopic {
	topics := make([]kmsg.MetadataResponseTopic, len(asked))
	for i, t := range asked {
		if t.Topic == nil {
			t.Topic = new(string)
		}
		topics[i] = api.TopicError(t.Topic, kerr.InvalidRequest.Code)
		topics[i].TopicID = t.TopicID
	}
	return topics
}

func (s *Handlers) allTopics(r *api.Request) []kmsg.MetadataResponseTopic {
	byName := s.store.Catalog().ByName
	topics := make([]kmsg.MetadataResponseTopic, 0, len(byName))
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		topics = append(topics, r.Snapshot().Topic(byName[name]))
	}
	return topics
}

func (s *Handlers) topicByID(r *api.Request, id store.TopicID) kmsg.MetadataResponseTopic {
	if t := s.store.Catalog().ByID[id]; t != nil {
		return r.Snapshot().Topic(t)
	}
	unknown := api.TopicError(nil, kerr.UnknownTopicID.Code)
	if r.Unsure() {
		unknown.ErrorCode = kerr.LeaderNotAvailable.Code
	}
	unknown.TopicID = id
	return unknown
}

func (s *Handlers) topicByName(r *api.Request, name string, create bool) kmsg.MetadataResponseTopic {
	if t := s.store.Catalog().ByName[name]; t != nil {
		return r.Snapshot().Topic(t)
	}
	if r.Unsure() && topicNameValid(name) {
		return api.TopicError(&name, kerr.LeaderNotAvailable.Code)
	}
	if reserved(name) || !create {
		code := kerr.UnknownTopicOrPartition.Code
		if !topicNameValid(name) {
			code = kerr.InvalidTopicException.Code
		}
		unknown := api.TopicError(&name, code)
		unknown.IsInternal = store.IsInternalName(name)
		return unknown
	}
	if topicNameValid(name) && r.Mutate(int(s.settings.Current().NumPartitions)) != nil {
		return api.TopicError(&name, kerr.UnknownTopicOrPartition.Code)
	}

	// In this order, a topic that another client has just created does not pass for a deleted one.
	deleted := s.creations.existed.has(name) && s.store.Catalog().ByName[name] == nil

	r.Quota.Pause()
	defer r.Quota.Resume()
	if err := s.autoCreate(r, name); errors.Is(err, store.ErrNoQuorum) {
		r.Stale = true
		return api.TopicError(&name, kerr.LeaderNotAvailable.Code)
	} else if err != nil {
		return api.TopicError(&name, api.CodeOf(err))
	}

	t := s.store.Catalog().ByName[name]
	if t == nil || deleted {
		return api.TopicError(&name, kerr.UnknownTopicOrPartition.Code)
	}
	return r.Topology.Snapshot(r).Topic(t) // the request's own snapshot is older than the topic
}

// DescribeCluster tells the node, asked as a broker; asked as a controller it answers 114, as anything else 115
// (KIP-919).
func (s *Handlers) DescribeCluster(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.DescribeClusterRequest)
	resp := req.ResponseKind().(*kmsg.DescribeClusterResponse)
	resp.ClusterAuthorizedOperations = api.NoOperations
	resp.EndpointType = endpointBroker
	if req.Version >= 1 && req.EndpointType != endpointBroker {
		resp.ErrorCode = kerr.UnsupportedEndpointType.Code
		if req.EndpointType == endpointController {
			resp.ErrorCode = kerr.MismatchedEndpointType.Code
		}
		resp.ErrorMessage = new("this is a broker endpoint")
		resp.ControllerID = -1
		return resp
	}
	resp.ClusterID = s.clusterID
	resp.Brokers, resp.ControllerID = r.Snapshot().ClusterBrokers(req.IncludeFencedBrokers), r.Snapshot().Controller()
	if req.IncludeClusterAuthorizedOperations {
		resp.ClusterAuthorizedOperations = api.ClusterOperations
	}
	return resp
}

// The endpoint types of DescribeCluster (KIP-919).
const (
	endpointBroker     = 1
	endpointController = 2
)

// tagTopics adds to a Metadata response what a writer must know of each topic's settings.
func (s *Handlers) tagTopics(topics []kmsg.MetadataResponseTopic) {
	catalog := s.store.Catalog()
	for i := range topics {
		if t := catalog.ByID[topics[i].TopicID]; t != nil && topics[i].ErrorCode == 0 {
			ids := &t.Config.IDs
			fronttag.Topic{WindowMs: ids.WindowMs, PerPartition: ids.PerPartition, IDHeader: ids.Header,
				BatchBytesMax: int32(t.Config.BatchBytesMax)}.Attach(&topics[i].UnknownTags)
			fronttag.AttachLevel(&topics[i].UnknownTags, s.level())
			byQueue, byGroup := s.settings.HeldBy(t.ID)
			if byQueue {
				fronttag.AttachQueueHold(&topics[i].UnknownTags)
			}
			if byGroup {
				fronttag.AttachGroupHold(&topics[i].UnknownTags)
			}
			if t.Config.Delete && !t.Config.AppendTime {
				fronttag.AttachRetention(&topics[i].UnknownTags, t.Config.RetainMs)
			}
		}
	}
}
