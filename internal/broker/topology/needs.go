package topology

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/storage/store"
)

// Needs has what a cluster node waits for before it serves a request, so that the request sees what was done through
// other nodes before it was sent. Every wait is brief. If the metadata store does not respond in time, the request goes
// on with the view that there is.
type Needs struct{ *clusterNode }

// Ready waits until the node has joined its cluster.
func (s *Needs) Ready(*api.Request) { s.awaitReady() }

// CurrentView is for every request that describes or changes what the metadata store holds.
func (s *Needs) CurrentView(r *api.Request) {
	s.awaitReady()
	r.Stale = !s.core.CatchUp(CatchUpPatient)
	s.awaitLevel()
	s.viewApplied(s.core.View())
}

// DescribeConfigs waits for the view, and until its settings are in force on all nodes. A client that finds the value
// which it wants sends no change, and relies on that value as if it had been acknowledged.
func (s *Needs) DescribeConfigs(r *api.Request) {
	s.CurrentView(r)

	// A node that is cut off may never hear from the others. If only the metadata store is slow, it does within a lease.
	ctx := r.Caller.Context()
	if r.Stale {
		var cancel func()
		ctx, cancel = clock.WithTimeout(ctx, s.clk, cluster.SettingsLease+CatchUpPatient)
		defer cancel()
	}
	s.core.AwaitSettings(ctx)
}

// awaitLevel waits for the first feature level of a new cluster, which is set a moment after its nodes are ready.
func (s *Needs) awaitLevel() {
	if s.core.View().Level() == 0 {
		s.core.Await(CatchUpPatient, func(v *cluster.View) bool { return !v.LevelDue(len(s.cfg.Cluster.Nodes)) })
	}
}

// Queues waits for the view unless its feature level allows share groups.
func (s *Needs) Queues(r *api.Request) {
	if s.core.View().Level() < cluster.LevelQueues {
		s.CurrentView(r)
	}
}

// AlterShareGroupOffsets waits for the view, and for a coordinator that this node is about to load: franz-go does not
// repeat this request.
func (s *Needs) AlterShareGroupOffsets(r *api.Request) {
	s.CurrentView(r)
	s.core.AwaitGroupCoordinator(r.Msg.(*kmsg.AlterShareGroupOffsetsRequest).GroupID)
}

// Metadata waits for a failover that is under way, and for the view: longer if the request names an unknown topic.
func (s *Needs) Metadata(r *api.Request) {
	s.awaitReady()
	s.core.AwaitFailover()
	if s.namesUnknownTopic(r.Msg.(*kmsg.MetadataRequest)) {
		r.Stale = !s.core.CatchUp(CatchUpPatient)
	} else if leader := s.cfg.Cluster.MetaLeader; leader == nil || leader() >= 0 { // without a leader, a wait is in vain
		r.Stale = !s.core.CatchUp(CatchUpBrief)
	}
}

func (s *Needs) namesUnknownTopic(req *kmsg.MetadataRequest) bool {
	catalog := s.store.Catalog()
	return slices.ContainsFunc(req.Topics, func(t kmsg.MetadataRequestTopic) bool {
		return catalog.ByID[t.TopicID] == nil && (t.Topic == nil || catalog.ByName[*t.Topic] == nil)
	})
}

// FindCoordinator waits for a failover that is under way.
func (s *Needs) FindCoordinator(*api.Request) {
	s.awaitReady()
	s.core.AwaitFailover()
}

// appendUnled adds a partition to missing unless this node leads it.
func (s *Needs) appendUnled(missing []store.TP, topic string, partition int32) []store.TP {
	if s.core.Leads(s.store.Catalog().ByName[topic], partition) {
		return missing
	}
	return append(missing, store.TP{Topic: topic, Partition: partition})
}

// ListOffsets waits for partitions that this node is about to lead.
func (s *Needs) ListOffsets(r *api.Request) {
	req := r.Msg.(*kmsg.ListOffsetsRequest)
	var missing []store.TP
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			missing = s.appendUnled(missing, t.Topic, p.Partition)
		}
	}
	s.core.AwaitRoles(missing)
}

// OffsetForLeaderEpoch waits for partitions that this node is about to lead.
func (s *Needs) OffsetForLeaderEpoch(r *api.Request) {
	req := r.Msg.(*kmsg.OffsetForLeaderEpochRequest)
	var missing []store.TP
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			missing = s.appendUnled(missing, t.Topic, p.Partition)
		}
	}
	s.core.AwaitRoles(missing)
}

// DeleteRecords waits for partitions that this node is about to lead.
func (s *Needs) DeleteRecords(r *api.Request) {
	req := r.Msg.(*kmsg.DeleteRecordsRequest)
	var missing []store.TP
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			missing = s.appendUnled(missing, t.Topic, p.Partition)
		}
	}
	s.core.AwaitRoles(missing)
}

// DescribeProducers waits for partitions that this node is about to lead.
func (s *Needs) DescribeProducers(r *api.Request) {
	req := r.Msg.(*kmsg.DescribeProducersRequest)
	var missing []store.TP
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			if !s.hasReplica(t.Topic, p) {
				missing = s.appendUnled(missing, t.Topic, p)
			}
		}
	}
	s.core.AwaitRoles(missing)
}

// WriteTxnMarkers waits for partitions that this node is about to lead.
func (s *Needs) WriteTxnMarkers(r *api.Request) {
	req := r.Msg.(*kmsg.WriteTxnMarkersRequest)
	var missing []store.TP
	for _, m := range req.Markers {
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				missing = s.appendUnled(missing, t.Topic, p)
			}
		}
	}
	s.core.AwaitRoles(missing)
}

// InitProducerID waits for a coordinator that this node is about to load.
func (s *Needs) InitProducerID(r *api.Request) {
	req := r.Msg.(*kmsg.InitProducerIDRequest)
	if req.TransactionalID != nil {
		s.core.AwaitTxnCoordinator(*req.TransactionalID)
	}
}

// AddPartitionsToTxn waits for unknown partitions, and for a coordinator that this node is about to load.
func (s *Needs) AddPartitionsToTxn(r *api.Request) {
	req := r.Msg.(*kmsg.AddPartitionsToTxnRequest)
	if slices.ContainsFunc(req.Topics, func(t kmsg.AddPartitionsToTxnRequestTopic) bool {
		topic := s.store.Catalog().ByName[t.Topic]
		if topic == nil || topic.Config.Mirror != "" { // it may have been released
			return true
		}
		return len(t.Partitions) > 0 && int(slices.Max(t.Partitions)) >= len(topic.Partitions)
	}) {
		s.core.CatchUp(CatchUpPatient)
	}

	if req.Version < 4 { // later versions list their transactions in another field
		s.core.AwaitTxnCoordinator(req.TransactionalID)
	}
}

// AddOffsetsToTxn waits for a coordinator that this node is about to load.
func (s *Needs) AddOffsetsToTxn(r *api.Request) {
	req := r.Msg.(*kmsg.AddOffsetsToTxnRequest)
	s.core.AwaitTxnCoordinator(req.TransactionalID)
}

// EndTxn waits for a coordinator that this node is about to load.
func (s *Needs) EndTxn(r *api.Request) {
	req := r.Msg.(*kmsg.EndTxnRequest)
	s.awaitLevel()
	s.core.AwaitTxnCoordinator(req.TransactionalID)
}

// DescribeTransactions waits for a coordinator that this node is about to load.
func (s *Needs) DescribeTransactions(r *api.Request) {
	req := r.Msg.(*kmsg.DescribeTransactionsRequest)
	if len(req.TransactionalIDs) > 0 {
		s.core.AwaitTxnCoordinator(req.TransactionalIDs[0])
	}
}

// TxnOffsetCommit waits for unknown partitions, and for a coordinator that this node is about to load.
func (s *Needs) TxnOffsetCommit(r *api.Request) {
	req := r.Msg.(*kmsg.TxnOffsetCommitRequest)
	if slices.ContainsFunc(req.Topics, func(t kmsg.TxnOffsetCommitRequestTopic) bool {
		topic := api.TopicOf(s.store.Catalog(), req.Version >= api.TxnCommitByID, t.Topic, t.TopicID)
		return topic == nil || slices.ContainsFunc(t.Partitions, func(p kmsg.TxnOffsetCommitRequestTopicPartition) bool {
			return int(p.Partition) >= len(topic.Partitions)
		})
	}) {
		s.core.CatchUp(CatchUpPatient)
	}

	s.core.AwaitGroupCoordinator(req.Group)
}

// OffsetCommit waits for the view if the request names what the catalog lacks.
func (s *Needs) OffsetCommit(r *api.Request) {
	req := r.Msg.(*kmsg.OffsetCommitRequest)
	catalog := s.store.Catalog()
	for _, t := range req.Topics {
		topic := api.TopicOf(catalog, req.Version >= api.CommitByID, t.Topic, t.TopicID)
		for _, p := range t.Partitions {
			if topic == nil || int(p.Partition) >= len(topic.Partitions) {
				r.Stale = !s.core.CatchUp(CatchUpPatient)
				return
			}
		}
	}
}

// OffsetFetch waits for the view if the request names what the catalog lacks.
func (s *Needs) OffsetFetch(r *api.Request) {
	req := r.Msg.(*kmsg.OffsetFetchRequest)
	catalog := s.store.Catalog()
	for _, g := range req.Groups {
		for _, t := range g.Topics {
			if req.Version >= api.CommitByID && catalog.ByID[t.TopicID] == nil {
				r.Stale = !s.core.CatchUp(CatchUpPatient)
				return
			}
		}
	}
}
