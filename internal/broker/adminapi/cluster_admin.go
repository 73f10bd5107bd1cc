package adminapi

import (
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/broker/topology"
	"sekali/internal/cluster"
	"sekali/internal/protect"
	"sekali/internal/storage/store"
)

// planReplicas gives a new topic the replication factor or the assignment of its request, which has partitions 0 to
// n-1 once each. The cluster's placement checks both.
func (s *Handlers) planReplicas(spec *store.NewTopic, t *kmsg.CreateTopicsRequestTopic) {
	if len(t.ReplicaAssignment) == 0 {
		spec.Factor = t.ReplicationFactor
		if spec.Factor < 0 {
			spec.Factor = int16(s.cfg.DefaultFactor())
		}
		return
	}

	spec.Assignment = make([][]int32, len(t.ReplicaAssignment))
	for _, a := range t.ReplicaAssignment {
		spec.Assignment[a.Partition] = a.Replicas
	}
	spec.Factor = int16(min(len(spec.Assignment[0]), cluster.MembersMax))
}

// electOnCluster elects leaders. Without topics it covers all partitions, and leaves out those that need no election.
func (s *Handlers) electOnCluster(r *api.Request, req *kmsg.ElectLeadersRequest, resp *kmsg.ElectLeadersResponse,
	unclean bool) {
	catalog, topics := s.store.Catalog(), req.Topics
	if topics == nil {
		for _, name := range slices.Sorted(maps.Keys(catalog.ByName)) {
			topics = append(topics, kmsg.ElectLeadersRequestTopic{Topic: name, Partitions: wholeTopic(catalog.ByName[name])})
		}
	}

	var tps []cluster.TP
	for _, t := range topics {
		var id store.TopicID
		if found := catalog.ByName[t.Topic]; found != nil {
			id = found.ID
		}
		for _, p := range t.Partitions {
			tps = append(tps, cluster.TP{Topic: id, Partition: p})
		}
	}

	ctx, cancel := s.withAgentTimeout(r, req.TimeoutMillis)
	defer cancel()
	var results []error
	noQuorum := r.Change(func() *api.Refused {
		results = s.core.Agent().Elect(ctx, tps, unclean)
		return nil
	})

	// The results are in the order of tps, so each partition takes the next one.
	for _, t := range topics {
		out := kmsg.ElectLeadersResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			no := noQuorum
			if no == nil {
				no, results = electionResult(results[0], unclean), results[1:]
			}
			if no == nil {
				out.Partitions = append(out.Partitions, kmsg.ElectLeadersResponseTopicPartition{Partition: p})
			} else if req.Topics != nil || no.Code != kerr.ElectionNotNeeded.Code {
				out.Partitions = append(out.Partitions, elected(p, no))
			}
		}
		resp.Topics = append(resp.Topics, out)
	}
}

func electionResult(err error, unclean bool) *api.Refused {
	if _, ok := errors.AsType[*protect.Error](err); ok {
		return api.RefuseErr(err)
	}

	code := kerr.RequestTimedOut
	switch {
	case err == nil:
		return nil
	case errors.Is(err, cluster.ErrUnknownPartition):
		code = kerr.UnknownTopicOrPartition
	case errors.Is(err, cluster.ErrNotNeeded):
		code = kerr.ElectionNotNeeded
	case errors.Is(err, cluster.ErrNoCandidate) && unclean:
		code = kerr.EligibleLeadersNotAvailable
	case errors.Is(err, cluster.ErrNoCandidate):
		code = kerr.PreferredLeaderNotAvailable
	}
	return api.Refuse(code, code.Description)
}

// describeVoters puts the members of the metadata store into a DescribeQuorum response. The others' positions are those
// of their latest heartbeats, or -1 without one.
func (s *Handlers) describeVoters(r *api.Request, resp *kmsg.DescribeQuorumResponse) {
	part, health := &resp.Topics[0].Partitions[0], s.core.Quorum()
	own, v := part.CurrentVoters[0], s.core.View()
	part.LeaderID, part.LeaderEpoch = health.Leader, int32(health.Term)
	part.CurrentVoters, resp.Nodes = nil, nil

	for _, id := range s.cfg.Cluster.RosterOf(v).IDs() {
		learner := slices.Contains(health.Learners, id)
		if health.Voters != nil && !slices.Contains(health.Voters, id) && !learner {
			continue
		}

		voter := own
		voter.ReplicaID = id
		if id != s.nodeID && id != health.Leader {
			// Another follower is known only by its heartbeat, whose age is turned into a time on this node's clock.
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
		if e, ok := topology.EndpointIn(v, r.Caller, id); ok {
			resp.Nodes = append(resp.Nodes, kmsg.DescribeQuorumResponseNode{NodeID: id,
				Listeners: []kmsg.DescribeQuorumResponseNodeListener{{
					Name: r.Caller.Listener(), Host: e.Host, Port: uint16(e.Port)}}})
		}
	}
}
