package topology

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/cluster"
	"sekali/internal/engine"
	"sekali/internal/mirror/owner"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// single is a node that leads every partition and coordinates everything.
type single struct {
	store      *store.Store
	engine     *engine.Engine
	complaints *api.Complaints
	rack       *string
	nodeID     int32
}

// NewSingle returns the topology of a node without a cluster.
func NewSingle(n *api.Node) api.Topology {
	return &single{store: n.Store, engine: n.Engine, complaints: n.Complaints, rack: n.Config.Rack(),
		nodeID: n.Store.NodeID()}
}

func (s *single) Change(_ *api.Request, item func() *api.Refused) *api.Refused { return item() }

func (s *single) SendsAway(kmsg.Response) bool     { return false }
func (s *single) View() *cluster.View              { return nil }
func (s *single) NodeIDs() []int32                 { return []int32{s.nodeID} }
func (s *single) Factor(*store.Topic) int          { return 1 }
func (s *single) CheckReplica(string, int32) int16 { return 0 }
func (s *single) Epoch(l *plog.Log) int32          { return l.Epoch() }
func (s *single) Leads(*plog.Log) bool             { return true }
func (s *single) Settled(*plog.Log) bool           { return true }
func (s *single) AdoptsGroups() bool               { return false }
func (s *single) AdoptsTxns() bool                 { return false }

func (s *single) NeedsAbsentNode(*store.Topic, int32) bool { return false }

func (s *single) LacksGroups() bool {
	t := s.store.Catalog().ByName[engine.OffsetsTopic]
	for i := 0; t != nil && i < len(t.Partitions); i++ {
		if s.engine.Groups().Omits(i) {
			return true
		}
	}
	return false
}

func (s *single) Log(topic string, partition, epoch int32) (*plog.Log, int16) {
	l, err := s.store.Partition(store.TP{Topic: topic, Partition: partition})
	switch {
	case err != nil:
		return nil, api.CodeOf(err)
	case epoch >= 0 && epoch < l.Epoch():
		return nil, kerr.FencedLeaderEpoch.Code
	case epoch > l.Epoch():
		return nil, kerr.UnknownLeaderEpoch.Code
	}
	return l, 0
}

func (s *single) FollowedLog(string, int32, int32) (*plog.Log, int16) {
	return nil, kerr.NotLeaderForPartition.Code
}

// StartCoordinators may fail. The request then gets a retriable error, and its retry tries again.
func (s *single) StartCoordinators() { s.loadCoordinators() }

// loadCoordinators creates and loads the internal topics unless that is done.
func (s *single) loadCoordinators() bool {
	err := s.engine.Ensure(context.Background())
	if err != nil {
		s.complaints.Warn("coordinators are not available", "err", err)
	}
	return err == nil
}

func (s *single) Coordinators(c api.Caller, _ bool) func(string) kmsg.FindCoordinatorResponseCoordinator {
	found := noCoordinator(kerr.CoordinatorNotAvailable, kerr.CoordinatorNotAvailable.Description)
	if s.loadCoordinators() {
		host, port := c.Advertised()
		found = kmsg.FindCoordinatorResponseCoordinator{NodeID: s.nodeID, Host: host, Port: port}
	}
	return func(string) kmsg.FindCoordinatorResponseCoordinator { return found }
}

type singleSnapshot struct {
	*single
	host string
	port int32
}

func (s *single) Snapshot(r *api.Request) api.Snapshot {
	host, port := r.Caller.Advertised()
	return &singleSnapshot{s, host, port}
}

func (s *singleSnapshot) Current() bool     { return true }
func (s *singleSnapshot) Controller() int32 { return s.nodeID }

func (s *singleSnapshot) AddEligible(*kmsg.DescribeTopicPartitionsResponseTopic) {}

func (s *singleSnapshot) MetadataBrokers() []kmsg.MetadataResponseBroker {
	return []kmsg.MetadataResponseBroker{{NodeID: s.nodeID, Host: s.host, Port: s.port, Rack: s.rack}}
}

func (s *singleSnapshot) ClusterBrokers(bool) []kmsg.DescribeClusterResponseBroker {
	return []kmsg.DescribeClusterResponseBroker{{NodeID: s.nodeID, Host: s.host, Port: s.port, Rack: s.rack}}
}

func (s *singleSnapshot) Topic(t *store.Topic) kmsg.MetadataResponseTopic {
	name := t.Name
	parts := make([]kmsg.MetadataResponseTopicPartition, len(t.Partitions))
	self := []int32{s.nodeID}
	for i := range parts {
		parts[i] = kmsg.MetadataResponseTopicPartition{
			Partition: int32(i), Leader: s.nodeID, LeaderEpoch: t.Epoch(i), Replicas: self, ISR: self}
		if api.Offline(t, int32(i)) {
			parts[i].ErrorCode = kerr.LeaderNotAvailable.Code
			parts[i].Leader = -1
			parts[i].OfflineReplicas = self
		}
	}
	return kmsg.MetadataResponseTopic{Topic: &name, TopicID: t.ID, IsInternal: shownInternal(t),
		Partitions: parts, AuthorizedOperations: api.NoOperations}
}

// shownInternal reports whether clients should leave a topic out of lists and of subscriptions by pattern.
func shownInternal(t *store.Topic) bool {
	return t.Internal || t.Name == api.WritesTopic || owner.IsJournal(t.Name, t.Config.Mirror)
}
