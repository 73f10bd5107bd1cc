package export

import (
	"context"
	"fmt"
	"strings"

	"sekali/batch"
	"sekali/internal/storage/store"
	"sekali/internal/tier/stored"
	"sekali/meta"
)

// openTiers finds the partitions that have records in a bucket.
func (s *source) openTiers(o *Options, state *meta.State) (err error) {
	s.bucket = stored.Bucket(s.fs, s.dir, o.Bucket)
	s.tiers, err = stored.Partitions(state)
	return err
}

func (s *source) tier(p planned) stored.Partition {
	return s.tiers[store.Place{Topic: p.topic, Partition: p.n}]
}

// firstOffset is where whole begins, given the base of the first segment on the disk.
func (s *source) firstOffset(ctx context.Context, p planned, base int64) (int64, error) {
	if !s.tier(p).Holds() {
		return base, nil
	}

	base, err := s.tier(p).Base(ctx, s.bucket)
	if err != nil {
		return 0, fmt.Errorf("%w; give the daemon's sekali.tier settings by --config or --set", err)
	}
	return base, nil
}

// logStart is the first offset that clients see of a partition whose first segment begins at base.
func (s *source) logStart(p planned, base int64) int64 {
	t := s.tier(p)
	if t.Holds() {
		return t.Start
	}
	return max(t.Start, s.start(p), base)
}

// whole calls fn for every batch of a partition that may be tiered: first for those in the bucket, then for the later
// ones on the disk.
func (s *source) whole(ctx context.Context, p planned, fn func(batch.View) error) error {
	t := s.tier(p)
	if !t.Holds() {
		return s.each(p, fn)
	}
	if s.start(p) > t.End {
		return fmt.Errorf("the bucket ends at offset %d, and the disk begins at %d: see sekali check %s", t.End,
			s.start(p), s.dir)
	}

	next := t.End
	err := t.Batches(ctx, s.bucket, func(v batch.View) error {
		if s.read != nil {
			s.read(int64(len(v)))
		}
		next = max(next, v.LastOffset()+1)
		return fn(v)
	})
	if err != nil {
		return err
	}

	// The disk may still have batches that the bucket has given already.
	return s.each(p, func(v batch.View) error {
		if v.LastOffset() < next {
			return nil
		}
		return fn(v)
	})
}

// isTierSetting knows the topic settings of tiering, which a Kafka without its plug-in rejects.
func isTierSetting(name, _ string) bool {
	return strings.HasPrefix(name, "remote.") || strings.HasPrefix(name, "local.retention.")
}
