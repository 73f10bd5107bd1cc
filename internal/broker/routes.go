package broker

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/broker/topology"
)

// route is all that the broker knows of one kind of request, besides its versions, which package wire lists.
type route struct {
	key    kmsg.Key
	guard  guard // required
	handle api.Handler
	needs  func(*api.Request) // what a cluster node waits for before the guard runs; nil: nothing
	traits traits
}

type traits uint8

const (
	// largeResponse: the size of the response does not follow from the request, so its memory is reserved first. The
	// handler must not wait for another client.
	largeResponse traits = 1 << iota
	// mostlyWaits: the handler waits for a flush or for other nodes, which request quotas do not charge in full.
	mostlyWaits
	// coordinated: only a loaded coordinator can serve it. Requests that list, describe or delete are not among them:
	// without the internal topics there is nothing to find.
	coordinated
)

func (r route) is(t traits) bool { return r.traits&t != 0 }

// newRoutes is the table of requests. It has a row for every advertised key but Produce and Fetch, which have paths of
// their own.
func (s *Server) newRoutes() map[int16]route {
	routes := map[int16]route{}
	for _, r := range slices.Concat(s.connRoutes(), s.coordRoutes(), s.adminRoutes()) {
		routes[r.key.Int16()] = r
	}
	return routes
}

// connRoutes are the requests that read or change the state of their connection.
func (s *Server) connRoutes() []route {
	onConn := func(handle func(*connRequest) kmsg.Response) api.Handler {
		return func(r *api.Request) kmsg.Response { return handle(r.Responder.(*connRequest)) }
	}
	return []route{
		{kmsg.SASLHandshake, guardAnyone, onConn(s.handleSASLHandshake), nil, 0},
		{kmsg.ApiVersions, guardAnyone, onConn(s.handleApiVersions), nil, 0},
		{kmsg.SASLAuthenticate, guardAnyone, onConn(s.handleSASLAuthenticate), nil, 0},
		{kmsg.GetTelemetrySubscriptions, guardAnyone, onConn(s.handleGetTelemetrySubscriptions), nil, 0},
		{kmsg.PushTelemetry, guardAnyone, onConn(s.handlePushTelemetry), nil, 0},
	}
}

func (s *Server) coordRoutes() []route {
	needs := s.needs
	return []route{
		{kmsg.OffsetCommit, guardOffsetCommit, s.handleOffsetCommit, needs.OffsetCommit, coordinated},
		{kmsg.OffsetFetch, guardOffsetFetch, s.handleOffsetFetch, needs.OffsetFetch, largeResponse | coordinated},
		{kmsg.JoinGroup, guardJoinGroup, s.handleJoinGroup, nil, coordinated},
		{kmsg.Heartbeat, guardHeartbeat, s.handleHeartbeat, nil, coordinated},
		{kmsg.LeaveGroup, guardLeaveGroup, s.handleLeaveGroup, nil, coordinated},
		{kmsg.SyncGroup, guardSyncGroup, s.handleSyncGroup, nil, coordinated},
		{kmsg.DescribeGroups, guardDescribeGroups, s.handleDescribeGroups, nil, largeResponse},
		{kmsg.ListGroups, guardListGroups, s.handleListGroups, nil, largeResponse},
		{kmsg.TxnOffsetCommit, guardTxnOffsetCommit, s.handleTxnOffsetCommit, needs.TxnOffsetCommit, coordinated},
		{kmsg.DeleteGroups, guardDeleteGroups, s.handleDeleteGroups, nil, mostlyWaits},
		{kmsg.OffsetDelete, guardOffsetDelete, s.handleOffsetDelete, nil, mostlyWaits},
		{kmsg.ConsumerGroupHeartbeat, guardConsumerGroupHeartbeat, s.handleConsumerGroupHeartbeat, nil, coordinated},
		{kmsg.ConsumerGroupDescribe, guardConsumerGroupDescribe, s.handleConsumerGroupDescribe, nil, largeResponse},

		{kmsg.FindCoordinator, guardFindCoordinator, s.handleFindCoordinator, needs.FindCoordinator, 0},
		{kmsg.InitProducerID, guardInitProducerID, s.handleInitProducerID, needs.InitProducerID, mostlyWaits},
		{kmsg.AddPartitionsToTxn, guardAddPartitionsToTxn, s.handleAddPartitionsToTxn, needs.AddPartitionsToTxn,
			mostlyWaits | coordinated},
		{kmsg.AddOffsetsToTxn, guardAddOffsetsToTxn, s.handleAddOffsetsToTxn, needs.AddOffsetsToTxn,
			mostlyWaits | coordinated},
		{kmsg.EndTxn, guardEndTxn, s.handleEndTxn, needs.EndTxn, mostlyWaits | coordinated},
		{kmsg.WriteTxnMarkers, guardWriteTxnMarkers, s.handleWriteTxnMarkers, needs.WriteTxnMarkers, mostlyWaits},
		{kmsg.DescribeTransactions, guardDescribeTransactions, s.handleDescribeTransactions, needs.DescribeTransactions,
			largeResponse},
		{kmsg.ListTransactions, guardListTransactions, s.handleListTransactions, nil, largeResponse},
	}
}

func (s *Server) adminRoutes() []route {
	needs := s.needs
	return []route{
		{kmsg.ListOffsets, guardListOffsets, s.handleListOffsets, needs.ListOffsets, 0},
		{kmsg.Metadata, guardMetadata, s.handleMetadata, needs.Metadata, largeResponse},
		{kmsg.CreateTopics, guardCreateTopics, s.handleCreateTopics, needs.CurrentView, mostlyWaits},
		{kmsg.DeleteTopics, guardDeleteTopics, s.handleDeleteTopics, needs.CurrentView, mostlyWaits},
		{kmsg.DeleteRecords, guardDeleteRecords, s.handleDeleteRecords, needs.DeleteRecords, mostlyWaits},
		{kmsg.OffsetForLeaderEpoch, guardOffsetForLeaderEpoch, s.handleOffsetForLeaderEpoch, needs.OffsetForLeaderEpoch, 0},
		{kmsg.DescribeACLs, guardDescribeACLs, s.handleDescribeACLs, needs.CurrentView, largeResponse},
		{kmsg.CreateACLs, guardCreateACLs, s.handleCreateACLs, needs.CurrentView, mostlyWaits},
		{kmsg.DeleteACLs, guardDeleteACLs, s.handleDeleteACLs, needs.CurrentView, mostlyWaits},
		{kmsg.DescribeConfigs, guardDescribeConfigs, s.handleDescribeConfigs, needs.CurrentView, largeResponse},
		{kmsg.AlterConfigs, guardAlterConfigs, s.handleAlterConfigs, needs.CurrentView, mostlyWaits},
		{kmsg.AlterReplicaLogDirs, guardAlterReplicaLogDirs, s.handleAlterReplicaLogDirs, nil, 0},
		{kmsg.DescribeLogDirs, guardDescribeLogDirs, s.handleDescribeLogDirs, nil, largeResponse},
		{kmsg.CreatePartitions, guardCreatePartitions, s.handleCreatePartitions, needs.CurrentView, mostlyWaits},
		{kmsg.ElectLeaders, guardElectLeaders, s.handleElectLeaders, needs.CurrentView, mostlyWaits},
		{kmsg.IncrementalAlterConfigs, guardIncrementalAlterConfigs, s.handleIncrementalAlterConfigs, needs.CurrentView,
			mostlyWaits},
		{kmsg.AlterPartitionAssignments, guardAlterPartitionReassignments, s.handleAlterPartitionReassignments,
			needs.CurrentView, mostlyWaits},
		{kmsg.ListPartitionReassignments, guardListPartitionReassignments, s.handleListPartitionReassignments,
			needs.CurrentView, largeResponse},
		{kmsg.DescribeClientQuotas, guardDescribeClientQuotas, s.handleDescribeClientQuotas, needs.CurrentView,
			largeResponse},
		{kmsg.AlterClientQuotas, guardAlterClientQuotas, s.handleAlterClientQuotas, needs.CurrentView, mostlyWaits},
		{kmsg.DescribeUserSCRAMCredentials, guardDescribeUserScram, s.handleDescribeUserScram, needs.CurrentView,
			largeResponse},
		{kmsg.AlterUserSCRAMCredentials, guardAlterUserScram, s.handleAlterUserScram, needs.CurrentView, mostlyWaits},
		{kmsg.DescribeQuorum, guardDescribeQuorum, s.handleQuorumOrStatus, nil, 0},
		{kmsg.UpdateFeatures, guardUpdateFeatures, s.handleUpdateFeatures, nil, 0},
		{kmsg.DescribeCluster, guardDescribeCluster, s.handleDescribeCluster, needs.Ready, 0},
		{kmsg.DescribeProducers, guardDescribeProducers, s.handleDescribeProducers, needs.DescribeProducers, largeResponse},
		{kmsg.ListConfigResources, guardListConfigResources, s.handleListConfigResources, needs.CurrentView, largeResponse},
		{kmsg.DescribeTopicPartitions, guardDescribeTopicPartitions, s.handleDescribeTopicPartitions, needs.CurrentView,
			largeResponse},
	}
}

// openRoutes chooses the topology and makes the handlers, once the node and its listeners are open.
func (s *Server) openRoutes() {
	n := &api.Node{
		Config: &s.cfg, Settings: s.settings, Core: s.core, Store: s.store, Meta: s.meta, Engine: s.engine,
		Auth: s.auth, Authorizer: s.authorizer, Quotas: s.quotas, Limiter: s.limiter,
		Metrics: s.metrics, Complaints: &s.complaints, Stopped: s.stopped,
	}
	if s.clustered {
		n.Topology, s.needs = topology.NewCluster(n, s.viewApplied)
	} else {
		n.Topology = topology.NewSingle(n)
	}
	s.topology = n.Topology
	s.routes = s.newRoutes()
	s.answers = newAnswers(s.cfg.InFlightBytesMax, s.routes)
}
