package broker

import (
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/cluster"
	"sekali/plog"
	"sekali/store"
)

// planReplicas gives a new topic the replication factor or the assignment of its request, which has partitions 0 to
// n-1 once each. The cluster's placement checks both.
func (s *Server) planReplicas(spec *store.NewTopic, t *kmsg.CreateTopicsRequestTopic) {
	if len(t.ReplicaAssignment) == 0 {
		if spec.Factor = t.ReplicationFactor; spec.Factor < 0 {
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

func (s *Server) addPartitionsOnCluster(t *kmsg.CreatePartitionsRequestTopic, validateOnly bool) error {
	var assignment [][]int32
	for _, a := range t.Assignment {
		assignment = append(assignment, a.Replicas)
	}
	return s.store.AddPartitionsTo(t.Topic, t.Count, assignment, validateOnly)
}

// awaitFreed lets the names of deleted topics become free, so that they can be used again at once. The deletions hold
// and go on if that takes longer.
func (s *Server) awaitFreed(resp *kmsg.DeleteTopicsResponse) {
	s.core.Await(s.core.Timeout(), func(v *cluster.View) bool {
		return !slices.ContainsFunc(resp.Topics, func(t kmsg.DeleteTopicsResponseTopic) bool {
			return t.ErrorCode == 0 && v.TopicByID(t.TopicID) != nil
		})
	})
}

// factorOf is the replication factor of a topic's first partition.
func (s *Server) factorOf(t *store.Topic) int {
	if !s.clustered {
		return 1
	}
	if p := s.core.View().Partition(cluster.TP{Topic: t.ID}); p != nil {
		return p.Factor()
	}
	return s.cfg.DefaultFactor()
}

// electOnCluster is ElectLeaders. Without topics it covers all partitions, and leaves out those that need no election.
func (s *Server) electOnCluster(r *request, req *kmsg.ElectLeadersRequest, resp *kmsg.ElectLeadersResponse,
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
	var results []error
	noQuorum := r.change(func() *refused {
		results = s.core.Elect(tps, unclean)
		return nil
	})
	for _, t := range topics {
		out := kmsg.ElectLeadersResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			no := noQuorum
			if no == nil {
				no, results = electionResult(results[0], unclean), results[1:]
			}
			if no == nil {
				out.Partitions = append(out.Partitions, kmsg.ElectLeadersResponseTopicPartition{Partition: p})
			} else if req.Topics != nil || no.code != kerr.ElectionNotNeeded.Code {
				out.Partitions = append(out.Partitions, elected(p, no))
			}
		}
		resp.Topics = append(resp.Topics, out)
	}
}

func electionResult(err error, unclean bool) *refused {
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
	return refuse(code, code.Description)
}

// clusterCode is the code of an error that only a cluster node has; 0 for any other.
func clusterCode(err error) int16 {
	switch {
	case errors.Is(err, store.ErrNoQuorum), errors.Is(err, cluster.ErrNoQuorum), errors.Is(err, plog.ErrDeposed):
		return kerr.RequestTimedOut.Code
	case errors.Is(err, plog.ErrNotLeader), errors.Is(err, store.ErrNotHosted):
		return kerr.NotLeaderForPartition.Code
	case errors.Is(err, plog.ErrBacklog):
		return kerr.NotEnoughReplicas.Code
	case errors.Is(err, cluster.ErrFactor):
		return kerr.InvalidReplicationFactor.Code
	case errors.Is(err, cluster.ErrAssignment):
		return kerr.InvalidReplicaAssignment.Code
	case errors.Is(err, cluster.ErrClosed):
		return kerr.NotController.Code
	}
	return 0
}
