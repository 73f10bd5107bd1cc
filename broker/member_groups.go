package broker

import (
	"context"
	"fmt"

	"sekali/engine"
	"sekali/group"
	"sekali/internal/cluster"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// findInCluster is FindCoordinator on a cluster node. The coordinator of a group is the leader of its partition of the
// offsets topic, which the first request to any node creates.
func (s *Server) findInCluster(r *request, req *kmsg.FindCoordinatorRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.FindCoordinatorResponse)
	find := func(id string) kmsg.FindCoordinatorResponseCoordinator {
		s.rejectTxn(r, id)
		return noCoordinator(codeNoTxnCoordinator, noTxnsText)
	}
	if req.Version == 0 || req.CoordinatorType == coordinatorGroup {
		topic, why := s.offsetsTopic()
		find = func(id string) kmsg.FindCoordinatorResponseCoordinator {
			if topic == nil {
				return noCoordinator(kerr.CoordinatorNotAvailable, why)
			}
			return s.coordinatorOf(r.conn.lis, topic, id)
		}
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

// offsetsTopic returns the offsets topic, after creating it if need be, or why this node cannot name its leaders.
func (s *Server) offsetsTopic() (_ *cluster.Topic, why string) {
	if s.awaitReady(); !s.core.Current() {
		return nil, "this node is not in contact with a majority of the cluster"
	}
	if err := s.engine.Ensure(context.Background()); err != nil {
		s.complaints.warn("coordinators are not available", "err", err)
	}
	return s.core.View().Topic(engine.OffsetsTopic), engine.OffsetsTopic + " is not created yet"
}

func (s *Server) coordinatorOf(l *listener, topic *cluster.Topic, id string) kmsg.FindCoordinatorResponseCoordinator {
	n := group.Partition(id, int32(len(topic.Partitions)))
	p := topic.Partitions[n]
	if p == nil || p.Leader == cluster.NoNode {
		return noCoordinator(kerr.CoordinatorNotAvailable, fmt.Sprintf("partition %d of %s has no leader", n, topic.Name))
	}
	host, port, ok := s.endpoint(l, p.Leader)
	if !ok {
		return noCoordinator(kerr.CoordinatorNotAvailable,
			fmt.Sprintf("node %d is down or has no listener %s", p.Leader, listenerName(l.cfg.Name)))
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
