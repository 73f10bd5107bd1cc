package adminapi

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
	"sekali/internal/wire"
)

// reassignOnCluster moves partitions. It responds when the moves have begun.
func (s *Handlers) reassignOnCluster(r *api.Request, req *kmsg.AlterPartitionAssignmentsRequest,
	resp *kmsg.AlterPartitionAssignmentsResponse) {
	ctx, cancel := s.withAgentTimeout(r, req.TimeoutMillis)
	defer cancel()
	var results []error
	noQuorum := r.Change(func() *api.Refused {
		results = s.reassignAll(ctx, req)
		return nil
	})

	for _, t := range req.Topics {
		out := kmsg.AlterPartitionAssignmentsResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			part, no := kmsg.AlterPartitionAssignmentsResponseTopicPartition{Partition: p.Partition}, noQuorum
			if no == nil {
				no, results = moveResult(results[0]), results[1:]
			}
			if no != nil {
				part.ErrorCode, part.ErrorMessage = no.Code, new(no.Why)
			}
			out.Partitions = append(out.Partitions, part)
		}
		resp.Topics = append(resp.Topics, out)
	}
}

var errNamedTwice = errors.New("the request names the partition more than once")

// reassignAll returns a result for each partition of the request, in its order.
func (s *Handlers) reassignAll(ctx context.Context, req *kmsg.AlterPartitionAssignmentsRequest) []error {
	var all []cluster.Reassignment
	view, named := s.core.View(), map[cluster.TP]int{}
	for _, t := range req.Topics {
		var id [16]byte
		if found := view.Topic(t.Topic); found != nil {
			id = found.ID
		}
		for _, p := range t.Partitions {
			tp := cluster.TP{Topic: id, Partition: p.Partition}
			all = append(all, cluster.Reassignment{TP: tp, Replicas: p.Replicas,
				KeepFactor: req.Version >= 1 && !req.AllowReplicationFactorChange})
			named[tp]++
		}
	}

	// Two targets for one partition would undo each other.
	twice := func(r cluster.Reassignment) bool { return named[r.TP] > 1 && view.Partition(r.TP) != nil }
	done := s.core.Agent().Reassign(ctx, slices.DeleteFunc(slices.Clone(all), twice))

	results := make([]error, len(all))
	for i, r := range all {
		if twice(r) {
			results[i] = errNamedTwice
		} else {
			results[i], done = done[0], done[1:]
		}
	}
	return results
}

func moveResult(err error) *api.Refused {
	code := kerr.InvalidReplicaAssignment
	switch {
	case err == nil:
		return nil
	case errors.Is(err, errNamedTwice):
		code = kerr.InvalidRequest
	case errors.Is(err, cluster.ErrUnknownPartition):
		code = kerr.UnknownTopicOrPartition
	case errors.Is(err, cluster.ErrNoReassignment):
		code = kerr.NoReassignmentInProgress
	case errors.Is(err, cluster.ErrFactor):
		code = kerr.InvalidReplicationFactor
	case errors.Is(err, cluster.ErrClosed):
		code = kerr.NotController
	case !errors.Is(err, cluster.ErrAssignment) && !errors.Is(err, cluster.ErrLastCopy) &&
		!errors.Is(err, cluster.ErrNodeDown):
		return api.Refuse(kerr.RequestTimedOut, "The cluster's metadata store did not respond in time; the change may "+
			"still take effect.")
	}
	return api.Refuse(code, err.Error())
}

// listOnCluster lists the moves under way. With status.PlanTag it is the request of `sekali cluster spread` for its
// plan.
func (s *Handlers) listOnCluster(r *api.Request, req *kmsg.ListPartitionReassignmentsRequest,
	resp *kmsg.ListPartitionReassignmentsResponse) {
	s.startTimeout(r, req.TimeoutMillis)
	no := r.Change(func() *api.Refused { return s.addPlan(req, resp) })
	if no != nil {
		resp.ErrorCode, resp.ErrorMessage = no.Code, new(no.Why)
		return
	}

	view, asked := s.core.View(), map[string][]int32{}
	for _, t := range req.Topics {
		asked[t.Topic] = append(asked[t.Topic], t.Partitions...)
	}
	if req.Topics == nil {
		for p := range view.Partitions() {
			if p.Reassigning() {
				name := view.TopicByID(p.TP.Topic).Name
				asked[name] = append(asked[name], p.TP.Partition)
			}
		}
	}

	for _, name := range slices.Sorted(maps.Keys(asked)) {
		t, out := view.Topic(name), kmsg.ListPartitionReassignmentsResponseTopic{Topic: name}
		if t == nil {
			continue
		}
		slices.Sort(asked[name])
		for _, n := range slices.Compact(asked[name]) {
			if p := view.Partition(cluster.TP{Topic: t.ID, Partition: n}); p != nil && p.Reassigning() {
				out.Partitions = append(out.Partitions, kmsg.ListPartitionReassignmentsResponseTopicPartition{
					Partition: n, Replicas: p.Replicas, AddingReplicas: p.Adding, RemovingReplicas: p.Removing})
			}
		}
		if len(out.Partitions) > 0 {
			resp.Topics = append(resp.Topics, out)
		}
	}
}

// addPlan gives the response a plan if the request asks for one.
func (s *Handlers) addPlan(req *kmsg.ListPartitionReassignmentsRequest,
	resp *kmsg.ListPartitionReassignmentsResponse) *api.Refused {
	body, _ := wire.TaggedField(&req.UnknownTags, status.PlanTag)
	if body == nil {
		return nil
	}
	var asked status.PlanRequest
	if err := json.Unmarshal(body, &asked); err != nil {
		return api.Refuse(kerr.InvalidRequest, "The request for a plan is malformed.")
	}

	moves, loads, err := s.core.Spread(asked.Replicas, asked.ByBytes)
	if err != nil {
		return moveResult(err)
	}
	plan := status.Plan{Moves: make([]status.Move, len(moves))}
	for i, m := range moves {
		plan.Moves[i] = status.Move{Topic: m.Topic, Partition: m.TP.Partition, Internal: m.Internal, From: m.From, To: m.To,
			Together: m.Together}
	}
	for _, l := range loads {
		plan.Loads = append(plan.Loads, status.Load(l))
	}

	if body, err = json.Marshal(plan); err != nil {
		return api.RefuseErr(err)
	}
	resp.UnknownTags.Set(status.PlanTag, body)
	return nil
}
