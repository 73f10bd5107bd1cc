package broker

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/adminapi"
	"sekali/internal/broker/api"
	"sekali/internal/broker/coordapi"
	"sekali/internal/broker/guard"
	"sekali/internal/broker/mirrorapi"
	"sekali/internal/broker/report"
	"sekali/internal/broker/shareapi"
	"sekali/internal/broker/tailwatch"
	"sekali/internal/broker/topology"
)

// route is all that the broker knows of one kind of request, besides its versions, which package wire lists.
type route struct {
	key    kmsg.Key
	guard  guard.Rule // required
	handle api.Handler
	needs  func(*api.Request) // what a cluster node waits for before the guard runs; nil: nothing
	traits traits
}

type traits uint8

const (
	// largeResponse: the size of the response does not follow from the request, so its memory is reserved first. The
	// handler must not wait for another client.
	largeResponse traits = 1 << iota
	// mostlyWaits: the handler waits for a flush, other nodes or the bucket. Request quotas do not charge it in full.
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
	for _, r := range slices.Concat(s.connRoutes(), s.coordRoutes(), s.shareRoutes(), s.adminRoutes()) {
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
		{kmsg.SASLHandshake, guard.Anyone, onConn(s.handleSASLHandshake), nil, 0},
		{kmsg.ApiVersions, guard.Anyone, onConn(s.handleApiVersions), nil, 0},
		{kmsg.SASLAuthenticate, guard.Anyone, onConn(s.handleSASLAuthenticate), nil, 0},
		{kmsg.GetTelemetrySubscriptions, guard.Anyone, onConn(s.handleGetTelemetrySubscriptions), nil, 0},
		{kmsg.PushTelemetry, guard.Anyone, onConn(s.handlePushTelemetry), nil, 0},
	}
}

func (s *Server) coordRoutes() []route {
	h, needs := s.coordAPI, s.needs
	return []route{
		{kmsg.OffsetCommit, guard.OffsetCommit, h.OffsetCommit, needs.OffsetCommit, coordinated},
		{kmsg.OffsetFetch, guard.OffsetFetch, h.OffsetFetchToResume, needs.OffsetFetch,
			largeResponse | coordinated | mostlyWaits},
		{kmsg.JoinGroup, guard.JoinGroup, h.JoinGroup, nil, coordinated},
		{kmsg.Heartbeat, guard.Heartbeat, h.Heartbeat, nil, coordinated},
		{kmsg.LeaveGroup, guard.LeaveGroup, h.LeaveGroup, nil, coordinated},
		{kmsg.SyncGroup, guard.SyncGroup, h.SyncGroup, nil, coordinated},
		{kmsg.DescribeGroups, guard.DescribeGroups, h.DescribeGroups, nil, largeResponse | mostlyWaits},
		{kmsg.ListGroups, guard.ListGroups, h.ListGroups, nil, largeResponse | mostlyWaits},
		{kmsg.TxnOffsetCommit, guard.TxnOffsetCommit, h.TxnOffsetCommitFromEither, needs.TxnOffsetCommit,
			coordinated | mostlyWaits},
		{kmsg.DeleteGroups, guard.DeleteGroups, h.DeleteGroups, nil, mostlyWaits},
		{kmsg.OffsetDelete, guard.OffsetDelete, h.OffsetDelete, nil, mostlyWaits},
		{kmsg.ConsumerGroupHeartbeat, guard.ConsumerGroupHeartbeat, h.ConsumerGroupHeartbeat, nil, coordinated},
		{kmsg.ConsumerGroupDescribe, guard.ConsumerGroupDescribe, h.ConsumerGroupDescribe, nil,
			largeResponse | mostlyWaits},

		{kmsg.FindCoordinator, guard.FindCoordinator, h.FindCoordinator, needs.FindCoordinator, mostlyWaits},
		{kmsg.InitProducerID, guard.InitProducerID, h.InitProducerID, needs.InitProducerID, mostlyWaits},
		{kmsg.AddPartitionsToTxn, guard.AddPartitionsToTxn, h.AddPartitionsToTxn, needs.AddPartitionsToTxn,
			mostlyWaits | coordinated},
		{kmsg.AddOffsetsToTxn, guard.AddOffsetsToTxn, h.AddOffsetsToTxn, needs.AddOffsetsToTxn, mostlyWaits | coordinated},
		{kmsg.EndTxn, guard.EndTxn, h.EndTxn, needs.EndTxn, mostlyWaits | coordinated},
		{kmsg.WriteTxnMarkers, guard.WriteTxnMarkers, h.WriteTxnMarkers, needs.WriteTxnMarkers, mostlyWaits},
		{kmsg.DescribeTransactions, guard.DescribeTransactions, h.DescribeTransactions, needs.DescribeTransactions,
			largeResponse | mostlyWaits},
		{kmsg.ListTransactions, guard.ListTransactions, h.ListTransactions, nil, largeResponse | mostlyWaits},
	}
}

func (s *Server) shareRoutes() []route {
	h, needs := s.shareAPI, s.needs
	return []route{
		{kmsg.ShareGroupHeartbeat, guard.ShareGroupHeartbeat, h.ShareGroupHeartbeat, needs.Queues, coordinated},
		{kmsg.ShareGroupDescribe, guard.ShareGroupDescribe, h.ShareGroupDescribe, nil, largeResponse | mostlyWaits},
		{kmsg.ShareFetch, guard.ShareFetch, h.ShareFetch, needs.Queues, coordinated},
		{kmsg.ShareAcknowledge, guard.ShareAcknowledge, h.ShareAcknowledge, needs.Queues, coordinated},
		{kmsg.DescribeShareGroupOffsets, guard.DescribeShareGroupOffsets, h.DescribeShareGroupOffsets, nil,
			largeResponse | mostlyWaits},
		{kmsg.AlterShareGroupOffsets, guard.AlterShareGroupOffsets, h.AlterShareGroupOffsets,
			needs.AlterShareGroupOffsets, mostlyWaits | coordinated},
		{kmsg.DeleteShareGroupOffsets, guard.DeleteShareGroupOffsets, h.DeleteShareGroupOffsets, nil, mostlyWaits},
	}
}

func (s *Server) adminRoutes() []route {
	h, needs := s.adminAPI, s.needs
	return []route{
		{kmsg.ListOffsets, guard.ListOffsets, h.ListOffsets, needs.ListOffsets, mostlyWaits},
		{kmsg.Metadata, guard.Metadata, h.Metadata, needs.Metadata, largeResponse},
		{kmsg.CreateTopics, guard.CreateTopics, h.CreateTopics, needs.CurrentView, mostlyWaits},
		{kmsg.DeleteTopics, guard.DeleteTopics, h.DeleteTopics, needs.CurrentView, mostlyWaits},
		{kmsg.DeleteRecords, guard.DeleteRecords, h.DeleteRecords, needs.DeleteRecords, mostlyWaits},
		{kmsg.OffsetForLeaderEpoch, guard.OffsetForLeaderEpoch, h.OffsetForLeaderEpoch, needs.OffsetForLeaderEpoch,
			mostlyWaits},
		{kmsg.DescribeACLs, guard.DescribeACLs, h.DescribeACLs, needs.CurrentView, largeResponse},
		{kmsg.CreateACLs, guard.CreateACLs, h.CreateACLs, needs.CurrentView, mostlyWaits},
		{kmsg.DeleteACLs, guard.DeleteACLs, h.DeleteACLs, needs.CurrentView, mostlyWaits},
		{kmsg.DescribeConfigs, guard.DescribeConfigs, h.DescribeConfigs, needs.DescribeConfigs, largeResponse},
		{kmsg.AlterConfigs, guard.AlterConfigs, h.AlterConfigs, needs.CurrentView, mostlyWaits},
		{kmsg.AlterReplicaLogDirs, guard.AlterReplicaLogDirs, h.AlterReplicaLogDirs, nil, 0},
		{kmsg.DescribeLogDirs, guard.DescribeLogDirs, h.DescribeLogDirs, nil, largeResponse},
		{kmsg.CreatePartitions, guard.CreatePartitions, h.CreatePartitions, needs.CurrentView, mostlyWaits},
		{kmsg.ElectLeaders, guard.ElectLeaders, h.ElectLeaders, needs.CurrentView, mostlyWaits},
		{kmsg.IncrementalAlterConfigs, guard.IncrementalAlterConfigs, h.IncrementalAlterConfigs, needs.CurrentView,
			mostlyWaits},
		{kmsg.AlterPartitionAssignments, guard.AlterPartitionReassignments, h.AlterPartitionReassignments,
			needs.CurrentView, mostlyWaits},
		{kmsg.ListPartitionReassignments, guard.ListPartitionReassignments, h.ListPartitionReassignments, needs.CurrentView,
			largeResponse},
		{kmsg.DescribeClientQuotas, guard.DescribeClientQuotas, h.DescribeClientQuotas, needs.CurrentView, largeResponse},
		{kmsg.AlterClientQuotas, guard.AlterClientQuotas, h.AlterClientQuotas, needs.CurrentView, mostlyWaits},
		{kmsg.DescribeUserSCRAMCredentials, guard.DescribeUserScram, h.DescribeUserScram, needs.CurrentView, largeResponse},
		{kmsg.AlterUserSCRAMCredentials, guard.AlterUserScram, h.AlterUserScram, needs.CurrentView, mostlyWaits},
		{kmsg.DescribeQuorum, guard.DescribeQuorum, s.reporter.DescribeQuorum, nil, mostlyWaits},
		{kmsg.UpdateFeatures, guard.UpdateFeatures, h.UpdateFeatures, nil, mostlyWaits},
		{kmsg.DescribeCluster, guard.DescribeCluster, h.DescribeCluster, needs.Ready, 0},
		{kmsg.DescribeProducers, guard.DescribeProducers, h.DescribeProducers, needs.DescribeProducers, largeResponse},
		{kmsg.ListConfigResources, guard.ListConfigResources, h.ListConfigResources, needs.CurrentView, largeResponse},
		{kmsg.DescribeTopicPartitions, guard.DescribeTopicPartitions, h.DescribeTopicPartitions, needs.CurrentView,
			largeResponse},
	}
}

// openRoutes chooses the topology and makes the handlers, once the node and its listeners are open.
func (s *Server) openRoutes() {
	s.tails = tailwatch.New(s.clk)
	n := &api.Node{
		Config: &s.cfg, Settings: s.settings, Core: s.core, Store: s.store, Meta: s.meta, Engine: s.engine,
		Auth: s.auth, Authorizer: s.authorizer, Quotas: s.quotas, Limiter: s.limiter, Audit: s.audit,
		Metrics: s.metrics, OpenAges: s.openAges, Clients: s.clients, Complaints: &s.complaints, Stopped: s.stopped,
		Unread: s.unread, HeldLists: s.heldLists, Notices: s.notices, AskNode: s.askNode, Tails: s.tails,
	}

	if s.clustered {
		n.Topology, s.needs = topology.NewCluster(n, s.viewApplied)
	} else {
		n.Topology = topology.NewSingle(n)
	}
	s.topology = n.Topology

	s.guard = guard.New(n, func(topic, reason string) { s.adminAPI.LogAutoRejected(topic, reason) })
	s.coordAPI = coordapi.New(n)
	s.shareAPI = shareapi.New(n, s.guard, newShareHost(s))
	s.adminAPI = adminapi.New(n, s.guard)
	s.reporter = report.New(n, s.adminAPI, s.coordAPI, s.firstListener)

	s.routes = s.newRoutes()
	mirrors := mirrorapi.New(n, s.guard)
	for key, r := range s.routes {
		r.handle = mirrors.Wrap(r.key, r.handle)
		s.routes[key] = r
	}

	s.answers = newAnswers(s.cfg.InFlightBytesMax, s.routes)
}
