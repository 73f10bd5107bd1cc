package tier

import (
	"context"
	"slices"

	"sekali/internal/storage/plog"
	"sekali/internal/tier/tierformat"
)

// DeleteBefore raises the log start, with the contract of plog.Log.DeleteBefore. It needs no bucket (B6). Clients see
// the new start as soon as the log's mark has it.
func (t *Tier) DeleteBefore(ctx context.Context, p Partition, offset int64) error {
	tiered := false
	err := t.change(ctx, p, func(v *view) (tierformat.Key, error) {
		tiered = v.exists || v.policy.Tier.On || v.lost.Known
		switch {
		case offset < 0 || offset > p.Log.Offsets().High:
			return v.key, plog.ErrRange
		case v.lost.Known && offset < v.local.Start:
			return v.key, tierformat.ErrKeyLost
		case v.lost.Known:
			k := tierformat.Key{Seq: v.lost.LostSeq}.EmptyAt(max(offset, v.key.Start, v.lost.Start))
			return k, p.Log.Flush(offset)
		case !tiered || (!v.key.Holds() && offset < v.local.Start):
			return v.key, nil
		case v.key.End <= offset && offset < v.local.Start: // an empty key would hide the rest of the gap
			return v.key, v.gapError()
		}
		return v.key.From(offset), p.Log.Flush(offset) // or a crash could leave the log shorter than its key
	})
	if err != nil {
		return err
	}

	if err := p.Log.DeleteBefore(offset); !tiered { // a tiered log follows its key at the next tick anyway
		return err
	}
	return nil
}

// retain first deletes what the key alone proves to have expired, so that an outage of the bucket stops no more than it
// must. Then it looks at each object.
func (t *Tier) retain(ctx context.Context, p Partition) error {
	err := t.expire(ctx, p, func(v *view) (tierformat.Key, error) { return v.retained(v.summary()), nil })
	if err != nil {
		return err
	}

	return t.expire(ctx, p, func(v *view) (tierformat.Key, error) {
		if !outdated(v.key) {
			return v.key, nil
		}

		m, err := tierformat.LoadManifest(ctx, t.c.Bucket, v.key)
		if err != nil {
			return v.key, err
		}

		var objects []tierformat.Extent
		for _, o := range m.Objects {
			objects = append(objects, o.Extent())
		}
		return v.retained(objects).Summing(m), nil
	})
}

// expire is a change that reports by how much it has raised the start.
func (t *Tier) expire(ctx context.Context, p Partition, next func(*view) (tierformat.Key, error)) error {
	var seen *view
	var after tierformat.Key
	err := t.change(ctx, p, func(v *view) (_ tierformat.Key, err error) {
		seen = v
		after, err = next(v)
		if err == nil && after.Start > v.key.Start {
			if t.c.Deleting != nil {
				t.c.Deleting(p.Log, after.Start)
			}
			err = t.confirmPolicy(ctx, p, v)
		}
		return after, err
	})

	if err == nil && after.Start > seen.key.Start && t.c.Retained != nil {
		t.c.Retained(seen.id, seen.key.Start, after.Start)
	}
	return err
}

// confirmPolicy fails unless the policy by which a view was judged still holds. The swap compares the topic's own
// settings, but its defaults reach this node later than the metadata does.
func (t *Tier) confirmPolicy(ctx context.Context, p Partition, v *view) error {
	if err := t.c.Confirm(ctx); err != nil {
		return err
	}

	policy, _, err := p.Lead(v.state)
	newlyHeld := v.permitted > 0 && plog.Tiered(v.log).Permit(v.asked) < v.permitted
	if err == nil && (policy != v.policy || newlyHeld) {
		return errChanged
	}
	return err
}

// outdated reports whether a key has to sum its manifest up anew. One from 0.3.0 lacks the hashes that a rebuild needs.
func outdated(k tierformat.Key) bool { return k.Holds() && (k.Start >= k.Oldest.Next || k.Hash == 0) }

func (v *view) retentionDue() bool { return outdated(v.key) || v.retained(v.summary()) != v.key }

// summary shows a tier as two objects: the oldest, and all others.
func (v *view) summary() []tierformat.Extent {
	k, keep := v.key, v.policy.RetainMs
	if !k.Holds() {
		return nil
	}
	if keep >= 0 && v.local.Ages.Lagging(keep)-k.Written <= keep { // a lower date may be a later one, by a wrong clock
		k.Written = v.now
	}
	return []tierformat.Extent{k.Oldest, {Next: k.End, Bytes: k.Bytes - k.Oldest.Bytes, Written: k.Written}}
}

// retained returns the key after retention, over the given objects and the segments above them.
func (v *view) retained(extents []tierformat.Extent) tierformat.Key {
	c := &v.policy
	if !c.Tier.On || !c.Delete || c.Mirror != "" || !v.settled() {
		return v.key
	}

	for _, s := range v.above() {
		extents = append(extents, tierformat.Extent{Next: s.Next, Bytes: s.Size, Written: s.Written})
	}

	// What is over the size limit goes in any case. What has expired only by time needs the permit of the queues.
	ends, byTime := v.expired(extents)
	permit := plog.Tiered(v.log).Permit(byTime)
	v.asked, v.permitted = byTime, 0

	start := v.key.Start
	for _, end := range ends {
		if _, timed := slices.BinarySearch(byTime, end); timed && end > permit {
			break
		} else if timed {
			v.permitted = end
		}
		start = end
	}
	return v.key.From(start)
}

// expired returns the ends of the first extents that have expired, and those of them that are within the size limit.
func (v *view) expired(extents []tierformat.Extent) (ends, byTime []int64) {
	start, newer := v.key.Start, int64(0) // newer is the bytes behind the extent that is being judged
	for _, e := range extents {
		newer += e.Bytes
	}

	for _, e := range extents {
		newer -= e.Bytes
		if e.Next <= start {
			continue
		}

		oversize := v.policy.RetainBytes >= 0 && newer >= v.policy.RetainBytes
		expired := oversize || v.local.Ages.Outlived(e.Written, v.policy.RetainMs)
		if !expired || e.Next > v.local.Keep {
			break
		}

		start = e.Next
		ends = append(ends, e.Next)
		if !oversize {
			byTime = append(byTime, e.Next)
		}
	}
	return ends, byTime
}

// above returns the segments with offsets above the tier end. The size of the first leaves out what the tier has of it.
func (v *view) above() (list []plog.SegmentInfo) {
	var total int64
	for _, s := range v.local.Segments {
		if s.Next > max(v.key.End, s.Base) {
			list = append(list, s)
			total += s.Size
		}
	}

	if len(list) > 0 && list[0].Base < v.key.End {
		rest, err := plog.Tiered(v.log).BytesFrom(v.key.End)
		if err != nil {
			rest = 0 // too few bytes only delay retention, and the upload reports the damage
		}
		list[0].Size = max(list[0].Size-max(total-rest, 0), 1)
	}
	return list
}
