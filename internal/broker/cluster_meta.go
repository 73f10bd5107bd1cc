package broker

import (
	"slices"

	"sekali/internal/cluster"
	"sekali/store"
	"sekali/wire"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// listenerNotFoundVersion is the first version of Metadata that knows that code.
const listenerNotFoundVersion = 6

// picture is one view of the cluster as a client of one listener sees it.
type picture struct {
	view    *cluster.View
	current bool // else clients get no leader from it
	brokers []wire.Endpoint
	kept    []wire.Endpoint // listed by Metadata too, although down
	version int16           // of Metadata
}

// picture lists the live nodes. A node whose view is not current names the others instead, so that clients turn to
// them. The list is never empty.
func (s *Server) picture(c *conn, version int16) *picture {
	p := &picture{current: s.core.Current(), version: version}
	p.view = s.core.View()
	for _, n := range p.view.Nodes() {
		if e, ok := endpointOf(n, c.lis); ok && (p.current && n.Live || !p.current && n.ID != s.nodeID) {
			p.brokers = append(p.brokers, e)
		}
	}
	if len(p.brokers) == 0 {
		p.brokers = []wire.Endpoint{{ID: s.nodeID, Host: c.lis.host, Port: c.lis.port, Rack: s.cfg.Rack()}}
	}
	return p
}

func (p *picture) lists(id int32) bool {
	return slices.ContainsFunc(p.brokers, func(e wire.Endpoint) bool { return e.ID == id })
}

// controller is where clients send administrative requests. Any node serves them.
func (p *picture) controller() int32 {
	if id := p.view.Controller(); p.lists(id) {
		return id
	}
	return p.brokers[0].ID
}

// topic describes a topic of the catalog; false: the view does not show it yet.
func (p *picture) topic(id store.TopicID) (kmsg.MetadataResponseTopic, bool) {
	t := p.view.TopicByID(id)
	if t == nil || t.Deleting {
		return kmsg.MetadataResponseTopic{}, false
	}
	out := kmsg.MetadataResponseTopic{Topic: new(t.Name), TopicID: t.ID, IsInternal: t.Internal || t.Name == writesTopic,
		AuthorizedOperations: noOperations}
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

func (p *picture) partition(part *cluster.Partition) kmsg.MetadataResponseTopicPartition {
	out := kmsg.MetadataResponseTopicPartition{Partition: part.TP.Partition, Leader: part.Leader,
		LeaderEpoch: part.LeaderEpoch, Replicas: part.Replicas}
	out.ISR, _ = p.view.SplitISR(part)
	for _, id := range part.Replicas {
		if !p.lists(id) {
			out.OfflineReplicas = append(out.OfflineReplicas, id)
		}
	}
	if !p.lists(part.Leader) {
		out.ErrorCode, out.Leader = kerr.LeaderNotAvailable.Code, -1
		if part.Leader != cluster.NoNode && p.version >= listenerNotFoundVersion {
			out.ErrorCode = kerr.ListenerNotFound.Code
		}
	}
	return out
}

// addEligible lists the fenced nodes that hold every acknowledged record of a partition.
func (p *picture) addEligible(t *kmsg.DescribeTopicPartitionsResponseTopic) {
	for i := range t.Partitions {
		out := &t.Partitions[i]
		_, fenced := p.view.SplitISR(p.view.Partition(cluster.TP{Topic: t.TopicID, Partition: out.Partition}))
		out.EligibleLeaderReplicas = append(out.EligibleLeaderReplicas, fenced...)
	}
}

// describeTopicTo is topicMetadata for the client of a request, on either kind of node.
func (s *Server) describeTopicTo(r *request, t *store.Topic) kmsg.MetadataResponseTopic {
	if !s.clustered {
		return s.topicMetadata(t)
	}
	out, ok := r.picture().topic(t.ID)
	if !ok {
		out = topicError(new(t.Name), kerr.LeaderNotAvailable.Code)
		out.TopicID, out.IsInternal = t.ID, t.Internal || t.Name == writesTopic
	}
	return out
}

// picture is the same for all parts of a response.
func (r *request) picture() *picture {
	if r.seen == nil {
		r.seen = r.conn.s.picture(r.conn, listenerNotFoundVersion)
		if req, ok := r.msg.(*kmsg.MetadataRequest); ok {
			r.seen.version, r.seen.kept = req.Version, r.seen.keptBrokers(r.conn, req)
		}
	}
	return r.seen
}

// unsure reports whether a topic that the catalog lacks may exist all the same.
func (r *request) unsure() bool { return r.conn.s.clustered && (r.stale || !r.picture().current) }

func (s *Server) namesUnknownTopic(req *kmsg.MetadataRequest) bool {
	catalog := s.store.Catalog()
	return slices.ContainsFunc(req.Topics, func(t kmsg.MetadataRequestTopic) bool {
		return catalog.ByID[t.TopicID] == nil && (t.Topic == nil || catalog.ByName[*t.Topic] == nil)
	})
}

func (p *picture) metadataBrokers() []kmsg.MetadataResponseBroker {
	out := make([]kmsg.MetadataResponseBroker, len(p.brokers)+len(p.kept))
	for i, e := range slices.Concat(p.brokers, p.kept) {
		out[i] = kmsg.MetadataResponseBroker{NodeID: e.ID, Host: e.Host, Port: e.Port, Rack: e.Rack}
	}
	return out
}

// clusterBrokers lists the nodes for DescribeCluster, on request the fenced ones too (KIP-1073).
func (p *picture) clusterBrokers(l *listener, fenced bool) []kmsg.DescribeClusterResponseBroker {
	var out []kmsg.DescribeClusterResponseBroker
	add := func(e wire.Endpoint, fenced bool) {
		out = append(out,
			kmsg.DescribeClusterResponseBroker{NodeID: e.ID, Host: e.Host, Port: e.Port, Rack: e.Rack, IsFenced: fenced})
	}
	for _, e := range p.brokers {
		add(e, false)
	}
	for _, n := range p.view.Nodes() {
		if e, ok := endpointOf(n, l); ok && fenced && !p.lists(n.ID) {
			add(e, true)
		}
	}
	return out
}

// describeVoters puts the members of the metadata store into a DescribeQuorum response. The others' positions are those
// of their latest heartbeats, or -1 without one.
func (s *Server) describeVoters(r *request, resp *kmsg.DescribeQuorumResponse) {
	part, health := &resp.Topics[0].Partitions[0], s.core.Quorum()
	own, v := part.CurrentVoters[0], s.core.View()
	part.LeaderID, part.LeaderEpoch, part.CurrentVoters, resp.Nodes = health.Leader, int32(health.Term), nil, nil
	if health.Leader == 0 {
		part.LeaderID = -1
	}
	for _, id := range s.cfg.Cluster.RosterOf(v).IDs() {
		learner := slices.Contains(health.Learners, id)
		if health.Voters != nil && !slices.Contains(health.Voters, id) && !learner {
			continue
		}
		voter := own
		if voter.ReplicaID = id; id != s.nodeID && id != health.Leader {
			voter.LogEndOffset, voter.LastFetchTimestamp = -1, -1
			if p, ok := s.core.Progress(id); ok {
				voter.LogEndOffset = min(int64(p.Rev), own.LogEndOffset)
				voter.LastFetchTimestamp = own.LastFetchTimestamp - (s.clk.Mono() - p.At).Milliseconds()
			}
			voter.LastCaughtUpTimestamp = voter.LastFetchTimestamp
		}
		if learner {
			part.Observers = append(part.Observers, voter)
			continue
		}
		part.CurrentVoters = append(part.CurrentVoters, voter)
		if e, ok := endpointIn(v, r.conn.lis, id); ok {
			resp.Nodes = append(resp.Nodes, kmsg.DescribeQuorumResponseNode{NodeID: id,
				Listeners: []kmsg.DescribeQuorumResponseNodeListener{{
					Name: r.conn.lis.cfg.Name, Host: e.Host, Port: uint16(e.Port)}}})
		}
	}
}
