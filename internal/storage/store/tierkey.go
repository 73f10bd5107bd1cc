package store

import (
	"context"
	"errors"

	"sekali/internal/storage/plog"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
)

// apply takes in the keys among ops, once the catalog has their topics; under Store.mu. A key is deleted only after
// its topic.
func (t *tiers) apply(ops []meta.Op) {
	for _, op := range ops {
		id, ok := tierformat.ParseKeyName(op.Key)
		if p := t.part(id); ok && p != nil && op.Value != nil {
			key, err := tierformat.DecodeKey(op.Value)
			if err != nil { // the uploader reports it; meanwhile nothing is deleted, and reads of the tier fail
				key = tierformat.Key{End: 1, Epoch: -1}
			}
			p.tier.Store(&key)
			t.seen.Store(true)
		}
	}
}

func (t *tiers) part(id tierformat.ID) *part {
	if topic := t.s.cat.Load().ByID[id.Topic]; topic != nil && uint(id.Partition) < uint(len(topic.parts)) {
		return topic.parts[id.Partition]
	}
	return nil
}

// tierMark is what the log of p sees of its tier. If the metadata has lost the tier, the mark is an empty one at
// the start that p.tierCopy names, so that the log deletes nothing more.
func (p *part) tierMark() plog.TierMark {
	k := p.tier.Load()
	if own := p.tierCopy.lostBy(k); own != nil && k == p.tier.Load() {
		return plog.TierMark{Known: true, Start: own.Start, End: own.Start, Epoch: -1, Uploading: true, LostSeq: own.Seq}
	}

	k = p.tier.Load() // again, since the copy may be of a key that has just arrived
	if k == nil {
		return plog.TierMark{}
	}
	t := p.s.cat.Load().ByID[p.tp.ID]
	return plog.TierMark{Known: true, Start: k.Start, End: k.End, Epoch: k.Epoch,
		Uploading: !k.Paused && t != nil && (t.Config.Tier.On || !p.s.tiers.unattended.Load())}
}

// TierMeta is the metadata as tiering uses it. When Snapshot or Txn returns, the catalog and the logs show its result.
type TierMeta struct {
	meta.MetadataStore
	Store *Store
}

// Unattended tells that this node maintains no keys, so that a topic whose tiering is turned off need not wait for one.
func (m TierMeta) Unattended() { m.Store.tiers.unattended.Store(true) }

// Key returns the key of a partition as its log sees it, without a lock.
func (m TierMeta) Key(id tierformat.ID) (tierformat.Key, bool) {
	if p := m.Store.tiers.part(id); p != nil && p.tier.Load() != nil {
		return *p.tier.Load(), true
	}
	return tierformat.Key{}, false
}

// Topic returns a topic with the conditions that its record and settings stay as they are in a state that the catalog
// has reached. It is nil if the topic is gone.
func (m TierMeta) Topic(state *meta.State, id TopicID) (*Topic, []meta.Cond) {
	t := m.Store.cat.Load().ByID[id]
	if t == nil {
		return nil, nil
	}
	return t, []meta.Cond{asRead(state, topicPrefix+t.Name), asRead(state, configPrefix+t.Name)}
}

// Now is the wall time in milliseconds. It dates things; Store.Timekeeper judges their age.
func (m TierMeta) Now() int64 { return m.Store.calm.Wall() }

// Snapshot implements meta.MetadataStore.
func (m TierMeta) Snapshot(ctx context.Context) (*meta.State, meta.Rev, error) {
	state, rev, err := m.MetadataStore.Snapshot(ctx)
	if err == nil {
		err = m.await(ctx, rev)
	}
	return state, rev, err
}

// Txn implements meta.MetadataStore. It may use the reserved blocks, since an upload is how a full disk gets space.
func (m TierMeta) Txn(ctx context.Context, conds []meta.Cond, then []meta.Op) (out meta.Outcome, err error) {
	err = m.Store.needed(func() (err error) {
		out, err = m.MetadataStore.Txn(ctx, conds, then)
		return err
	})
	if err == nil && out.Applied {
		if err = m.await(ctx, out.Rev); err != nil {
			err = errors.Join(meta.ErrUnknown, err)
		}
	}
	return out, err
}

func (m TierMeta) await(ctx context.Context, rev meta.Rev) error {
	if m.Store.cl == nil {
		return m.Store.Await(ctx, rev)
	}
	ctx, done := m.Store.deadline(ctx)
	defer done()
	return m.Store.metaError(ctx, m.Store.Await(ctx, rev))
}
