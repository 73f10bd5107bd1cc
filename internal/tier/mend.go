package tier

import (
	"bytes"
	"context"

	"sekali/internal/tier/rebuild"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
)

// Mender replaces lost manifests. It lists the backups once, so it serves one round of partitions.
type Mender struct {
	t       *Tier
	builder *rebuild.Builder
}

// Mender makes no request.
func (t *Tier) Mender() *Mender { return &Mender{t: t} }

// Mended tells of a manifest that was replaced.
type Mended struct {
	Lost   string // its name; empty if it was whole
	Proven bool   // the key's hashes confirm that the new one lists the same objects
}

// Mend gives a partition a new manifest if the one that its key names is missing or damaged. Any node may call it,
// since the key keeps its offsets. Its sequence number stays too: a key that has gone back must still find the later
// uploads (B5).
func (m *Mender) Mend(ctx context.Context, id tierformat.ID) (Mended, error) {
	t := m.t
	state, _, err := t.c.Meta.Snapshot(ctx)
	if err != nil {
		return Mended{}, err
	}
	k, _, err := keyOf(state, id)
	if err != nil || k.Manifest == "" {
		return Mended{}, err
	}

	_, err = tierformat.LoadRoot(ctx, t.c.Bucket, k)
	if err == nil && k.Holds() {
		_, err = tierformat.LoadNamed(ctx, t.c.Bucket, "", k.Manifest) // also the pages outside the key's offsets
	}
	if !rebuild.IsLoss(err) {
		return Mended{}, err
	}

	if topics, err := t.c.Topics(state); err != nil || !topics[id.Topic] {
		return Mended{}, err
	}
	if _, err := t.Check(ctx); err != nil {
		return Mended{}, err
	}

	if c := readClaim(state); m.builder == nil {
		builder, err := rebuild.New(ctx, t.c.Bucket, rebuild.Takeover{Generation: c.Taken, Seq: c.floor()})
		if err != nil {
			return Mended{}, err
		}
		m.builder = builder
	}

	manifest, proven, err := m.builder.Manifest(ctx, id, k)
	if err != nil {
		return Mended{}, err
	}
	return Mended{k.Manifest, proven}, t.replaceManifest(ctx, k.Manifest, manifest)
}

// replaceManifest puts a rebuilt manifest, and has the key name it. It leaves alone a key that has moved on meanwhile.
func (t *Tier) replaceManifest(ctx context.Context, lost string, m tierformat.Manifest) error {
	old, _ := tierformat.ParseName(lost)
	m.Nonce = t.c.Random()
	next, encoded := tierformat.Key{Seq: old.Seq}.Publish(m)
	if err := t.put(ctx, next.Manifest, bytes.NewReader(encoded), int64(len(encoded))); err != nil {
		return err
	}

	return retry(func() error {
		state, _, err := t.c.Meta.Snapshot(ctx)
		if err != nil {
			return err
		}
		k, _, err := keyOf(state, m.ID)
		if err != nil || k.Manifest != lost || k.Start < m.Start || k.End > m.End {
			return err
		}

		k.Manifest = next.Manifest
		return t.swap(ctx, state, meta.Op{Key: m.ID.Key(), Value: k.Summing(m).Encode()})
	})
}
