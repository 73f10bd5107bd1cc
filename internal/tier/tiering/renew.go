package tiering

import (
	"context"
	"time"

	"sekali/internal/clock"
	"sekali/internal/tier"
	"sekali/meta"
)

// leaveMax is how long a stop waits for the bucket and the metadata.
const leaveMax = 2 * time.Second

// progress changes when the node stores a record or learns of any change of the metadata but the claim's.
type progress struct {
	ends int64
	rev  meta.Rev
	keys int
}

// renewIfChanged lets a snapshot of this directory find out that it lacks something, also while nothing is uploaded.
// An idle node writes nothing, since each renewal leaves a version behind in a bucket that keeps them.
func (s *Service) renewIfChanged() error {
	state, err := s.state()
	if err != nil {
		return err
	}

	var now progress
	state.Range("", func(item meta.Item) bool {
		if item.Key != tier.ClaimKey {
			now.rev = max(now.rev, item.Rev)
			now.keys++
		}
		return true
	})
	for _, t := range s.c.Store.Catalog().ByID {
		for _, l := range t.Partitions {
			if l != nil {
				now.ends += l.Offsets().End
			}
		}
	}

	if now == s.renewedAt {
		return nil
	}
	err = s.core.Outdate(s.ctx)
	if err == nil {
		s.renewedAt = now
	}
	return err
}

// Leave renews the claim a last time, so that no snapshot from this run passes for the directory that has moved. It
// may follow Stop.
func (s *Service) Leave(ctx context.Context) {
	if !s.verified.Load() {
		return
	}

	ctx, cancel := clock.WithTimeout(context.WithoutCancel(ctx), s.c.Clock, leaveMax)
	defer cancel()
	if err := s.core.Outdate(ctx); err != nil {
		s.c.Log.Info("the node stops without renewing its claim on the bucket", "err", err)
	}
}
