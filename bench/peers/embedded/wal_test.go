//go:build !sekali_nopeers

package embedded_test

import (
	"sync"

	"github.com/tidwall/wal"
)

// walStore is tidwall/wal. It has no checksums, and keeps its last segment and two others, of 20 MiB each, on the heap.
type walStore struct {
	*wal.Log

	mu    sync.Mutex // the log rejects an index that is not the next, so writers must take turns
	last  uint64
	batch wal.Batch
}

func openWAL(dir string, m mode) (store, error) {
	o := *wal.DefaultOptions
	o.NoCopy, o.NoSync = true, m != flushEach
	l, err := wal.Open(dir, &o)
	return &walStore{Log: l}, err
}

func (s *walStore) writer() func([][]byte) error {
	return func(values [][]byte) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, v := range values {
			s.last++
			s.batch.Write(s.last, v)
		}
		return s.WriteBatch(&s.batch)
	}
}

// unwaited needs to sync only the last segment, since the log syncs each that it leaves.
func (s *walStore) unwaited() (add func([]byte) error, flush func() error) {
	return gathered(s.writer(), s.Sync)
}

func (s *walStore) scan(owned bool, fn func([]byte) bool) error {
	last, err := s.LastIndex()
	if err != nil {
		return err
	}
	for i := range last {
		value, err := s.Read(i + 1)
		if err != nil || !fn(handed(value, owned)) {
			return err
		}
	}
	return nil
}
