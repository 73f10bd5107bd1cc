package etcdmeta

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/storage/mvcc"

	"sekali/meta"
)

// auditPage is how many keys the audit reads at a time.
const auditPage = 10_000

// audit compares the database with the other members' and with the cache, at the start and then at intervals.
func (s *Store) audit() {
	var due meta.Rev // the database had reached it at the audit before
	for {
		s.compareWithPeers()
		if v := s.cache.now.Load(); v.rev < due || !s.matchesListing(v) {
			s.cfg.Log.Error("the metadata cache differs from etcd's database; loading it again", "revision", v.rev)
			s.distrust.Store(true)
			_, _ = s.write(s.life, nil, nil) // fails only when the store ends
			select {
			case s.recheck <- struct{}{}:
			default:
			}
		}
		due = revOf(s.srv.KV().Rev())
		if !s.sleep(s.life, s.cfg.auditEvery) {
			return
		}
	}
}

// matchesListing is false if the database holds something else at v's revision.
func (s *Store) matchesListing(v *version) bool {
	seen := 0
	for from := []byte(keyPrefix); ; {
		page, err := s.srv.KV().Range(s.life, from, []byte(keyEnd),
			mvcc.RangeOptions{Rev: etcdRev(v.rev), Limit: auditPage})
		if err != nil {
			return true // compacted meanwhile, or stopping
		}
		for _, kv := range page.KVs {
			it, ok := v.state.Get(string(kv.Key[len(keyPrefix):]))
			if !ok || it.Rev != revOf(kv.ModRevision) || !bytes.Equal(it.Value, kv.Value) {
				return false
			}
		}
		if seen += len(page.KVs); len(page.KVs) < auditPage {
			return seen == v.state.Len()
		}
		from = append(bytes.Clone(page.KVs[auditPage-1].Key), 0)
	}
}

// compareWithPeers fails the member if a majority agrees on other content. It uses etcd's hashes but not its alarm,
// which would stop the writes of the healthy members too.
func (s *Store) compareWithPeers() {
	own, _, err := s.srv.KV().HashStorage().HashByRev(0)
	if err != nil {
		return
	}
	tr, err := transport.NewTransport(s.tls, time.Second)
	if err != nil {
		s.cfg.Log.Warn("etcd's content was not compared with the other members'", "err", err)
		return
	}
	defer tr.CloseIdleConnections()
	differing := map[uint32][]int32{}
	members := s.Members()
	for _, m := range members {
		if m.Node == s.cfg.NodeID {
			continue
		}
		ctx, cancel := context.WithTimeout(s.life, 5*time.Second)
		theirs, err := etcdserver.HashByRev(ctx, s.srv.Cluster().ID(), &http.Client{Transport: tr}, urlOf(m.Addr),
			own.Revision)
		cancel()
		if err == nil && theirs.CompactRevision == own.CompactRevision && theirs.Hash != own.Hash {
			differing[theirs.Hash] = append(differing[theirs.Hash], m.Node)
		}
	}
	for _, nodes := range differing {
		s.cfg.Log.Error("etcd's content differs between this node and others", "nodes", nodes,
			"revision", revOf(own.Revision))
		if len(nodes) > len(members)/2 {
			s.fail(s.damaged(errors.New("this member's database is corrupt: a majority holds other content")))
		}
	}
}
