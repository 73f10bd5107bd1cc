package etcdmeta

import (
	"bytes"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"

	"sekali/internal/cluster/metacheck"
	"sekali/meta"
)

// The store's keys lie below keyPrefix in etcd, and the hidden ones from keyEnd to slotEnd.
const (
	keyPrefix  = metacheck.KeyPrefix
	keyEnd     = metacheck.HiddenStart
	slotPrefix = metacheck.SlotPrefix
	slotEnd    = metacheck.HiddenEnd
)

// keyOverhead is about what etcd stores with each version of a key.
const keyOverhead = 64

func revOf(etcd int64) meta.Rev { return meta.Rev(etcd - 1) }

// RevisionOf returns the revision of a stopped member's database, which has every write that its node has acted on.
func RevisionOf(f *metacheck.Files) meta.Rev { return revOf(f.Claim.Rev) }

func etcdRev(rev meta.Rev) int64 { return int64(rev) + 1 }

// itemOf copies kv, whose value may be part of a whole raft entry.
func itemOf(kv *mvccpb.KeyValue) meta.Item {
	value := append([]byte{}, kv.Value...)
	return meta.Item{Key: string(kv.Key[len(keyPrefix):]), Value: value, Rev: revOf(kv.ModRevision)}
}

// load fills the cache from the member's database.
func (s *Store) load() error {
	listing, err := s.srv.KV().Range(s.life, []byte(keyPrefix), []byte(slotEnd), mvcc.RangeOptions{})
	if err != nil {
		return err
	}

	v := &version{rev: revOf(listing.Rev)}
	items := make([]meta.Item, 0, len(listing.KVs))
	s.tally = metacheck.Tally{}
	for _, kv := range listing.KVs {
		s.tally.Apply(kv, false)
		if bytes.HasPrefix(kv.Key, []byte(keyPrefix)) {
			it := itemOf(kv)
			items = append(items, it)
			v.bytes += int64(len(it.Key) + len(it.Value))
		}
	}

	v.state, v.digest = meta.NewState(items), s.tally.Digest
	s.cache.reset(v)
	return nil
}

// follow keeps the cache current. After a gap, or when the audit distrusts the cache, it loads everything again.
func (s *Store) follow() {
	// The history that the file holds already counts towards the first compaction. It is estimated from the file's size.
	written := s.srv.Backend().SizeInUse() - 2*s.cache.now.Load().bytes
	for s.life.Err() == nil {
		s.applyEvents(&written)
		if s.life.Err() != nil {
			return
		}

		s.distrust.Store(false)
		if err := s.load(); err != nil && s.life.Err() == nil {
			s.fail(s.damaged(err))
		}
		nudge(s.suspect)
	}
}

// applyEvents returns when the member's events no longer continue the cache. written counts the bytes of history.
func (s *Store) applyEvents(written *int64) {
	stream := s.srv.KV().NewWatchStream()
	defer stream.Close()
	from := etcdRev(s.cache.now.Load().rev) + 1
	if _, err := stream.Watch(s.life, 0, []byte(keyPrefix), []byte(slotEnd), from); err != nil {
		s.fail(s.damaged(err))
		return
	}

	for {
		var got mvcc.WatchResponse
		select {
		case got = <-stream.Chan():
		case <-s.recheck:
		case <-s.life.Done():
			return
		}

		if got.CompactRevision != 0 || !s.persist() {
			return
		}
		// Watchers notice a reload only as a gap, so it needs a revision that they have not seen. etcd sends a write's
		// events before it counts its revision, and persist has waited for that.
		if s.distrust.Load() && revOf(s.srv.KV().Rev()) > s.cache.now.Load().rev {
			return
		}

		for events := got.Events; len(events) > 0; {
			change, rest := firstChange(events)
			if change.Rev != s.cache.now.Load().rev+1 {
				return
			}
			own := events[:len(events)-len(rest)]
			s.checkSeal(own[len(own)-1].Kv)
			if s.life.Err() != nil {
				return
			}

			for _, e := range own {
				s.tally.Apply(e.Kv, e.Type == mvccpb.DELETE)
			}
			events = rest
			s.cache.apply(change, s.tally.Digest)
			*written += sizeOf(change.Ops) + int64(len(change.Ops)+1)*keyOverhead
			s.planCompaction(change.Rev, written)
		}
	}
}

// persist returns true once the database holds all that is applied, or false when the member ends. raft does not flush
// its commit index, so only then can a restarted member notice that a majority has forgotten what it acted on.
func (s *Store) persist() bool {
	done := make(chan struct{})
	s.srv.GoAttach(func() { // etcd closes the database only after it
		s.Flush()
		close(done)
	})
	select {
	case <-done:
		return true
	case <-s.life.Done():
		return false
	}
}

// firstChange takes one revision off events. etcd never splits a revision between two responses.
func firstChange(events []*mvccpb.Event) (meta.Change, []*mvccpb.Event) {
	rev := events[0].Kv.ModRevision
	change := meta.Change{Rev: revOf(rev)}
	for ; len(events) > 0 && events[0].Kv.ModRevision == rev; events = events[1:] {
		if !bytes.HasPrefix(events[0].Kv.Key, []byte(keyPrefix)) {
			continue
		}
		it := itemOf(events[0].Kv)
		if events[0].Type == mvccpb.DELETE {
			it.Value = nil
		}
		change.Ops = append(change.Ops, meta.Op{Key: it.Key, Value: it.Value})
	}
	return change, events
}

// planCompaction bounds history by revisions and by bytes. Every member does so, whoever leads.
func (s *Store) planCompaction(rev meta.Rev, written *int64) {
	at := etcdRev(rev)
	switch {
	case *written > min(historyBytesMax, s.cfg.Quota):
		*written = 0
	case at > s.cfg.keep && at%(s.cfg.keep/10) == 0:
		at -= s.cfg.keep
	default:
		return
	}

	// Only the latest target matters, so one that still waits is merged into it, and the send cannot block.
	select {
	case waiting := <-s.compactAt:
		at = max(at, waiting)
	default:
	}
	s.compactAt <- at
}

// compact compacts the history as far as planCompaction asks. It seals the store again when that has taken the last
// seal of this member.
func (s *Store) compact() {
	for {
		select {
		case <-s.life.Done():
			return
		case <-s.reseal:
		case at := <-s.compactAt:
			for s.srv.KV().FirstRev() < at {
				_, err := s.srv.Compact(s.life, &pb.CompactionRequest{Revision: at})
				if err != nil && !errors.Is(err, mvcc.ErrCompacted) && !s.sleep(s.life, s.cfg.Election) {
					return
				}
			}
		}

		if s.verified.Load() && s.unsealed() {
			if out, err := s.write(s.life, nil, nil); err == nil { // fails only when the store ends
				s.cache.await(s.life, out.Rev)
			}
		}
	}
}
