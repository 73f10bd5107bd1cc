package tier

import (
	"context"

	"sekali/internal/tier/tierformat"
)

// Probe fails if the bucket cannot be listed, or has another owner while this cluster has no claim. It writes nothing,
// and its success permits no write.
func (t *Tier) Probe(ctx context.Context) error {
	listed, err := t.c.Bucket.List(ctx, tierformat.ClaimsPrefix)
	if err != nil {
		return err
	}
	state, _, err := t.c.Meta.Snapshot(ctx)
	if err != nil {
		return err
	}

	if c := readClaim(state); c.Confirmed == "" {
		t.entered.Store(true)
		return t.judge(listed, "", c)
	}
	return nil
}
