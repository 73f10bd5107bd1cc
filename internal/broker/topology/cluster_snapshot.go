package topology

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/cluster"
	"sekali/internal/storage/store"
	"sekali/internal/wire"
)

// listenerNotFoundVersion is the first version of Metadata that knows that code.
const listenerNotFoundVersion = 6

// clusterSnapshot is one view of the cluster as a client of one listener sees it.
type clusterSnapshot struct {
	caller  api.Caller
	view    *cluster.View
	current bool // else clients get no leader from it
	brokers []wire.Endpoint
	kept    []wire.Endpoint // listed by Metadata too, although down
	version int16           // of Metadata
}

// Snapshot lists the live nodes. A node whose view is not current names the others instead, so that clients turn to
// them. The list is never empty.
func (s *clusterNode) Snapshot(r *api.Request) api.Snapshot {
	c := r.Caller
	p := &clusterSnapshot{caller: c, current: s.core.Current(), version: listenerNotFoundVersion}
	p.view = s.core.View()

	for _, n := range p.view.Nodes() {
		listed := n.Live
		if !p.current {
			listed = n.ID != s.nodeID
		}
		if e, ok := endpointOf(n, c); ok && listed {
			p.brokers = append(p.brokers, e)
		}
	}
	if len(p.brokers) == 0 {
		host, port := c.Advertised()
		p.brokers = []wire.Endpoint{{ID: s.nodeID, Host: host, Port: port, Rack: s.cfg.Rack()}}
	}

	if req, ok := r.Msg.(*kmsg.MetadataRequest); ok {
		p.version, p.kept = req.Version, p.keptBrokers(c, req)
	}
	return p
}

func (p *clusterSnapshot) lists(id int32) bool {
	return slices.ContainsFunc(p.brokers, func(e wire.Endpoint) bool { return e.ID == id })
}

// Controller is where clients send administrative requests. Any node serves them.
func (p *clusterSnapshot) Controller() int32 {
	if id := p.view.Controller(); p.lists(id) {
		return id
	}
	return p.brokers[0].ID
}

// topic describes a topic of the catalog; false: the view does not show it yet.
func (p *clusterSnapshot) topic(id store.TopicID) (kmsg.MetadataResponseTopic, bool) {
	t := p.view.TopicByID(id)
	if t == nil || t.Deleting {
		return kmsg.MetadataResponseTopic{}, false
	}

	out := kmsg.MetadataResponseTopic{Topic: new(t.Name), TopicID: t.ID, AuthorizedOperations: api.NoOperations}
	if !p.current || slices.Contains(t.Partitions, nil) {
		out.ErrorCode = kerr.LeaderNotAvailable.Code
		return out, true
	}

	out.Partitions = make([]kmsg.MetadataResponseTopicPartition, len(t.Partitions))
	for i, part := range t.Partitions {
		out.Partitions[i] = p.partition(part)
	}
	return out, true
}

func (p *clusterSnapshot) partition(part *cluster.Partition) kmsg.MetadataResponseTopicPartition {
	out := kmsg.MetadataResponseTopicPartition{Partition: part.TP.Partition, Leader: part.Leader,
		LeaderEpoch: part.LeaderEpoch, Replicas: part.Replicas}
	out.ISR, _ = p.view.SplitISR(part)
	for _, id := range part.Replicas {
		if !p.lists(id) {
			out.OfflineReplicas = append(out.OfflineReplicas, id)
		}
	}

	// A leader that is not among the brokers is reported as none. If there is one, the client cannot reach it through
	// its listener, and newer clients are told so.
	if !p.lists(part.Leader) {
		out.ErrorCode, out.Leader = kerr.LeaderNotAvailable.Code, -1
		if part.Leader != cluster.NoNode && p.version >= listenerNotFoundVersion {
			out.ErrorCode = kerr.ListenerNotFound.Code
		}
	}
	return out
}

// AddEligible lists the fenced nodes that hold every acknowledged record of a partition.
func (p *clusterSnapshot) AddEligible(t *kmsg.DescribeTopicPartitionsResponseTopic) {
	for i := range t.Partitions {
		out := &t.Partitions[i]
		_, fenced := p.view.SplitISR(p.view.Partition(cluster.TP{Topic: t.TopicID, Partition: out.Partition}))
		out.EligibleLeaderReplicas = append(out.EligibleLeaderReplicas, fenced...)
	}
}

func (p *clusterSnapshot) Topic(t *store.Topic) kmsg.MetadataResponseTopic {
	out, ok := p.topic(t.ID)
	if !ok {
		out = api.TopicError(new(t.Name), kerr.LeaderNotAvailable.Code)
	}
	out.TopicID, out.IsInternal = t.ID, shownInternal(t)
	return out
}

func (p *clusterSnapshot) Current() bool { return p.current }

func (p *clusterSnapshot) MetadataBrokers() []kmsg.MetadataResponseBroker {
	out := make([]kmsg.MetadataResponseBroker, len(p.brokers)+len(p.kept))
	for i, e := range slices.Concat(p.brokers, p.kept) {
		out[i] = kmsg.MetadataResponseBroker{NodeID: e.ID, Host: e.Host, Port: e.Port, Rack: e.Rack}
	}
	return out
}

// ClusterBrokers lists the nodes for DescribeCluster, on request the fenced ones too (KIP-1073).
func (p *clusterSnapshot) ClusterBrokers(fenced bool) []kmsg.DescribeClusterResponseBroker {
	var out []kmsg.DescribeClusterResponseBroker
	add := func(e wire.Endpoint, fenced bool) {
		out = append(out,
			kmsg.DescribeClusterResponseBroker{NodeID: e.ID, Host: e.Host, Port: e.Port, Rack: e.Rack, IsFenced: fenced})
	}

	for _, e := range p.brokers {
		add(e, false)
	}
	for _, n := range p.view.Nodes() {
		if e, ok := endpointOf(n, p.caller); ok && fenced && !p.lists(n.ID) {
			add(e, true)
		}
	}
	return out
}

// keptBrokers are the nodes that a Metadata response lists although they are down.
//
// librdkafka 2.10 and later discards a broker that a response omits, but keeps it in its cache of group coordinators;
// send_offsets_to_transaction then waits for that broker for ever. While the broker is listed, it looks the coordinator
// up again. Producers name their topics, so tools that request all topics or none still see which nodes are live. Other
// clients are not told of these nodes, because some would send their next request to one.
//
// An admin client that names a topic sends the same requests as a producer, so it learns of these nodes too, and its
// listing of groups waits for them. That wait has a timeout and returns every group, so it is the smaller harm.
func (p *clusterSnapshot) keptBrokers(c api.Caller, req *kmsg.MetadataRequest) (kept []wire.Endpoint) {
	if len(req.Topics) == 0 || !c.Librdkafka() {
		return nil
	}
	for _, n := range p.view.Nodes() {
		if e, ok := endpointOf(n, c); ok && !p.lists(n.ID) {
			kept = append(kept, e)
		}
	}
	return kept
}
