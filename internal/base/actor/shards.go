package actor

import (
	"slices"
	"sync"
	"sync/atomic"
)

// Shards are the shards of a coordinator, one for each partition of its log. Readers take no lock, because a list that
// has been stored never changes.
type Shards[S any] struct {
	atomic.Pointer[[]S] // nil until there are shards
	sync.Mutex          // held while a shard is replaced, and while Closed is set
	Closed              atomic.Bool

	// Placeholder makes a shard without state, for a partition that is about to load here or is served elsewhere.
	Placeholder func(partition int, loading bool) S
	// Retire rejects the requests of a shard that has been replaced. It does not wait.
	Retire func(S)
}

// All is the present list, which the caller must not change.
func (s *Shards[S]) All() []S {
	if p := s.Load(); p != nil {
		return *p
	}
	return nil
}

// Share replaces all shards with so many placeholders, unless that is their number. first runs before the first list
// becomes visible.
func (s *Shards[S]) Share(partitions int, first func()) {
	s.Lock()
	defer s.Unlock()

	old := s.All()
	if s.Closed.Load() || len(old) == partitions {
		return
	}
	if old == nil {
		first()
	}

	shards := make([]S, partitions)
	for i := range shards {
		shards[i] = s.Placeholder(i, false)
	}
	s.Store(&shards)

	for _, shard := range old {
		s.Retire(shard)
	}
}

// Vacate replaces a partition's shard with a placeholder.
func (s *Shards[S]) Vacate(partition int, loading bool) {
	s.Lock()
	defer s.Unlock()
	if s.Has(partition) {
		s.Replace(partition, s.Placeholder(partition, loading))
	}
}

// Has reports whether the partition exists and the set is open.
func (s *Shards[S]) Has(partition int) bool {
	return !s.Closed.Load() && partition >= 0 && partition < len(s.All())
}

// Replace makes shard visible, and then retires its predecessor. The caller holds the lock and has checked Has.
func (s *Shards[S]) Replace(partition int, shard S) {
	shards := slices.Clone(s.All())
	old := shards[partition]
	shards[partition] = shard
	s.Store(&shards)
	s.Retire(old)
}
