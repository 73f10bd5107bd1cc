package meta

import (
	"slices"
	"strings"
)

// With returns the state after a change; the keys that it sets get its revision. The receiver stays as it is, and the
// zero State is the empty one. The values of the change must not be written to afterwards.
func (s *State) With(c Change) *State { return s.apply(c.Ops, c.Rev) }

// NewState returns a state of items that keep their own revisions. They may come in any order; of two with one key the
// later counts. Their values must not be written to afterwards.
func NewState(items []Item) *State {
	items = slices.Clone(items)
	slices.SortStableFunc(items, func(a, b Item) int { return strings.Compare(a.Key, b.Key) })

	e := editor{s: &State{}, fresh: map[*chunk]bool{}}
	for _, it := range items {
		if it.Value == nil {
			it.Value = []byte{}
		}
		e.set(it)
	}
	return e.s
}

// Since returns what has changed from an earlier state of the same store: the keys that are gone, then those that are
// new or of another revision.
func (s *State) Since(old *State) (ops []Op) {
	old.Range("", func(it Item) bool {
		if _, ok := s.Get(it.Key); !ok {
			ops = append(ops, Op{Key: it.Key})
		}
		return true
	})

	s.Range("", func(it Item) bool {
		if was, ok := old.Get(it.Key); !ok || was.Rev != it.Rev {
			ops = append(ops, Op{Key: it.Key, Value: it.Value})
		}
		return true
	})
	return ops
}
