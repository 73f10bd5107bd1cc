package audit

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

const (
	// repeatWindow is how often the counts of repeats are written.
	repeatWindow = time.Minute
	// repeatBytesMax ends a window early.
	repeatBytesMax = 8 << 20
	// rejectionBytesMax bounds the different rejections of one actor in a window, to about a thousand. Further ones are
	// counted without their names, so that a client cannot flood the log by inventing names.
	rejectionBytesMax = 512 << 10
)

// repeats counts the events that have had a line in the current window. The zero value is empty.
type repeats struct {
	seen           map[facts]*entry
	rejectionBytes map[Actor]int
	bytes          int
}

// count reports whether e is a repeat, and has been counted. Otherwise e needs a line, and may have lost its names.
func (r *repeats) count(e *entry, rejected bool) bool {
	if r.seen == nil {
		r.seen, r.rejectionBytes = map[facts]*entry{}, map[Actor]int{}
	}

	sum := r.seen[e.facts]
	if sum == nil && rejected {
		if r.rejectionBytes[e.Actor] < rejectionBytesMax {
			r.rejectionBytes[e.Actor] += e.size()
		} else {
			e.ClientID, e.Name = "", ""
			e.Details, e.latest = omitted, nil
			sum = r.seen[e.facts]
		}
	}

	if sum == nil {
		sum = &entry{facts: e.facts, latest: Details{}}
		r.seen[e.facts] = sum
		r.bytes += sum.size()
		return false
	}

	r.bytes -= sum.size()
	maps.Copy(sum.latest, e.latest)
	r.bytes += sum.size()
	sum.count++
	sum.firstMs = cmp.Or(sum.firstMs, e.lastMs)
	sum.lastMs = e.lastMs
	return true
}

// take ends the window, and returns an entry for each event that was repeated in it.
func (r *repeats) take() (sums []*entry) {
	for _, sum := range r.seen {
		if sum.count > 0 {
			sums = append(sums, sum)
		}
	}

	*r = repeats{}
	slices.SortFunc(sums, func(a, b *entry) int { return cmp.Compare(a.lastMs, b.lastMs) })
	return sums
}
