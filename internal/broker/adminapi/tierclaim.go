package adminapi

import (
	"context"
	"errors"
	"fmt"

	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
)

// changeClaim plans a claim of the bucket's prefix, or makes it.
func (s *Handlers) changeClaim(ctx context.Context, c status.Change) (status.Outcome, error) {
	out, err := s.planAndClaim(ctx, c)
	if errors.Is(err, context.Canceled) { // a claim waits for the bucket's owner, so this says nothing of the majority
		err = fmt.Errorf("%w. Run the command again once it is back", cluster.ErrClosed)
	}
	return out, err
}

// planAndClaim checks the plan here, so that no command can pass it by.
func (s *Handlers) planAndClaim(ctx context.Context, c status.Change) (status.Outcome, error) {
	tier := s.core.Tier()
	if tier == nil {
		return status.Outcome{}, errors.New("tiering is off on this node")
	}

	if c.Action == status.ClaimTier {
		end, err := tier.BeginClaim(ctx)
		if err != nil {
			return status.Outcome{}, err
		}
		defer end()
	}

	plan, err := tier.PlanClaim(ctx, c.Action == status.ClaimTier && !c.AcceptLoss)
	if err != nil {
		return status.Outcome{}, err
	}
	out := status.Outcome{Claim: &plan}
	switch {
	case c.Action == status.PlanClaim:
		return out, nil
	case plan.Refusal != "" && !c.AcceptLoss:
		return out, errors.New(plan.Refused())
	}

	for _, l := range plan.Losses { // first, since a claim that fails may have taken effect
		s.log.Warn("the claim gives up records in the bucket", "topic", l.Topic, "partition", l.Partition,
			"first", l.First, "last", l.Last, "bytes", l.Bytes, "accept_data_loss", c.AcceptLoss)
	}

	err = tier.Claim(ctx, plan)
	out.Done = err == nil
	return out, err
}
