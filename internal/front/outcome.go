package front

import (
	"cmp"
	"slices"

	"sekali/internal/front/fronttag"
)

// finish returns the results of a planned call, and the first of their errors.
func (a *appending) finish() (results []Result, first *Error) {
	results = make([]Result, len(a.records))
	for _, p := range a.parts {
		err := p.failure()
		p.fill(results, a.topic, seat{0, p.count()}, p.indexes, err)
		first = cmp.Or(first, err)
	}
	return results, first
}

// failure is the error that the callers of a part get, or nil.
func (p *part) failure() *Error {
	switch {
	case p.err == nil:
		return nil
	case p.uncertain:
		// No rejection speaks for an earlier attempt: that may still be on its way, or be stored under a producer id that
		// the log has forgotten.
		return p.err.unknown("append the records again with the same ids")
	case p.ids:
		return p.err.withIDs()
	}
	return p.err
}

// fill writes what became of some records of a part into the results of their call. indexes are their places there;
// nil: they are all of the call.
func (p *part) fill(results []Result, topic string, at seat, indexes []int, err *Error) {
	of := func(n int32) *Result {
		if indexes != nil {
			return &results[indexes[n]]
		}
		return &results[n]
	}

	if err != nil {
		for n := range at.count {
			*of(n) = Result{Position: Position{topic, p.partition, -1}, Err: err}
		}
		return
	}

	for n := range at.count {
		of(n).Position = Position{topic, p.partition, p.base + int64(at.first+n)}
	}

	// The drops are the duplicates of the whole batch, in order. Those within the seat get their originals' positions.
	from, _ := slices.BinarySearchFunc(p.drops, at.first, func(d fronttag.Drop, n int32) int {
		return cmp.Compare(d.Index, n)
	})
	for _, d := range p.drops[from:] {
		if d.Index >= at.first+at.count {
			break
		}
		original := Position{topic, d.Partition, d.Offset}
		*of(d.Index - at.first) = Result{Position: original, Duplicate: true, Conflict: d.Conflict}
	}
}

// stored notes where the records of a part went.
func (p *part) stored(base int64, drops []fronttag.Drop) {
	slices.SortFunc(drops, func(a, b fronttag.Drop) int { return cmp.Compare(a.Index, b.Index) })
	p.base, p.drops = base, drops
	p.done = true
}
