package adminapi

import (
	"context"
	"errors"

	"sekali/internal/cluster/status"
)

// claimTier makes this cluster the owner of its bucket's prefix.
func (s *Handlers) claimTier(ctx context.Context) (status.Outcome, error) {
	tier := s.core.Tier()
	if tier == nil {
		return status.Outcome{}, errors.New("tiering is off on this node")
	}
	err := tier.Claim(ctx)
	return status.Outcome{Done: err == nil}, err
}

// changeClaim serves the actions that concern the bucket.
func (s *Handlers) changeClaim(ctx context.Context, _ status.Change) (status.Outcome, error) {
	return s.claimTier(ctx)
}
