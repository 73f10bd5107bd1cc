package etcdmeta

import (
	"bytes"
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/mvcc"

	"sekali/internal/cluster/metacheck"
	"sekali/meta"
)

// auditPage is how many keys the audit reads at a time.
const auditPage = 10_000

// nudge wakes the goroutine that waits on a channel of one place.
func nudge(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// audit compares the database with the cache and with the other members: at intervals, and at any sign of a difference.
func (s *Store) audit() {
	for {
		due := revOf(s.srv.KV().Rev()) // the cache has a whole interval to reach it
		elapsed := make(chan struct{})
		timer := s.cfg.Clock.AfterFunc(s.cfg.auditEvery, func() { close(elapsed) })
		select {
		case <-elapsed:
		case <-s.suspect:
			due = 0
		case <-s.life.Done():
		}
		timer.Stop()
		if s.life.Err() != nil {
			return
		}

		if v := s.cache.now.Load(); !s.checkDatabase(v) || v.rev < due {
			s.cfg.Log.Error("the metadata cache differs from etcd's database; loading it again", "revision", v.rev)
			s.distrust.Store(true)
			_, _ = s.write(s.life, nil, nil) // fails only when the store ends
			nudge(s.recheck)
		}

		s.compare(s.life, false)
		s.sleep(s.life, s.cfg.Heartbeat)
	}
}

// checkDatabase fails the member if its database has changed under a version. It is false if the database is sound and
// the version's state is not.
func (s *Store) checkDatabase(v *version) bool {
	same, seen := true, 0
	digest, err := s.list(s.life, etcdRev(v.rev), func(kv *mvccpb.KeyValue) {
		if key, visible := bytes.CutPrefix(kv.Key, []byte(keyPrefix)); visible {
			it, ok := v.state.Get(string(key))
			same = same && ok && it.Rev == revOf(kv.ModRevision) && bytes.Equal(it.Value, kv.Value)
			seen++
		}
	})
	if err != nil {
		return true // compacted meanwhile, or stopping
	}

	if digest != v.digest {
		s.fail(s.damaged(s.altered()))
		return true
	}
	return same && seen == v.state.Len()
}

func (s *Store) altered() error {
	return &metacheck.Damage{
		Path: datadir.ToBackendFileName(s.cfg.Dir), Err: errors.New("its content has a wrong checksum"),
	}
}

// list reads all keys at one of etcd's revisions, and returns their digest. visit may be nil.
func (s *Store) list(ctx context.Context, rev int64, visit func(*mvccpb.KeyValue)) (digest uint64, _ error) {
	for from := []byte(keyPrefix); ; {
		page, err := s.srv.KV().Range(ctx, from, []byte(slotEnd), mvcc.RangeOptions{Rev: rev, Limit: auditPage})
		if err != nil {
			return 0, err
		}
		for _, kv := range page.KVs {
			digest += metacheck.Sum(kv)
			if visit != nil {
				visit(kv)
			}
		}

		if len(page.KVs) < auditPage || bytes.Compare(page.KVs[auditPage-1].Key, from) < 0 { // a damaged key must not loop
			return digest, nil
		}
		from = append(bytes.Clone(page.KVs[auditPage-1].Key), 0)
	}
}

// checkSeal looks at the slot of the next revision before the cache shows it. A member that has judged a condition by
// a damaged key has left the common history, and the first seal of another member gives that away.
func (s *Store) checkSeal(slot *mvccpb.KeyValue) {
	seal, err := metacheck.ReadSeal(slot)
	if err != nil {
		s.fail(s.damaged(s.altered()))
	} else if seal != nil {
		digest, known := s.cache.digestAt(revOf(seal.Rev))
		contradicts := known && digest != seal.Digest
		if seal.Rev >= slot.ModRevision || contradicts {
			s.checkDatabase(s.cache.now.Load())
			nudge(s.suspect)
		} else if seal.Writer == uint64(s.srv.MemberID()) {
			s.sealed.Store(max(s.sealed.Load(), seal.Rev))
		}
	}

	if s.unsealed() {
		nudge(s.reseal)
	}
}

// unsealed reports whether compaction has taken the last revision that this member has sealed.
func (s *Store) unsealed() bool { return s.sealed.Load() < s.srv.KV().FirstRev() }

// fromCache replaces the values of a rejection, which etcd has read from its file, by those in memory.
func fromCache(items []meta.Item, v *version) {
	for i, it := range items {
		if cached, ok := v.state.Get(it.Key); ok && cached.Rev == it.Rev {
			items[i] = cached
		}
	}
}
