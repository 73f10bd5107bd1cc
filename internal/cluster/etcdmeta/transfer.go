package etcdmeta

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"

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

// Cached returns what this member has applied, without waiting for any other.
func (s *Store) Cached() (*meta.State, meta.Rev) {
	v := s.cache.now.Load()
	return v.state, v.rev
}

// Read returns the content of a stopped member's database, and changes no file. After a crash that can lack the last
// tenth of a second, which only raft's log has.
func Read(dir string) (state *meta.State, rev meta.Rev, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // bbolt maps the file and trusts its pages
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("etcd's database is damaged: %v", cause)
		}
	}()
	db, err := bolt.Open(datadir.ToBackendFileName(dir), 0o600, &bolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return nil, 0, fmt.Errorf("etcd's database: %w", err)
	}
	defer func() { _ = db.Close() }() // nothing was written
	items := map[string]meta.Item{}
	err = db.View(func(tx *bolt.Tx) error {
		return tx.Bucket(schema.Key.Name()).ForEach(func(at, value []byte) error { // in the order of revisions
			var kv mvccpb.KeyValue
			if err := proto.Unmarshal(value, &kv); err != nil {
				return fmt.Errorf("etcd's database is damaged: %w", err)
			}
			rev = revOf(int64(binary.BigEndian.Uint64(at)))
			if mvcc.IsTombstone(at) {
				delete(items, string(kv.Key))
			} else if bytes.HasPrefix(kv.Key, []byte(keyPrefix)) {
				items[string(kv.Key)] = itemOf(&kv)
			}
			return nil
		})
	})
	return meta.NewState(slices.Collect(maps.Values(items))), rev, err
}
