package tiering

import (
	"context"
	"errors"

	"sekali/internal/tier"
)

// sweepsPerDelay is how many sweeps run within sekali.tier.delete.delay.ms.
const sweepsPerDelay = 4

// Controls reports whether this node does the work that one node does for all.
func (s *Service) Controls() bool {
	v := s.c.View()
	return v == nil || v.Controller() == s.c.Store.NodeID()
}

// tendBucket starts the jobs that concern the whole bucket. leads tells whether this node leads a tiered partition.
func (s *Service) tendBucket(set Settings, leads bool) {
	state, err := s.state()
	if err != nil {
		return
	}
	claimed, disowned := tier.Claimed(state)
	if !leads && !claimed && !disowned {
		if set.URL != "" {
			s.start(&s.watch, max(set.Interval, tickMax), s.probeUnused, "checking the bucket")
		}
		return
	}
	check := func() error {
		_, err := s.Generation(s.ctx)
		return err
	}
	// An idle node keeps asking, or its status would show neither a recovery nor a new owner.
	if !s.verified.Load() || s.bucket.Traffic().LastError != "" {
		s.start(&s.probe, min(set.Interval, backoffMax), check, "checking the claim")
	} else {
		s.start(&s.watch, max(set.Interval, tickMax), check, "checking the claim")
	}
	if claimed && s.verified.Load() && s.Controls() {
		s.start(&s.sweep, set.DeleteDelay/sweepsPerDelay, s.sweepOnce, "sweep")
	}
}

// probeUnused lets the status show a wrong URL or key before any topic depends on the bucket.
func (s *Service) probeUnused() error {
	why := s.notOwner.Load()
	err := s.core.Probe(s.ctx)
	if err == nil {
		s.notOwner.CompareAndSwap(why, nil)
	}
	return err
}

func (s *Service) sweepOnce() error {
	swept, err := s.core.Sweep(s.ctx, s.Settings().DeleteDelay)
	if swept.Deleted > 0 {
		s.c.Log.Info("the sweep deleted dead objects", "objects", swept.Deleted, "waiting", swept.Waiting)
	}
	if swept.Unknown > 0 {
		s.c.Log.Warn("the sweep keeps objects that the metadata does not explain", "objects", swept.Unknown)
	}
	return err
}

// Generation verifies that the cluster owns the bucket, and returns the generation of its claim.
func (s *Service) Generation(ctx context.Context) (int64, error) {
	generation, err := s.core.Check(ctx)
	if err == nil && !s.verified.Load() {
		err = s.republish(ctx, true)
	}
	if s.noteClaim(err); err == nil {
		s.notOwner.Store(nil)
		if !s.verified.Swap(true) {
			for _, w := range *s.work.Load() {
				w.maintain.hasten()
				w.upload.hasten()
			}
		}
	}
	return generation, err
}

// noteClaim remembers an error that says that the claim is not held.
func (s *Service) noteClaim(err error) {
	if errors.Is(err, tier.ErrNotOwner) {
		s.notOwner.Store(&err)
		s.verified.Store(false)
	}
}

// Claim takes the bucket over.
func (s *Service) Claim(ctx context.Context) error {
	if err := s.republish(ctx, false); err != nil {
		return err
	}
	if err := s.core.TakeOver(ctx); err != nil {
		return err
	}
	_, err := s.Generation(ctx)
	return err
}

// InUse reports whether the cluster has claimed the bucket and was not disowned since. It makes no request.
func (s *Service) InUse() bool {
	state, err := s.state()
	if err != nil {
		return false
	}
	claimed, disowned := tier.Claimed(state)
	return claimed && !disowned
}
