package rebuild

import (
	"cmp"
	"slices"
	"sort"
)

// stepsMax bounds an exhaustive search. It is far too few for a wrong row to meet a sum of 64 bits by chance.
const stepsMax = 1 << 20

// rowSearch tries every row of objects for the one with the key's hash. Sequence numbers cannot decide between the
// attempts of two leaders, and they mislead once a restore has gone back behind the replacement of an object.
type rowSearch struct {
	pieces  []*piece           // by first offset; of equal ones, the better copy is later
	reach   []int64            // the highest Next of the pieces up to each
	choices map[int64][]*piece // by the offset that follows them
	low     int64              // a row ends at or below this offset
	steps   int
	row     []*piece // the result, from its start on
}

// provenChain returns the row of pieces whose hashes add up to the key's, from the tier end backwards as chain does.
func (p *partition) provenChain(pieces []*piece) ([]*piece, error) {
	k := p.key
	s := rowSearch{pieces: pieces, choices: map[int64][]*piece{}, low: min(k.Start, k.Oldest.Next)}
	slices.SortStableFunc(pieces, func(a, b *piece) int {
		return cmp.Or(cmp.Compare(a.From, b.From), prefer(p.listed(b), p.listed(a)), cmp.Compare(a.Seq, b.Seq))
	})

	var reach int64
	for _, c := range pieces {
		reach = max(reach, c.Next)
		s.reach = append(s.reach, reach)
	}

	if k.Start >= k.Oldest.Next { // the oldest object has been deleted since
		k.Hash -= k.OldestHash
	}
	if !s.complete(k.End, k.Hash) {
		return nil, errMismatch
	}
	slices.Reverse(s.row)
	return s.row, nil
}

// complete reports whether a row of objects before an offset has a sum of hashes.
func (s *rowSearch) complete(next int64, sum uint64) bool {
	s.steps++
	if next <= s.low || s.steps > stepsMax {
		return next <= s.low && sum == 0
	}

	for _, c := range s.before(next) {
		if s.complete(c.From, sum-c.IndexHash) {
			s.row = append(s.row, c)
			return true
		}
	}
	return false
}

// before returns the distinct objects that have the offset before next, or else those that come nearest to it.
func (s *rowSearch) before(next int64) []*piece {
	found, known := s.choices[next]
	if known {
		return found
	}

	last := sort.Search(len(s.pieces), func(i int) bool { return s.pieces[i].From >= next }) - 1
	for i := last; i >= 0 && s.reach[i] >= min(next, s.reach[last]); i-- {
		c := s.pieces[i]
		same := func(o *piece) bool { return o.From == c.From && o.IndexHash == c.IndexHash }
		if c.Next >= min(next, s.reach[last]) && !slices.ContainsFunc(found, same) {
			found = append(found, c)
		}
	}
	s.choices[next] = found
	return found
}
