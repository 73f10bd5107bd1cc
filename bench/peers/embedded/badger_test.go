//go:build !sekali_nopeers

package embedded_test

import (
	"encoding/binary"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
)

// badgerStore has rising numbers as keys. Unlike a log's offsets, they may become visible out of order.
type badgerStore struct {
	*badger.DB
	keys atomic.Uint64
}

// openBadger turns off what Badger's documentation names as costs: conflict detection, compression, and the block cache
// that only compression needs. Unwaited appends need SyncWrites too, since DB.Sync leaves out the full memtables.
func openBadger(dir string, m mode) (store, error) {
	db, err := badger.Open(badger.DefaultOptions(dir).WithSyncWrites(m != forReading).
		WithDetectConflicts(false).WithCompression(options.None).WithBlockCacheSize(0).
		WithMetricsEnabled(false).WithLoggingLevel(badger.ERROR))
	return &badgerStore{DB: db}, err
}

// key returns new bytes, since Badger keeps them until the commit.
func (s *badgerStore) key() []byte { return binary.BigEndian.AppendUint64(nil, s.keys.Add(1)) }

func (s *badgerStore) writer() func([][]byte) error {
	return func(values [][]byte) error {
		return s.Update(func(txn *badger.Txn) error {
			for _, v := range values {
				if err := txn.Set(s.key(), v); err != nil {
					return err
				}
			}
			return nil
		})
	}
}

func (s *badgerStore) unwaited() (add func([]byte) error, flush func() error) {
	batch := s.NewWriteBatch()
	return func(value []byte) error { return batch.Set(s.key(), value) }, batch.Flush
}

// scan does not prefetch values: these lie beside their keys, and prefetching starts a goroutine for each.
func (s *badgerStore) scan(owned bool, fn func([]byte) bool) error {
	return s.View(func(txn *badger.Txn) error {
		it := txn.NewIterator(badger.IteratorOptions{})
		defer it.Close()
		more := true
		pass := func(value []byte) error {
			more = fn(handed(value, owned))
			return nil
		}
		for it.Rewind(); more && it.Valid(); it.Next() {
			if err := it.Item().Value(pass); err != nil {
				return err
			}
		}
		return nil
	})
}
