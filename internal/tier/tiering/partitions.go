package tiering

import (
	"iter"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/tier"
	"sekali/internal/tier/tierformat"
	"sekali/internal/tier/whole"
	"sekali/meta"
)

// InBucket names a topic that has records in a bucket, if there is one.
func InBucket(st *store.Store) string {
	for _, t := range st.Catalog().ByID {
		for n := range int32(len(t.Partitions)) {
			if key, _ := (store.TierMeta{Store: st}).Key(tierformat.ID{Topic: t.ID, Partition: n}); key.Holds() {
				return t.Name
			}
		}
	}
	return ""
}

func idOf(l *plog.Log) (id tierformat.ID) {
	id.Topic, id.Partition = plog.Tiered(l).Partition()
	return id
}

// Of implements whole.Tiers, for a nil service too.
func (s *Service) Of(l *plog.Log) whole.Remote {
	if s == nil {
		return nil
	}
	if key, ok := s.meta.Key(idOf(l)); ok {
		return s.reader.Of(idOf(l), key)
	}
	return nil
}

// deleting is tier.Config.Deleting.
func (s *Service) deleting(l *plog.Log, below int64) {
	if s.c.Deleting != nil {
		s.c.Deleting(whole.Log{Local: l, Tiers: s}, below)
	}
}

func tiered(t *store.Topic, l *plog.Log) bool {
	m := plog.Tiered(l).Mark()
	return t.Config.Tier.On || m.Holds() || m.Uploading
}

// DeleteBefore raises the log start of a partition that this node leads, in its key first if it is tiered (B6). A nil
// service does it for the partitions that are not.
func (s *Service) DeleteBefore(t *store.Topic, l *plog.Log, offset int64) error {
	switch {
	case !tiered(t, l):
	case s == nil:
		return whole.ErrUnreachable
	default:
		s.deleting(l, offset)

		ctx, cancel := clock.WithTimeout(s.ctx, s.c.Clock, deleteWait)
		defer cancel()
		if err := s.core.DeleteBefore(ctx, s.partition(l), offset); err != nil {
			return err
		}
	}

	if err := l.DeleteBefore(offset); err != nil || plog.Tiered(l).LogStart() >= offset {
		return err
	}
	return plog.ErrNotTiered // the topic became tiered meanwhile
}

// led yields the partitions that this node leads and that are or were tiered.
func (s *Service) led() iter.Seq2[*store.Topic, *plog.Log] {
	return func(yield func(*store.Topic, *plog.Log) bool) {
		single := s.c.View() == nil
		for _, t := range s.c.Store.Catalog().ByID {
			for _, l := range t.Partitions {
				if l == nil {
					continue
				}
				if !t.Config.Tier.On && !plog.Tiered(l).Mark().Known {
					continue
				}
				if l.Err() == nil && (single || l.Role().Leader) && !yield(t, l) {
					return
				}
			}
		}
	}
}

// partition ties the work on a log to its present leader epoch (B4).
func (s *Service) partition(l *plog.Log) tier.Partition {
	id, epoch := idOf(l), l.Epoch()
	return tier.Partition{Log: l, Lead: func(state *meta.State) (tier.Policy, []meta.Cond, error) {
		t, conds := s.meta.Topic(state, id.Topic)
		if t == nil {
			return tier.Policy{}, nil, plog.ErrDeleted
		}

		if v := s.c.View(); v != nil {
			p, role := v.Partition(cluster.TP{Topic: id.Topic, Partition: id.Partition}), l.Role()
			if p == nil || p.Leader != s.c.Store.NodeID() || p.LeaderEpoch != epoch || !role.Leader || role.Epoch != epoch {
				return tier.Policy{}, nil, plog.ErrNotLeader
			}
			conds = append(conds, p.Unchanged())
		}

		r := t.Config.Remote
		return tier.Policy{Config: t.Config.Config, CopyDisabled: r.CopyDisabled, DeleteOnDisable: r.DeleteOnDisable,
			LagMs: r.LagMs, LagBytes: r.LagBytes}, conds, l.Err()
	}}
}

// state returns the metadata that this node has applied. It asks no other node.
func (s *Service) state() (*meta.State, error) {
	if state, _ := s.c.Store.State(); state != nil {
		return state, nil
	}
	state, _, err := s.meta.Snapshot(s.ctx)
	return state, err
}

func topicsIn(state *meta.State) (map[[16]byte]bool, error) {
	topics, _, err := store.ReadCatalog(state)
	ids := make(map[[16]byte]bool, len(topics))
	for _, t := range topics {
		ids[t.ID] = true
	}
	return ids, err
}
