package tier

import (
	"context"
	"fmt"

	"sekali/internal/storage/plog"
	"sekali/internal/tier/tierformat"
)

// Release lets local retention delete what has expired, as far as the bucket returns it intact under this cluster's
// claim (B5). Followers delete only what their leader has. It needs no write, so it works on a full disk. If nothing
// waits it makes no request. An error that is a Flaw is for Audit.
func (t *Tier) Release(ctx context.Context, l *plog.Log) error {
	below, waits := plog.Tiered(l).Expired()
	if !waits {
		return nil
	}
	if err := t.release(ctx, l, below); err != nil {
		return fmt.Errorf("expired segments stay on the disk until their copies are verified: %w", err)
	}
	return nil
}

func (t *Tier) release(ctx context.Context, l *plog.Log, below int64) error {
	if !t.entered.Load() {
		if err := t.enter(ctx); err != nil {
			return err
		}
	}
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
	from := min(l.Offsets().Start, below)
	m, err := tierformat.LoadFrom(ctx, t.c.Bucket, k, from)
	if err != nil {
		return err
	}

	for _, o := range m.Overlap(from, below) {
		if err := readBack(ctx, t.c.ReleaseFrom, m, o, from, below, nil); err != nil {
			return err
		}
		plog.Tiered(l).Release(min(o.Next, below))
	}
	return nil
}
