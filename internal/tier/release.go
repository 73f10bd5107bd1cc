package tier

import (
	"context"
	"fmt"

	"sekali/internal/tier/tierformat"
	"sekali/plog"
)

// Release lets local retention delete what has expired, as far as the bucket still has it under this cluster's claim
// (B5). It writes nothing, so it works on a full disk. If nothing waits it makes no request.
func (t *Tier) Release(ctx context.Context, l *plog.Log) error {
	below, waits := plog.Tiered(l).Expired()
	if !waits {
		return nil
	}
	if err := t.release(ctx, l, below); err != nil {
		return fmt.Errorf("expired segments stay on the disk until their copies are found: %w", err)
	}
	return nil
}

func (t *Tier) release(ctx context.Context, l *plog.Log, below int64) error {
	state, _, err := t.verify(ctx)
	if err != nil {
		return err
	}
	var id tierformat.ID
	id.Topic, id.Partition = plog.Tiered(l).Partition()
	k, _, err := keyOf(state, id)
	if err != nil {
		return err
	}
	m, err := tierformat.LoadManifest(ctx, t.c.Bucket, k)
	if err != nil {
		return err
	}
	for _, o := range m.Overlap(min(l.Offsets().Start, below), below) {
		if _, err = tierformat.LoadIndex(ctx, t.c.Bucket, id, o); err == nil && o.Size > 0 {
			_, err = t.c.Bucket.Get(ctx, o.Log(id), o.Size-1, 1)
		}
		if err != nil {
			return fmt.Errorf("offsets %d to %d: %w", o.From, o.Next-1, err)
		}
		plog.Tiered(l).Release(min(o.Next, below))
	}
	return nil
}
