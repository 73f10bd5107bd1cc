// Package holes finds the records of a log among the offsets that have none, which dropped duplicates, compaction and
// repairs leave. A transaction marker counts as a record, and a mirror's seal does not.
package holes

import (
	"io"
	"math"

	"sekali/batch"
	"sekali/internal/storage/plog"
)

// End returns the offset after the last record in [from, to), or from if there is none. It takes one read if the last
// offset has a record, and otherwise a number that grows with the logarithm of the hole. What cannot be read counts as
// records.
func End(l *plog.Log, from, to int64) int64 {
	// Look back from the end in steps that double, but never past the middle, where this becomes a binary search.
	for step := int64(1); from < to; step = min(2*step, math.MaxInt64/4) {
		at := max(to-step, from+(to-from)/2)
		if found := next(l, at); found < to {
			from = found + 1
		} else {
			to = at
		}
	}
	return from
}

// next returns the first offset of a record from an offset on, or math.MaxInt64.
func next(l *plog.Log, from int64) int64 {
	var f plog.Fetch
	defer f.Release()
	in := plog.ReadIn{From: from, BytesMax: 1, AtLeast1: true, Later: true, SkipEmpty: true, SkipSeals: true}
	if l.Read(in, &f) != nil {
		return from
	}
	if f.OnlyEmpty {
		return math.MaxInt64
	}

	v := make(batch.View, batch.HeaderLen)
	if _, err := io.ReadFull(&f, v); err != nil {
		return from
	}
	found := max(from, v.BaseOffset())
	if v.Count() == v.LastOffsetDelta()+1 {
		return found
	}

	// Some offsets of the batch have no record, so its records have to be read.
	v = append(v, make([]byte, f.Size-len(v))...)
	if _, err := io.ReadFull(&f, v[batch.HeaderLen:]); err != nil {
		return from
	}

	if v.Times(func(offset, _ int64) bool { found = offset; return offset < from }) != nil {
		return from
	}
	return max(found, from)
}
