package tier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"sekali/internal/tier/tierformat"
)

// closeGap returns a key that reaches the local start. Either the log dropped the offsets in between while it was not
// tiered, or the metadata has lost their uploads. Only in the second case does the bucket have a manifest with them
// that is newer than the key.
func (t *Tier) closeGap(ctx context.Context, v *view) (tierformat.Key, error) {
	if !v.claim.Restored { // later uploads belong to a history that the restore gave up
		if k, err := t.findLost(ctx, v); err != nil || k.Holds() {
			return k, err
		}
		if _, err := t.Check(ctx); err != nil { // finding nothing in the wrong place proves nothing
			return v.key, err
		}
	}

	if v.key.Holds() {
		return v.key, v.gapError()
	}
	return v.key.EmptyAt(v.local.Start), nil
}

// regain returns a key for a tier that only the disk remembers. The settings may have gone back with the key, so they
// are no reason to give it up.
func (t *Tier) regain(ctx context.Context, v *view) (tierformat.Key, error) {
	if start := max(v.key.Start, v.lost.Start); start >= v.local.Start {
		return v.key.EmptyAt(start), nil
	}
	if v.policy.Tier.On {
		if k, err := t.findLost(ctx, v); err != nil || k.Holds() {
			return k.From(v.lost.Start), err
		}
	}
	return v.key, tierformat.ErrKeyLost
}

func (v *view) gapError() error {
	return fmt.Errorf("the tier ends at offset %d and the local log begins at %d: let a replica lead that has the "+
		"offsets in between, or put their objects back. A trim to %[2]d would give up the offsets from %d on too",
		v.key.End, v.local.Start, v.key.Start)
}

// findLost returns a key for the newest such manifest, or an empty one. It takes only what the disk lacks, since the
// manifest may never have been published.
func (t *Tier) findLost(ctx context.Context, v *view) (found tierformat.Key, err error) {
	listed, err := t.c.Bucket.List(ctx, v.id.Prefix())
	if err != nil {
		return found, err
	}

	var manifests []tierformat.Name
	least, highest := max(v.key.Seq, v.claim.Void), v.key.Seq
	for _, o := range listed {
		if n, ok := tierformat.ParseName(o.Name); ok && n.Seq >= least {
			highest = max(highest, n.Seq)
			if n.Suffix == tierformat.ManifestSuffix {
				manifests = append(manifests, n)
			}
		}
	}
	slices.SortStableFunc(manifests, func(a, b tierformat.Name) int { return cmp.Compare(b.Seq, a.Seq) })

	var damage error // it may be that of a failed upload, so it counts only if no other manifest fits
	for _, n := range manifests {
		m, err := tierformat.LoadNamed(ctx, t.c.Bucket, "", n.String())
		if errors.Is(err, tierformat.ErrDamaged) {
			damage = err
			continue
		}
		if err != nil {
			return found, err
		}

		m = m.Within(v.key.Start, v.local.Start)
		if m.End == v.local.Start {
			found = tierformat.KeyOf(n.String(), m)
			found.Seq = highest + 1
			return found, nil
		}
	}
	return found, damage
}
