package tier

import (
	"bytes"
	"context"
	"fmt"

	"sekali/batch"
	"sekali/internal/storage/plog"
	"sekali/internal/tier/tierformat"
)

// No checksum covers a leader epoch, so an upload can put a damaged one into the manifest and the key. To every other
// replica the tier then looks like another history (B12). Only the records can tell the two cases apart.

// disputesEpoch reports whether the log names another leader for the tier's last batch than the key does.
func (v *view) disputesEpoch() bool {
	return v.local.Start < v.key.End && plog.Tiered(v.log).Contradicts()
}

// correctEpochs gives the manifest and the key the log's epochs where they differ, provided that the bucket has the
// log's records there. Otherwise it changes nothing, and the error is errDiverged.
func (t *Tier) correctEpochs(ctx context.Context, p Partition) error {
	if _, err := t.Check(ctx); err != nil {
		return err
	}
	v, m, err := t.manifestOf(ctx, p)
	if err != nil || !v.disputesEpoch() {
		return err
	}

	// Below an offset at which the epochs agree, both have the same history.
	from, first := m.End-1, max(m.Start, v.local.Start)
	for from > first && m.EpochAt(from-1) != v.log.EpochAt(from-1) {
		from--
	}

	corrected := m
	corrected.Epochs = m.Within(m.Start, from).Epochs
	err = t.eachBatch(ctx, m, from, func(stored batch.View) error {
		offset := max(stored.BaseOffset(), from)
		epoch, err := localEpoch(v.log, offset, stored)
		corrected.BeginEpoch(epoch, offset)
		return err
	})
	if err != nil {
		return err
	}
	if corrected.EpochAt(m.End-1) == v.key.Epoch { // the log's mark has yet to follow an earlier correction
		return nil
	}

	corrected.Nonce = t.c.Random()
	_, err = t.publish(ctx, p, v, corrected.Root())
	return err
}

// eachBatch downloads the batches of a manifest from an offset on. The callback may change them.
func (t *Tier) eachBatch(ctx context.Context, m tierformat.Manifest, from int64, fn func(batch.View) error) error {
	for _, o := range m.Overlap(from, m.End) {
		x, err := tierformat.LoadIndex(ctx, t.c.Bucket, m.ID, o)
		if err != nil {
			return err
		}

		for _, c := range x.Chunks {
			if c.Next <= from || c.From >= o.Next {
				continue
			}
			chunk, err := tierformat.LoadChunk(ctx, t.c.Bucket, m.ID, o, c)
			if err != nil {
				return err
			}

			for _, b := range tierformat.Batches(chunk, max(from, o.From), o.Next) {
				if err := fn(b); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// localEpoch returns the epoch of the log's batch at an offset, which must equal the stored one in all other bytes.
func localEpoch(l *plog.Log, offset int64, stored batch.View) (int32, error) {
	var f plog.Fetch
	defer f.Release()
	if err := l.Read(plog.ReadIn{From: offset, AtLeast1: true, Copy: true}, &f); err != nil {
		return -1, err
	}

	if f.Size > 0 {
		local := batch.View(f.Parts[0])
		stored.Stamp(stored.BaseOffset(), local.LeaderEpoch())
		if bytes.Equal(local, stored) {
			return local.LeaderEpoch(), nil
		}
	}
	return -1, fmt.Errorf("%w: the batches at offset %d differ", errDiverged, offset)
}
