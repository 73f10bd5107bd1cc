//go:build !sekali_nopeers

package embedded_test

import (
	"encoding/binary"
	"errors"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// pebbleStore has rising numbers as keys. Unlike a log's offsets, they may become visible out of order.
type pebbleStore struct {
	*pebble.DB
	commit *pebble.WriteOptions
	keys   atomic.Uint64
}

// openPebble takes the sizes of memtables and blocks and the limits of level 0 from Pebble's own benchmark tool.
func openPebble(dir string, m mode) (store, error) {
	o := &pebble.Options{
		CacheSize:                   256 << 20, // memtables count against it
		FormatMajorVersion:          pebble.FormatNewest,
		L0CompactionThreshold:       2,
		L0StopWritesThreshold:       1000,
		Logger:                      pebbleErrors{pebble.DefaultLogger},
		MemTableSize:                64 << 20,
		MemTableStopWritesThreshold: 4,
	}
	for i := range o.Levels {
		o.Levels[i].BlockSize, o.Levels[i].IndexBlockSize = 32<<10, 256<<10
	}
	o.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionNone })
	db, err := pebble.Open(dir, o)
	if err != nil {
		return nil, err
	}
	s := &pebbleStore{DB: db, commit: &pebble.WriteOptions{Sync: m == flushEach}}
	if err := s.age(); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return s, nil
}

// age brings a new Pebble to the state of one that has run for a while, without adding a key: its memtable, which
// doubles with each flush, has the full size, and its log overwrites two recycled files, which makes a sync cheaper.
func (s *pebbleStore) age() error {
	for flush := range 8 {
		for written := 0; flush < 2 && written < 64<<20; written += len(noise) {
			if err := s.LogData(noise, pebble.NoSync); err != nil {
				return err
			}
		}
		if err := s.Flush(); err != nil {
			return err
		}
	}
	return nil
}

type pebbleErrors struct{ pebble.Logger }

func (pebbleErrors) Infof(string, ...any) {}

func (s *pebbleStore) writer() func([][]byte) error {
	batch := s.NewBatch()
	return func(values [][]byte) error {
		batch.Reset()
		first := s.keys.Add(uint64(len(values))) - uint64(len(values))
		for i, v := range values {
			var key [8]byte
			binary.BigEndian.PutUint64(key[:], first+uint64(i))
			if err := batch.Set(key[:], v, nil); err != nil {
				return err
			}
		}
		return batch.Commit(s.commit)
	}
}

func (s *pebbleStore) unwaited() (add func([]byte) error, flush func() error) {
	return gathered(s.writer(), func() error { return s.LogData(nil, pebble.Sync) })
}

func (s *pebbleStore) scan(owned bool, fn func([]byte) bool) error {
	it, err := s.NewIter(nil)
	if err != nil {
		return err
	}
	for it.First(); it.Valid(); it.Next() {
		value, err := it.ValueAndErr()
		if err != nil || !fn(handed(value, owned)) {
			return errors.Join(err, it.Close())
		}
	}
	return it.Close()
}
