package tiering

import (
	"cmp"
	"context"
	"errors"
	"path"
	"time"

	"sekali/internal/clock"
	"sekali/internal/storage/store"
	"sekali/internal/tier"
	"sekali/internal/tier/tierformat"
	"sekali/internal/tier/tierstatus"
	"sekali/internal/vfs"
)

// homeOf returns no home for a directory that contains its bucket, since a copy of it has a bucket of its own.
func homeOf(c Config) (home tier.Home, err error) {
	set, dir := c.Settings(), c.Store.Dir()
	if set.URL == "" && !vfs.LeadsOut(c.FS, dir, path.Join(store.RemoteDir, tierformat.SegmentsPrefix)) {
		return home, nil
	}
	home.WatchMs = watchEvery(set).Milliseconds()
	home.Place, err = vfs.Locate(c.FS, dir)
	return home, err
}

// watchEvery is the time between two looks at a claim that is held.
func watchEvery(set Settings) time.Duration { return min(max(set.Interval, tickMax), backoffMax) }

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
		if err == nil && s.unreached.Swap(false) {
			s.retryFailed()
		} else if err != nil {
			s.unreached.Store(true)
		}
		return err
	}

	// A changed claim is checked at once if a guest waits for that, or if this node's own right may have come with it.
	if rev, guests := tier.Guests(state); rev != s.claimRev && (guests || !s.verified.Load()) {
		s.claimRev = rev
		s.watch.hasten()
		s.probe.hasten()
	}
	if s.lostToTwin() {
		s.start(&s.protest, set.DeleteDelay/sweepsPerDelay, s.protestIfLost, "protest")
	}

	// An idle node keeps asking, or its status would show neither a recovery nor a new owner.
	if !s.verified.Load() || s.bucket.Traffic().LastError != "" {
		s.start(&s.probe, min(set.Interval, backoffMax), check, "checking the claim")
	} else {
		s.start(&s.watch, watchEvery(set), check, "checking the claim")
	}

	if claimed && s.verified.Load() {
		s.start(&s.renewal, watchEvery(set), s.renewIfChanged, "renewing the claim")
	}
	if claimed && s.verified.Load() && s.Controls() {
		s.start(&s.sweep, set.DeleteDelay/sweepsPerDelay, s.sweepOnce, "sweep")
	}
}

func (s *Service) lostToTwin() bool {
	why := s.notOwner.Load()
	return why != nil && errors.Is(*why, tier.ErrTwin)
}

// protestIfLost asks Generation first, so that a run which finds the claim regained does not delay the next protest.
func (s *Service) protestIfLost() error {
	if _, err := s.Generation(s.ctx); !errors.Is(err, tier.ErrTwin) {
		return err
	}
	return s.core.Protest(s.ctx)
}

// retryFailed ends the long pauses after failures, which an outage that is over now may have caused.
func (s *Service) retryFailed() {
	jobs := []*job{&s.sweep}
	for _, w := range *s.work.Load() {
		jobs = append(jobs, &w.audit, &w.scrub)
	}
	for _, j := range jobs {
		if j.lastError() != nil {
			j.hasten()
		}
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

// check is tier.Tier.Check, but waits until the directory is known to be a copy or none.
func (s *Service) check(ctx context.Context) (int64, error) {
	for {
		generation, err := s.core.Check(ctx)
		asking := errors.Is(err, tier.ErrAsking)
		wasAsking := s.asking.Swap(asking)
		if asking && !wasAsking {
			s.c.Log.Info("uploads and backups begin later", "reason", err)
		}
		if !asking || s.pause(ctx) != nil {
			return generation, err
		}
	}
}

// pause separates two looks for the response to a knock.
func (s *Service) pause(ctx context.Context) error {
	clock.SleepUnless(s.c.Clock, min(max(s.Settings().Interval, tickMax/10), tickMax), ctx.Done())
	return cmp.Or(ctx.Err(), s.ctx.Err())
}

// Generation verifies that the cluster owns the bucket, and returns the generation of its claim.
func (s *Service) Generation(ctx context.Context) (int64, error) {
	generation, err := s.check(ctx)
	if err == nil && !s.verified.Load() {
		err = s.republish(ctx, true)
	}

	s.noteClaim(err)
	if err == nil {
		s.notOwner.Store(nil)
		s.protest.hasten() // no earlier protest holds against the next twin

		if !s.verified.Swap(true) { // the jobs that have lacked the claim need not wait out their pauses
			for _, w := range *s.work.Load() {
				w.maintain.hasten()
				w.upload.hasten()
				w.audit.hasten()
			}
		}
	}
	return generation, err
}

// noteClaim remembers an error that says that the claim is not held.
func (s *Service) noteClaim(err error) {
	if errors.Is(err, tier.ErrNotOwner) {
		old := s.notOwner.Swap(&err)
		if errors.Is(err, tier.ErrCopy) && (old == nil || !errors.Is(*old, tier.ErrCopy)) {
			s.c.Log.Warn("the data directory is a copy", "dir", s.c.Store.Dir(), "err", err)
		}
		s.verified.Store(false)
	}
}

// BeginClaim waits until no other claim is under way on this node, and holds later ones back until end is called.
//
// A claim goes on after its command was interrupted. A repeat beside it would take its takeover for the response of an
// owner that still runs.
func (s *Service) BeginClaim(ctx context.Context) (end func(), err error) {
	select {
	case s.claiming <- struct{}{}:
		return func() { <-s.claiming }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Claim takes the bucket over, as PlanClaim has planned it.
func (s *Service) Claim(ctx context.Context, plan tierstatus.ClaimPlan) error {
	if _, err := s.check(ctx); err != nil && !errors.Is(err, tier.ErrNotOwner) {
		return err
	}

	if err := s.republish(ctx, false); err != nil {
		return err
	}

	// A twin may have appeared since a plan that found nothing to take, and nobody has consented to its loss.
	if !plan.Owned {
		if err := s.core.TakeOver(ctx); err != nil {
			return err
		}
	}

	_, err := s.Generation(ctx)
	s.sweep.hasten() // its last report may ask for this claim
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
