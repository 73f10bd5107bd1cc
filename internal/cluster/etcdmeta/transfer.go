package etcdmeta

import (
	"context"
	"strings"

	"sekali/internal/cluster/metacheck"
	"sekali/meta"
)

// A transaction of Import has at most importOps operations, and ends once it has importBytes.
const (
	importOps   = 2000
	importBytes = 4 << 20
)

// Import stores keys whatever the quota says, in several transactions, and returns when they are durable.
func (s *Store) Import(ctx context.Context, ops []meta.Op) error {
	ctx, leave, err := s.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()

	for len(ops) > 0 {
		n := 0
		for size := int64(0); n < min(len(ops), importOps) && size < importBytes; n++ {
			size += sizeOf(ops[n : n+1])
		}
		if _, err := s.write(ctx, nil, ops[:n]); err != nil {
			return err
		}
		ops = ops[n:]
	}

	s.srv.Backend().ForceCommit()
	return nil
}

// Flush makes the database hold all that the member has applied, its list of members too.
func (s *Store) Flush() { s.srv.KV().Commit() }

// Cached returns what this member has applied, without waiting for any other.
func (s *Store) Cached() (*meta.State, meta.Rev) {
	v := s.cache.now.Load()
	return v.state, v.rev
}

// Read returns the content of a stopped member's database, and changes no file. After a crash that can lack the last
// tenth of a second, which only raft's log has.
func Read(dir string) (*meta.State, meta.Rev, error) {
	d, err := metacheck.Read(dir)
	if err != nil {
		return nil, 0, err
	}

	var items []meta.Item
	for key, kv := range d.Keys {
		if strings.HasPrefix(key, keyPrefix) {
			items = append(items, itemOf(kv))
		}
	}
	return meta.NewState(items), revOf(d.Rev), nil
}
