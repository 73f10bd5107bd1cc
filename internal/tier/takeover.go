package tier

import (
	"context"
	"errors"
	"fmt"

	"sekali/internal/blob"
	"sekali/internal/storage/store"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
)

// TakeOver makes this cluster the owner of the bucket, and any other read-only, or ends a Fork. It may be repeated.
func (t *Tier) TakeOver(ctx context.Context) error {
	if _, err := t.Check(ctx); err == nil {
		return t.endFork(ctx)
	} else if !errors.Is(err, ErrNotOwner) {
		return err
	}

	if err := retry(func() error { return t.outbid(ctx) }); err != nil {
		return err
	}
	_, err := t.Check(ctx)
	return err
}

// LastTakeover returns the generation at which the cluster last took the bucket over, or 0.
func LastTakeover(state *meta.State) int64 { return readClaim(state).Taken }

// outbid puts and confirms a claim whose generation lies above all that the bucket, the metadata and the keys show.
func (t *Tier) outbid(ctx context.Context) error {
	state, _, err := t.c.Meta.Snapshot(ctx)
	if err != nil {
		return err
	}
	all, err := t.readCatalog(state)
	if err != nil {
		return err
	}
	old := readClaim(state)
	if err := t.recognise(ctx, all, old); err != nil {
		return err
	}

	listed, err := t.c.Bucket.List(ctx, tierformat.ClaimsPrefix)
	if err != nil {
		return err
	}
	newest := old.newest()
	for _, o := range listed {
		newest = max(newest, generationOf(o.Name))
	}
	for _, k := range all.keys {
		newest = max(newest, tierformat.Era(k.Seq))
	}

	c := claim{Taken: newest + takeoverLead, Void: old.Void}
	c.Confirmed = t.claimName(c.Taken)
	if old.Restored {
		c.Void = c.floor()
		c.Inherited, c.InheritedMs = old.Inherited, old.InheritedMs // the backup may be a copy's, and nobody has consented

		// 0.3.0 responds to no knock, so it may still run and need the records that this cluster lacks.
		for _, o := range listed {
			if t.c.Home.Inode != 0 && generationOf(o.Name) > c.Inherited && parseMark(o.Name).lineage == "" {
				c.Inherited, c.InheritedMs = generationOf(o.Name), t.c.Now()
			}
		}
	}

	if err := t.putClaim(ctx, c.Confirmed); err != nil {
		return err
	}
	return t.swap(ctx, state, c.op())
}

// takeoverLead passes the claims that the nodes of the former owner may have on their way.
const takeoverLead = 100

// recognise rejects a bucket that is plainly not this cluster's, which a mistyped URL would hand to the sweep.
func (t *Tier) recognise(ctx context.Context, all catalog, c claim) error {
	if err := t.avoidBackup(ctx); err != nil {
		return err
	}

	listed, err := t.c.Bucket.List(ctx, tierformat.SegmentsPrefix)
	if err != nil {
		return err
	}
	for _, o := range listed {
		if n, ok := tierformat.ParseName(o.Name); ok && n.Suffix == tierformat.LogSuffix && all.topics[n.ID.Topic] {
			return nil
		}
	}

	// No records in the bucket belong to a topic of this cluster. That is right only if it has none there, and the
	// bucket is unused or was claimed under its id.
	switch {
	case all.holds:
		if ousted, err := t.superseded(ctx, c); err != nil {
			return err
		} else if ousted && c.Confirmed != "" && t.c.ClusterID != "" {
			return fmt.Errorf("another copy of this cluster has claimed %s, and the records that this one uploaded are "+
				"gone there: put them back from the store's versions. If they are lost for good, see "+
				`"The bucket was emptied" in docs/reference/repair.md`, t.c.Bucket)
		}
		return fmt.Errorf("%s has none of the records that this cluster uploaded: start the nodes with the "+
			"sekali.tier.url that it had. For a bucket that is lost for good, see "+
			`"The bucket was emptied" in docs/reference/repair.md`, t.c.Bucket)
	case len(listed) > 0 && c.Confirmed == "" && !c.Disowned:
		own, err := t.superseded(ctx, c)
		if err != nil {
			return err
		}
		if own && t.c.ClusterID != "" {
			return nil // the metadata is from before the cluster's first claim
		}
		return fmt.Errorf("%s holds the topics of another cluster: %s", t.c.Bucket, prefixInUse)
	case t.c.ClusterID == "":
		return nil
	case len(listed) == 0:
		listed, err = t.c.Bucket.List(ctx, tierformat.BackupsPrefix)
		if len(listed) == 0 {
			return err
		}
	}
	return t.recogniseClaim(ctx)
}

// avoidBackup rejects a prefix that is a backup, unless a tier has already begun there.
func (t *Tier) avoidBackup(ctx context.Context) error {
	byHand, err := t.c.Bucket.List(ctx, store.ManifestFile)
	if len(byHand) == 0 {
		return err
	}

	if claims, err := t.c.Bucket.List(ctx, tierformat.ClaimsPrefix); err != nil || len(claims) > 0 {
		return err
	}
	return fmt.Errorf("%s holds a backup that was taken by hand: move it, or give the tier a prefix of its own",
		t.c.Bucket)
}

// recogniseClaim rejects a bucket that only other clusters have claimed. A restored directory keeps its cluster id.
func (t *Tier) recogniseClaim(ctx context.Context) error {
	claims, err := t.c.Bucket.List(ctx, tierformat.ClaimsPrefix)
	if len(claims) == 0 {
		return err
	}

	for _, o := range claims {
		text, err := blob.GetAll(ctx, t.c.Bucket, o.Name)
		if errors.Is(err, blob.ErrNotFound) { // it was renewed
			return errChanged
		}
		if err != nil || string(text) == t.claimText() {
			return err
		}
	}
	return fmt.Errorf("%s holds the data of a cluster with another id: check sekali.tier.url", t.c.Bucket)
}
