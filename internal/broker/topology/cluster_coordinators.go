package topology

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/coord"
	"sekali/internal/broker/api"
	"sekali/internal/broker/settings"
	"sekali/internal/cluster"
	"sekali/internal/engine"
	"sekali/internal/group"
)

// Coordinators finds the leader of a key's partition of an internal topic, which the first request to any node creates.
func (s *clusterNode) Coordinators(c api.Caller, txn bool) func(string) kmsg.FindCoordinatorResponseCoordinator {
	name, partition := engine.OffsetsTopic, group.Partition
	if txn {
		name, partition = engine.TxnTopic, coord.Partition
	}
	topic, why := s.internalTopic(name)
	return func(id string) kmsg.FindCoordinatorResponseCoordinator {
		if topic == nil {
			return noCoordinator(kerr.CoordinatorNotAvailable, why)
		}
		return s.coordinatorOf(c, topic, partition(id, int32(len(topic.Partitions))))
	}
}

func noCoordinator(code *kerr.Error, why string) kmsg.FindCoordinatorResponseCoordinator {
	return kmsg.FindCoordinatorResponseCoordinator{NodeID: -1, Port: -1, ErrorCode: code.Code, ErrorMessage: &why}
}

// internalTopic returns an internal topic, after creating it if need be, or why this node cannot name its leaders.
func (s *clusterNode) internalTopic(name string) (_ *cluster.Topic, why string) {
	s.awaitReady()
	if !s.core.Current() {
		return nil, "this node is not in contact with a majority of the cluster"
	}

	err := s.engine.Ensure(context.Background())
	if err == nil && name == engine.TxnTopic {
		err = s.engine.EnsureTxns()
	}
	if err != nil {
		s.complaints.Warn("coordinators are not available", "err", err)
	}
	return s.core.View().Topic(name), name + " is not created yet"
}

func (s *clusterNode) coordinatorOf(c api.Caller, topic *cluster.Topic,
	n int32) kmsg.FindCoordinatorResponseCoordinator {
	p := topic.Partitions[n]
	if p == nil || p.Leader == cluster.NoNode {
		return noCoordinator(kerr.CoordinatorNotAvailable, fmt.Sprintf("partition %d of %s has no leader", n, topic.Name))
	}

	e, ok := EndpointIn(s.core.View(), c, p.Leader)
	if !ok {
		return noCoordinator(kerr.CoordinatorNotAvailable,
			fmt.Sprintf("node %d is down or has no listener %s", p.Leader, settings.ListenerName(c.Listener())))
	}
	return kmsg.FindCoordinatorResponseCoordinator{NodeID: p.Leader, Host: e.Host, Port: e.Port}
}

// AdoptsGroups reports whether the view gives this node groups that the engine has not heard of yet. A list would lack
// them, and so would that of every other node.
func (s *clusterNode) AdoptsGroups() bool {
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

// LacksGroups is also true on a node that is cut off, since its clients may know of no other node to ask.
func (s *clusterNode) LacksGroups() bool {
	topic := s.core.View().Topic(engine.OffsetsTopic)
	if !s.core.Current() {
		return true
	}

	return topic != nil && slices.ContainsFunc(topic.Partitions, func(p *cluster.Partition) bool {
		if p == nil || p.Leader == cluster.NoNode {
			return true
		}
		return p.Leader == s.nodeID && s.engine.Groups().Omits(int(p.TP.Partition))
	})
}

// AdoptsTxns waits briefly until every shard of transactions has a leader and those of this node are loaded, and
// reports whether that failed. No node would list the ids of such a shard, and tools would take its transactions for
// hanging.
func (s *clusterNode) AdoptsTxns() bool {
	s.core.CatchUp(CatchUpBrief)
	return !s.core.Await(CatchUpPatient, func(v *cluster.View) bool {
		topic := v.Topic(engine.TxnTopic)
		return topic == nil || !slices.ContainsFunc(topic.Partitions, func(p *cluster.Partition) bool {
			if p == nil || p.Leader != s.nodeID {
				return p == nil || p.Leader == cluster.NoNode
			}
			epoch, loaded := s.engine.TxnEpoch(p.TP.Partition)
			return !loaded || epoch != p.LeaderEpoch
		})
	})
}

// StartCoordinators does nothing: the node responds NOT_COORDINATOR, which makes the client send FindCoordinator.
func (s *clusterNode) StartCoordinators() {}
