package changes

import (
	"encoding/json"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/audit"
	"sekali/internal/access/auth"
	"sekali/internal/cluster/status"
	"sekali/internal/wire"
)

func decimal(n int32) string { return strconv.Itoa(int(n)) }

func reassign(c *change, req *kmsg.AlterPartitionAssignmentsRequest, resp *kmsg.AlterPartitionAssignmentsResponse) {
	c.noteWhole(resp.ErrorCode)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			c.note(partition{t.Topic, p.Partition}, p.ErrorCode)
		}
	}

	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			c.record(topicResource, t.Topic, c.take(partition{t.Topic, p.Partition}),
				audit.Details{"partition": p.Partition, "nodes": p.Replicas, "cancel": p.Replicas == nil})
		}
	}
}

func alterLogDirs(c *change, req *kmsg.AlterReplicaLogDirsRequest, resp *kmsg.AlterReplicaLogDirsResponse) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			c.note(partition{t.Topic, p.Partition}, p.ErrorCode)
		}
	}

	for _, dir := range req.Dirs {
		for _, t := range dir.Topics {
			for _, p := range t.Partitions {
				c.record(topicResource, t.Topic, c.take(partition{t.Topic, p}), audit.Details{"partition": p, "dir": dir.Dir})
			}
		}
	}
}

// electLeaders goes by the response, because a request for all partitions names none.
func electLeaders(c *change, req *kmsg.ElectLeadersRequest, resp *kmsg.ElectLeadersResponse) {
	c.noteWhole(resp.ErrorCode)
	unclean := req.ElectionType == 1
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			c.record(topicResource, t.Topic, p.ErrorCode, audit.Details{"partition": p.Partition, "unclean": unclean})
		}
	}
	if len(resp.Topics) == 0 {
		c.record(clusterResource, auth.ClusterName, c.whole, audit.Details{"unclean": unclean})
	}
}

func updateFeatures(c *change, req *kmsg.UpdateFeaturesRequest, resp *kmsg.UpdateFeaturesResponse) {
	c.noteWhole(resp.ErrorCode)
	for _, r := range resp.Results {
		c.note(r.Feature, r.ErrorCode)
	}

	for _, u := range req.FeatureUpdates {
		c.record("FEATURE", u.Feature, c.take(u.Feature), audit.Details{"level": u.MaxVersionLevel})
	}
}

// changeNodes records a status.Change. Its sender repeats it until it is done.
func changeNodes(c *change, req *kmsg.DescribeQuorumRequest, resp *kmsg.DescribeQuorumResponse) {
	var asked status.Change
	body, tagged := wire.TaggedField(&req.UnknownTags, status.ChangeTag)
	if !tagged || json.Unmarshal(body, &asked) != nil {
		return
	}
	onlyAsks := asked.Action == status.PlanClaim || (asked.Action == status.SkipLost && !asked.AcceptLoss)
	if onlyAsks {
		return
	}

	c.noteWhole(resp.ErrorCode)
	c.action = "ChangeNode"
	e := c.event("NODE", decimal(asked.Node), c.whole,
		audit.Details{"operation": string(asked.Action), "accept_loss": asked.AcceptLoss})
	switch asked.Action {
	case status.ClaimTier:
		c.action = "ClaimTier"
		e = c.event("CLUSTER", auth.ClusterName, c.whole, nil)
		if asked.AcceptLoss {
			e.Details = audit.Details{"accept_loss": true}
		}
	case status.ElectStale:
		c.action = "ElectStale"
		e = c.event("PARTITION", asked.Partition, c.whole, audit.Details{"node": asked.Node})
	case status.SkipLost:
		c.action = "AcceptLoss"
		e = c.event("PARTITION", asked.Partition, c.whole, nil)
	}

	// Without an error code, the outcome is in the response's tag. A change that is stalled or under way is routine,
	// since its sender asks again.
	var out status.Outcome
	body, _ = wire.TaggedField(&resp.UnknownTags, status.ChangeTag)
	switch err := json.Unmarshal(body, &out); {
	case c.whole != 0:
	case err != nil, out.Stalled != "":
		e.Outcome, e.Routine = audit.Unknown, true
	case out.Rejected != "":
		e.Outcome = audit.Failure
	case !out.Done:
		e.Outcome, e.Routine = audit.Started, true
	}

	// Each range of lost records gets an event of its own, in place of the one for the request.
	if len(out.Losses) == 0 {
		c.add(e)
	}
	for _, loss := range out.Losses {
		e := e
		e.Name, e.Details = loss.Partition, audit.Details{"first": loss.First, "last": loss.Last}
		if loss.Kept != "" {
			e.Outcome = audit.Failure
		}
		c.add(e)
	}
}
