package queues

import (
	"context"

	"sekali/internal/share"
)

// Date fills in the OldestMs of each partition. It reads records, so unlike the other methods it blocks.
func (s *Service) Date(ctx context.Context, all ...share.Queue) {
	if date := s.hooks.Load().Date; date != nil {
		date(ctx, all)
	}
}
