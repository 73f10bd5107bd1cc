package tier

import (
	"context"
	"errors"
	"slices"

	"sekali/internal/blob"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
)

// Standing is how a cluster's metadata relates to the claims in its bucket.
type Standing struct {
	State    *meta.State
	Owner    bool // TakeOver would change nothing, unless there is a Fork
	Fork     Fork // of an owner
	Disowned bool // by a restore, detach or repair
	Restored bool
	// Superseded means that a copy of this cluster has renewed the claim or taken it over, unknown to this metadata.
	Superseded bool
	// Unproven means that a directory of release 0.3.0 may need the bucket. That release neither responds to a knock nor
	// protests, and its directories look like their copies, so its silence proves nothing.
	Unproven bool
}

// Standing fails where TakeOver would, because the bucket is not this cluster's.
func (t *Tier) Standing(ctx context.Context) (s Standing, err error) {
	err = retry(func() error {
		state, _, err := t.c.Meta.Snapshot(ctx)
		if err != nil {
			return err
		}
		c := readClaim(state)
		s = Standing{State: state, Disowned: c.Disowned, Restored: c.Restored, Unproven: c.Inherited > 0}

		if c.Confirmed != "" { // or Check would make the first claim
			if _, err := t.Check(ctx); !errors.Is(err, ErrNotOwner) {
				s.Owner = err == nil
				if s.Owner {
					_, c, listed, failed := t.inspect(ctx)
					s.Fork = c.fork(listed)
					s.Unproven = c.Inherited > 0
					err = failed
				}
				return err
			}
		}

		all, err := t.readCatalog(state)
		if err == nil {
			err = t.recognise(ctx, all, c)
		}
		if err == nil && !c.Disowned {
			s.Superseded, err = t.superseded(ctx, c)
		}
		if err != nil || t.c.Home.Inode == 0 {
			return err
		}

		listed, err := t.c.Bucket.List(ctx, tierformat.ClaimsPrefix)
		owner := newestClaim(listed)
		if owner.generation > 0 && owner.lineage == "" { // only a claim of 0.3.0 has no lineage
			s.Unproven = true
		}
		return err
	})
	return s, err
}

// superseded reports whether the bucket has a claim with this cluster's id that the metadata does not know, and that is
// at least as new as its own.
func (t *Tier) superseded(ctx context.Context, c claim) (bool, error) {
	listed, err := t.c.Bucket.List(ctx, tierformat.ClaimsPrefix)
	for _, o := range listed {
		own := o.Name == c.Confirmed || slices.Contains(c.Pending, o.Name)
		if own || generationOf(o.Name) < max(generationOf(c.Confirmed), 1) {
			continue
		}

		text, err := blob.GetAll(ctx, t.c.Bucket, o.Name)
		if errors.Is(err, blob.ErrNotFound) { // it was renewed
			return false, errChanged
		}
		if err != nil || string(text) == t.claimText() {
			return err == nil, err
		}
	}
	return false, err
}
