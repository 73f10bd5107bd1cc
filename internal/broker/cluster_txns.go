package broker

import (
	"slices"

	"sekali/coord"
	"sekali/engine"
	"sekali/internal/cluster"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// awaitTxnRoles lets a transactional request see topics that were created through another node a moment ago, and waits
// briefly for a shard that this node is about to load.
func (s *Server) awaitTxnRoles(req kmsg.Request) {
	switch req := req.(type) {
	case *kmsg.InitProducerIDRequest:
		if req.TransactionalID != nil {
			s.core.AwaitTxnCoordinator(*req.TransactionalID)
		}
	case *kmsg.AddPartitionsToTxnRequest:
		if slices.ContainsFunc(req.Topics, func(t kmsg.AddPartitionsToTxnRequestTopic) bool {
			topic := s.store.Catalog().ByName[t.Topic]
			return topic == nil || len(t.Partitions) > 0 && int(slices.Max(t.Partitions)) >= len(topic.Partitions)
		}) {
			s.core.CatchUp(catchUpPatient)
		}
		if req.Version < 4 {
			s.core.AwaitTxnCoordinator(req.TransactionalID)
		}
	case *kmsg.AddOffsetsToTxnRequest:
		s.core.AwaitTxnCoordinator(req.TransactionalID)
	case *kmsg.EndTxnRequest:
		s.core.AwaitTxnCoordinator(req.TransactionalID)
	case *kmsg.DescribeTransactionsRequest:
		if len(req.TransactionalIDs) > 0 {
			s.core.AwaitTxnCoordinator(req.TransactionalIDs[0])
		}
	case *kmsg.TxnOffsetCommitRequest:
		if slices.ContainsFunc(req.Topics, func(t kmsg.TxnOffsetCommitRequestTopic) bool {
			topic := topicOf(s.store.Catalog(), req.Version >= txnCommitByID, t.Topic, t.TopicID)
			return topic == nil || slices.ContainsFunc(t.Partitions, func(p kmsg.TxnOffsetCommitRequestTopicPartition) bool {
				return int(p.Partition) >= len(topic.Partitions)
			})
		}) {
			s.core.CatchUp(catchUpPatient)
		}
		s.core.AwaitGroupCoordinator(req.Group)
	}
}

// adoptsTxnShards waits briefly until every shard of transactions has a leader and those of this node are loaded, and
// reports whether that failed. No node would list the ids of such a shard, and tools would take its transactions for
// hanging.
func (s *Server) adoptsTxnShards() bool {
	s.core.CatchUp(catchUpBrief)
	return !s.core.Await(catchUpPatient, func(v *cluster.View) bool {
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

// deleted reports whether the topic of a participant is gone. On a cluster it stays in its transaction until the end.
func (s *Server) deleted(tp coord.TP) bool {
	return tp.ID != [16]byte{} && s.store.Catalog().ByID[tp.ID] == nil
}
