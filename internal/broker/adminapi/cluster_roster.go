package adminapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/store"
)

// ChangeNodes responds to `sekali cluster remove`, `replace`, `give-up`, `elect-stale`, `accept-loss` and
// `sekali tier claim`, whose request is DescribeQuorum with status.ChangeTag.
func (s *Handlers) ChangeNodes(r *api.Request, body []byte) kmsg.Response {
	resp := r.Msg.ResponseKind().(*kmsg.DescribeQuorumResponse)
	if !s.guard.May(r.Caller, auth.Alter, auth.Cluster, auth.ClusterName) {
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		return resp
	}
	var change status.Change
	if json.Unmarshal(body, &change) != nil {
		resp.ErrorCode = kerr.InvalidRequest.Code
		return resp
	}

	out, err := s.applyChange(r.Caller.Context(), change)
	switch {
	case err == nil && change.Action == status.ClaimTier:
		s.log.Warn("took the bucket over", "principal", r.Caller.Who().Name)
	case err == nil && change.Action == status.SkipLost:
		if change.AcceptLoss && len(out.Losses) > 0 {
			s.log.Warn("accepted the loss of records", "ranges", out.Losses, "principal", r.Caller.Who().Name)
		}
	case err == nil && change.Action == status.ElectStale:
		s.log.Warn("elected a stale replica", "partition", change.Partition, "node", change.Node,
			"principal", r.Caller.Who().Name)
	case err == nil && out.Done:
		s.log.Info("changed the cluster's nodes", "action", change.Action, "node", change.Node,
			"accept_data_loss", change.AcceptLoss, "principal", r.Caller.Who().Name)
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded), errors.Is(err, store.ErrNoQuorum):
		out.Stalled = cluster.ErrNoQuorum.Error()
	case errors.Is(err, cluster.ErrBusy), errors.Is(err, cluster.ErrClosed), errors.Is(err, store.ErrClosed):
		out.Stalled = err.Error()
	case err != nil:
		out.Rejected = err.Error()
	}

	body, _ = json.Marshal(out) // strings and numbers
	resp.UnknownTags.Set(status.ChangeTag, body)
	return resp
}

func (s *Handlers) applyChange(ctx context.Context, c status.Change) (out status.Outcome, err error) {
	if c.Action == status.ClaimTier || c.Action == status.PlanClaim {
		return s.changeClaim(ctx, c)
	}
	if !s.clustered {
		return out, errors.New("this is a single node, not a cluster")
	}

	switch c.Action {
	case status.Remove:
		out.Done, out.Hosted, err = s.core.Remove(c.Node)
		v := s.core.View()
		out.Down = slices.DeleteFunc(s.cfg.Cluster.RosterOf(v).IDs(), func(id int32) bool {
			return id == c.Node || v.Live(id)
		})
		return out, err
	case status.SkipLost:
		out.Losses, err = s.core.Healer().Losses(c.Partition, c.AcceptLoss)
		out.Done = err == nil
		return out, err
	case status.GiveUp:
		err = s.core.GiveUp(c.Node)
	case status.ElectStale:
		err = s.core.ElectStale(c.Partition, c.Epoch, c.Node)
	case status.Keep:
		err = s.core.Keep(c.Node)
	case status.Replace:
		err = s.core.Replace(c.Node, c.AcceptLoss)
	default:
		err = fmt.Errorf("unknown action %.40q; use the same version of sekali as the nodes", c.Action)
	}
	return status.Outcome{Done: err == nil}, err
}
