// Package stored reads the tiers of a data directory or a backup that no node serves.
package stored

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"sekali/batch"
	"sekali/internal/blob"
	"sekali/internal/storage/store"
	"sekali/internal/tier"
	"sekali/internal/tier/rebuild"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
)

// Partition is the key of a partition. The zero value holds nothing.
type Partition struct {
	tierformat.Key
	TP store.TP
}

// Partitions returns the partitions that have a key, without those of deleted topics.
func Partitions(state *meta.State) (map[store.Place]Partition, error) {
	topics, _, err := store.ReadCatalog(state)
	if err != nil {
		return nil, err
	}

	all := map[store.Place]Partition{}
	for _, t := range topics {
		for n := int32(0); n < t.Partitions && !t.Deleting; n++ {
			p := Partition{TP: store.TP{Topic: t.Name, ID: t.ID, Partition: n}}
			if it, ok := state.Get(p.ID().Key()); ok {
				p.Key, err = tierformat.DecodeKey(it.Value)
				if err != nil {
					return nil, fmt.Errorf("%s: %w", p.TP, err)
				}
				all[p.Place()] = p
			}
		}
	}
	return all, nil
}

// Topics names the topics for which tiering is on.
func Topics(state *meta.State) map[string]bool {
	topics, _, _ := store.ReadCatalog(state) // without a catalog there is no topic
	tiered := map[string]bool{}
	for _, t := range topics {
		if c, err := store.ParseTopic(t.Set, store.TopicConfig{}); err == nil && c.Tier.On {
			tiered[t.Name] = true
		}
	}
	return tiered
}

// InUse reports whether the owner of the metadata has written to a bucket, or is about to.
func InUse(state *meta.State) (used bool) {
	_, used = state.Get(tier.ClaimKey)
	state.Range(tierformat.KeyPrefix, func(meta.Item) bool {
		used = true
		return false
	})
	return used || len(Topics(state)) > 0
}

// Sorted is Partitions in the order of their names.
func Sorted(state *meta.State) ([]Partition, error) {
	all, err := Partitions(state)
	return slices.SortedFunc(maps.Values(all), func(a, b Partition) int {
		return cmp.Or(cmp.Compare(a.TP.Topic, b.TP.Topic), cmp.Compare(a.TP.Partition, b.TP.Partition))
	}), err
}

// ID names the partition in the bucket.
func (p Partition) ID() tierformat.ID {
	return tierformat.ID{Topic: p.TP.ID, Partition: p.TP.Partition}
}

// Place names the partition in the offset files.
func (p Partition) Place() store.Place {
	return store.Place{Topic: p.TP.Topic, Partition: p.TP.Partition}
}

// Op stores the key.
func (p Partition) Op() meta.Op { return meta.Op{Key: p.ID().Key(), Value: p.Encode()} }

// Holding returns the partition with a key that holds m, a part of the manifest of that name. Seq stays.
func (p Partition) Holding(name string, m tierformat.Manifest) Partition {
	key := p.EmptyAt(m.Start)
	if m.Start < m.End {
		key = tierformat.KeyOf(name, m)
	}
	key.Seq, key.Paused = p.Seq, p.Paused
	return Partition{key, p.TP}
}

// Base returns the offset at which the first of Batches begins, or the log start if that is lower.
func (p Partition) Base(ctx context.Context, bucket blob.Store) (int64, error) {
	base := p.Start
	found := errors.New("found") // it ends the reading after one batch
	err := p.Batches(ctx, bucket, func(v batch.View) error {
		base = min(base, v.BaseOffset())
		return found
	})
	if errors.Is(err, found) {
		err = nil
	}
	return base, err
}

// Batches calls fn with each verified batch that has offsets of the tier, in order. fn may change it.
func (p Partition) Batches(ctx context.Context, bucket blob.Store, fn func(batch.View) error) error {
	m, err := tierformat.LoadManifest(ctx, bucket, p.Key)
	next := p.Start // a batch that spans the border of two objects is in both
	for i := 0; err == nil && i < len(m.Objects); i++ {
		err = p.read(ctx, bucket, m.Objects[i], next, func(v batch.View) error {
			next = v.LastOffset() + 1
			return fn(v)
		})
	}
	return err
}

func (p Partition) read(ctx context.Context, bucket blob.Store, o tierformat.Object, from int64,
	fn func(batch.View) error,
) error {
	from = max(from, o.From)
	index, err := tierformat.LoadIndex(ctx, bucket, p.ID(), o)
	if err != nil {
		return err
	}

	for _, c := range index.Chunks {
		if c.Next <= from || c.From >= o.Next {
			continue
		}
		chunk, err := tierformat.LoadChunk(ctx, bucket, p.ID(), o, c)
		if err != nil {
			return err
		}
		for _, v := range tierformat.Batches(chunk, from, o.Next) {
			if err := fn(v); err != nil {
				return err
			}
		}
	}
	return nil
}

// WriteSegment writes the verified batches of an object, as the file of a segment that begins where the object does.
func (p Partition) WriteSegment(ctx context.Context, bucket blob.Store, o tierformat.Object, to io.Writer) error {
	w := bufio.NewWriter(to)
	err := p.read(ctx, bucket, o, o.From, func(v batch.View) error {
		if v.BaseOffset() < o.From {
			return fmt.Errorf("%s begins inside a batch", o.Log(p.ID()))
		}
		_, err := w.Write(v)
		return err
	})
	return cmp.Or(err, w.Flush())
}

// ErrManifest marks the entry of Verify for a manifest, whose loss costs no record.
var ErrManifest = errors.New("the manifest cannot be read")

// Verify reads all objects, and returns an entry with the offsets for each that is missing or damaged. An error means
// that the bucket did not respond. count is told of the bytes read.
func (p Partition) Verify(ctx context.Context, bucket blob.Store, count func(int64)) (damage []error, _ error) {
	judge := func(from, to int64, err error) error {
		if !IsLoss(err) {
			return err
		}
		damage = append(damage, fmt.Errorf("offsets %d to %d: %w", max(from, p.Start), to-1, err))
		return nil
	}

	m, err := tierformat.LoadManifest(ctx, bucket, p.Key)
	if IsLoss(err) {
		err = fmt.Errorf("%w: %w", ErrManifest, err)
	}
	err = judge(p.Start, p.End, err)

	for i := 0; err == nil && i < len(m.Objects); i++ {
		o := m.Objects[i]
		err = judge(o.From, o.Next, p.read(ctx, bucket, o, p.Start, func(v batch.View) error {
			count(int64(len(v)))
			return nil
		}))
	}
	return damage, err
}

// IsLoss tells an object that is missing or damaged from a request that failed.
func IsLoss(err error) bool {
	return rebuild.IsLoss(err) || errors.Is(err, tierformat.ErrNoManifest)
}
