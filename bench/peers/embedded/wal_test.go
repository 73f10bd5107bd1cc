//go:build !sekali_nopeers

package embedded_test

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"sync"

	"github.com/tidwall/wal"
)

// walStore is tidwall/wal. It keeps its last segment and two others, of 20 MiB each, on the heap. It has no checksums
// of its own, so each entry gets one here, as every other side has.
type walStore struct {
	*wal.Log

	mu    sync.Mutex // the log rejects an index that is not the next, so writers must take turns
	last  uint64
	batch wal.Batch
	entry []byte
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
			s.entry = binary.BigEndian.AppendUint32(append(s.entry[:0], v...), crc32.Checksum(v, castagnoli))
			s.batch.Write(s.last, s.entry)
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
		entry, err := s.Read(i + 1)
		if err != nil {
			return err
		}

		value, sum := entry[:len(entry)-crc32.Size], entry[len(entry)-crc32.Size:]
		if crc32.Checksum(value, castagnoli) != binary.BigEndian.Uint32(sum) {
			return fmt.Errorf("entry %d has a wrong checksum", i+1)
		}
		if !fn(handed(value, owned)) {
			return nil
		}
	}
	return nil
}
