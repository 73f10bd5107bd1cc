package stored

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"sekali/internal/blob"
	"sekali/internal/tier/tierformat"
)

// Unlisted looks for uploads of a log's offsets [from, to) that its key does not name, as after Recover. It returns a
// tier with as many of them as any manifest has. The leader epochs tell them from those of another history.
func Unlisted(ctx context.Context, bucket blob.Store, log Log, from, to int64) (Partition, error) {
	p := Partition{TP: log.TP}
	names, err := manifestNames(ctx, bucket, p.ID())
	if err != nil || len(names) == 0 {
		return p, cmp.Or(err, wasUsed(ctx, bucket))
	}

	slices.SortFunc(names, func(a, b tierformat.Name) int { return cmp.Compare(b.Seq, a.Seq) })
	for i := 0; i < len(names) && p.End < to; i++ {
		m, err := tierformat.LoadNamed(ctx, bucket, "", names[i].String())
		if err != nil && !IsLoss(err) {
			return p, err
		}

		for _, o := range m.Overlap(max(from, p.End), to) {
			if len(log.Epochs) == 0 {
				return p, errors.New("without the log's leader epochs its uploads cannot be recognised")
			}
			log.Start = o.Next - 1 // so that startEpoch is the log's epoch at the object's last offset
			if log.startEpoch() == m.EpochAt(o.Next-1) {
				p = p.Holding(names[i].String(), m.Within(m.Start, o.Next))
			}
		}
	}
	return p, nil
}

// wasUsed fails for an empty bucket, since finding nothing in the wrong place proves nothing.
func wasUsed(ctx context.Context, bucket blob.Store) error {
	for _, prefix := range []string{tierformat.ClaimsPrefix, tierformat.SegmentsPrefix} {
		if objects, err := bucket.List(ctx, prefix); err != nil || len(objects) > 0 {
			return err
		}
	}
	return fmt.Errorf("%s is empty", bucket)
}
