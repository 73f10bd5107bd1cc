package segment

import (
	"sync/atomic"

	"sekali/index"
)

// heldIndex is the index that a sealed segment holds while it is open. A full index.Cache admits only what is read more
// often than what it has, so it rejects the very segment that a consumer has just reached, and each fetch would read
// and check the index files again.
type heldIndex struct {
	key  uint64 // in the cache: it changes with the index files
	x    *index.Sealed
	used atomic.Uint64 // Handles.holds at the last use
}

// indexOf returns the index that s holds under key, or nil. It takes no lock.
func (h *Handles) indexOf(s *Segment, key uint64) *index.Sealed {
	held := s.held.Load()
	if held == nil || held.key != key {
		return nil
	}
	if now := h.holds.Load(); held.used.Load() != now {
		held.used.Store(now)
	}
	return held.x
}

// hold lets s, if it is open, keep x until it is closed. The least recently used indexes of others make room.
func (h *Handles) hold(s *Segment, key uint64, x *index.Sealed) {
	if h == nil {
		return
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	if h.at[s] == nil || x.Cost() > h.heldMax {
		return
	}

	h.release(s)
	for h.heldBytes+x.Cost() > h.heldMax {
		h.release(h.leastRecent())
	}

	held := &heldIndex{key: key, x: x}
	held.used.Store(h.holds.Add(1) - 1)
	s.held.Store(held)
	h.heldBytes += x.Cost()
}

// leastRecent is the segment whose held index was used longest ago; under mu, with one held at least.
func (h *Handles) leastRecent() (oldest *Segment) {
	var at uint64
	for e := h.list.Front(); e != nil; e = e.Next() {
		s := e.Value.(*Segment)
		if held := s.held.Load(); held != nil && (oldest == nil || held.used.Load() < at) {
			oldest, at = s, held.used.Load()
		}
	}
	return oldest
}

// release takes the held index from s, if it has one; under mu.
func (h *Handles) release(s *Segment) {
	if held := s.held.Swap(nil); held != nil {
		h.heldBytes -= held.x.Cost()
	}
}
