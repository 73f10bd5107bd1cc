package broker

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/coord"
	"sekali/engine"
	"sekali/group"
	"sekali/internal/broker/settings"
	"sekali/internal/cluster"
)

// findInCluster is FindCoordinator on a cluster node. The coordinator of a group or a transactional id is the leader
// of its partition of an internal topic, which the first request to any node creates.
func (s *Server) findInCluster(r *request, req *kmsg.FindCoordinatorRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.FindCoordinatorResponse)
	name, partition := engine.OffsetsTopic, group.Partition
	if req.Version >= 1 && req.CoordinatorType == coordinatorTxn {
		name, partition = engine.TxnTopic, coord.Partition
	}
	topic, why := s.internalTopic(name)
	find := func(id string) kmsg.FindCoordinatorResponseCoordinator {
		if topic == nil {
			return noCoordinator(kerr.CoordinatorNotAvailable, why)
		}
		return s.coordinatorOf(r.conn.lis, topic, partition(id, int32(len(topic.Partitions))))
	}
	if req.Version < 4 {
		found := find(req.CoordinatorKey)
		resp.ErrorCode, resp.ErrorMessage = found.ErrorCode, found.ErrorMessage
		resp.NodeID, resp.Host, resp.Port = found.NodeID, found.Host, found.Port
		return resp
	}
	for _, key := range req.CoordinatorKeys {
		found := find(key)
		found.Key = key
		resp.Coordinators = append(resp.Coordinators, found)
	}
	return resp
}

func noCoordinator(code *kerr.Error, why string) kmsg.FindCoordinatorResponseCoordinator {
	return kmsg.FindCoordinatorResponseCoordinator{NodeID: -1, Port: -1, ErrorCode: code.Code, ErrorMessage: &why}
}

// internalTopic returns an internal topic, after creating it if need be, or why this node cannot name its leaders.
func (s *Server) internalTopic(name string) (_ *cluster.Topic, why string) {
	if s.awaitReady(); !s.core.Current() {
		return nil, "this node is not in contact with a majority of the cluster"
	}
	err := s.engine.Ensure(context.Background())
	if err == nil && name == engine.TxnTopic {
		err = s.engine.EnsureTxns()
	}
	if err != nil {
		s.complaints.warn("coordinators are not available", "err", err)
	}
	return s.core.View().Topic(name), name + " is not created yet"
}

func (s *Server) coordinatorOf(l *listener, topic *cluster.Topic, n int32) kmsg.FindCoordinatorResponseCoordinator {
	p := topic.Partitions[n]
	if p == nil || p.Leader == cluster.NoNode {
		return noCoordinator(kerr.CoordinatorNotAvailable, fmt.Sprintf("partition %d of %s has no leader", n, topic.Name))
	}
	host, port, ok := s.endpoint(l, p.Leader)
	if !ok {
		return noCoordinator(kerr.CoordinatorNotAvailable,
			fmt.Sprintf("node %d is down or has no listener %s", p.Leader, settings.ListenerName(l.cfg.Name)))
	}
	return kmsg.FindCoordinatorResponseCoordinator{NodeID: p.Leader, Host: host, Port: port}
}

// adoptsShards reports whether the view gives this node groups that the engine has not heard of yet. A list would lack
// them, and so would that of every other node.
func (s *Server) adoptsShards() bool {
	topic := s.core.View().Topic(engine.OffsetsTopic)
	if topic == nil {
		return false
	}
	for _, p := range topic.Partitions {
		if p != nil && p.Leader == s.nodeID && !s.engine.Coordinates(p.TP.Partition, p.LeaderEpoch) {
			return true
		}
	}
	return false
}

// namesUnknownOffsets reports whether a request about committed offsets names a topic that the catalog lacks, or a
// partition that the topic lacks: it may have been created through another node a moment ago.
func (s *Server) namesUnknownOffsets(req kmsg.Request) bool {
	catalog := s.store.Catalog()
	switch req := req.(type) {
	case *kmsg.OffsetCommitRequest:
		for _, t := range req.Topics {
			topic := topicOf(catalog, req.Version >= commitByID, t.Topic, t.TopicID)
			for _, p := range t.Partitions {
				if topic == nil || int(p.Partition) >= len(topic.Partitions) {
					return true
				}
			}
		}
	case *kmsg.OffsetFetchRequest:
		for _, g := range req.Groups {
			for _, t := range g.Topics {
				if req.Version >= commitByID && catalog.ByID[t.TopicID] == nil {
					return true
				}
			}
		}
	}
	return false
}
