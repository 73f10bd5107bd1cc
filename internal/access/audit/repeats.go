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
	// occasionalMax is how often in a window a routine change gets a line. A count is only in memory, so the changes of
	// an operator must not end up in one. An application makes more, and must not wait for the disk each time.
	occasionalMax = 10
)

// repeats counts the events that have had a line in the current window. The zero value is empty.
type repeats struct {
	seen           map[facts]*tally
	frequent       map[facts]bool // those that exceeded occasionalMax in the previous window
	rejectionBytes map[Actor]int
	bytes          int
}

// tally has the events with the same facts in one window. Its entry stands for those that have no line.
type tally struct {
	entry
	lines int64
}

// count reports whether e is a repeat, and has been counted. Otherwise e needs a line, and may have lost its names.
func (r *repeats) count(e *entry, rejected bool) bool {
	if r.seen == nil {
		r.seen, r.rejectionBytes = map[facts]*tally{}, map[Actor]int{}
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
		sum = &tally{entry: entry{facts: e.facts, latest: Details{}}}
		r.seen[e.facts] = sum
		r.bytes += sum.size()
	}
	if sum.lines < r.linesFor(e.facts) {
		sum.lines++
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

// linesFor returns how many events with these facts get a line in the window, before the rest is counted.
func (r *repeats) linesFor(f facts) int64 {
	if f.Kind == Change && f.Outcome == Success && !r.frequent[f] {
		return occasionalMax
	}
	return 1
}

// take ends the window, and returns an entry for each event that was counted in it.
func (r *repeats) take() (sums []*entry) {
	frequent := map[facts]bool{}
	for f, sum := range r.seen {
		if sum.count > 0 {
			sums = append(sums, &sum.entry)
		}
		if sum.lines+sum.count > occasionalMax {
			frequent[f] = true
		}
	}

	*r = repeats{frequent: frequent}
	slices.SortFunc(sums, func(a, b *entry) int { return cmp.Compare(a.lastMs, b.lastMs) })
	return sums
}
