package idrun

import "sync/atomic"

// Set is the runs of a partition at one moment, oldest first. It never changes, and keeps them open while it is pinned.
// A nil Set has no runs.
type Set struct {
	runs []*Run
	pins atomic.Int64
}

// Runs returns the runs, which the caller must not change. Only their files need a pin.
func (s *Set) Runs() []*Run {
	if s == nil {
		return nil
	}
	return s.runs
}

// Unpin ends the use of a set that Current has returned as pinned.
func (s *Set) Unpin() {
	if s == nil || s.pins.Add(-1) > 0 {
		return
	}
	for _, r := range s.runs {
		r.Close()
	}
}

// Current holds the latest Set. Readers take no lock. The zero value has no runs.
type Current struct{ set atomic.Pointer[Set] }

// Peek returns the set without a pin.
func (c *Current) Peek() *Set { return c.set.Load() }

// Pin returns the set, pinned.
func (c *Current) Pin() *Set {
	for {
		s := c.set.Load()
		if s == nil {
			return nil
		}

		// A set without pins has been replaced, and its runs may be closed.
		if n := s.pins.Load(); n > 0 && s.pins.CompareAndSwap(n, n+1) {
			return s
		}
	}
}

// Replace makes open runs of a Dir the latest set, which uses them beside the caller. It returns the set before,
// pinned. One call at a time.
func (c *Current) Replace(runs []*Run) (old *Set) {
	if len(runs) == 0 {
		return c.set.Swap(nil)
	}

	s := &Set{runs: runs}
	s.pins.Store(1)
	for _, r := range runs {
		r.dir.share(r)
	}
	return c.set.Swap(s)
}
