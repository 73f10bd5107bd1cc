package cut

import (
	"cmp"
	"maps"
	"slices"
)

// Limits of memory, in events: markers, transactions, their partitions, and offset commits.
const (
	trimEvery = 1 << 12
	keptMax   = 1 << 18

	lastMarkersMax = 256 // producers of a partition that are remembered without need
)

// floor returns the lowest ends that a present or future round can have in a log, as round.bounds does.
func (f *Finder) floor(l *log) (first, last int64) {
	switch {
	case len(f.rounds) > 0:
		first, last, _ = f.rounds[0].bounds(l.Partition)
		return first, last
	case f.begun != nil:
		return l.atBegin, l.atBegin
	}
	return l.next, l.next
}

// past reports whether a transaction has ended before every present or future round.
func (f *Finder) past(t *txn) bool {
	s1, _ := f.floor(t.state)
	return t.ended < s1
}

// trim frees what no round needs. If too much remains, it gives up the rounds and the counts.
func (f *Finder) trim() {
	f.sweep()
	if f.kept <= f.keptMax {
		return
	}

	f.dropRounds(&Obstacle{Kind: Overflow})
	for _, l := range f.logs {
		l.counted = false
	}
	f.sweep()
}

func (f *Finder) sweep() {
	f.txns = slices.DeleteFunc(f.txns, f.past)
	f.kept, f.added = len(f.txns), 0
	for _, l := range f.logs {
		f.kept += f.sweepLog(l)
	}
}

// sweepLog returns the number of events that remain.
func (f *Finder) sweepLog(l *log) (kept int) {
	s1, d := f.floor(l)

	// Commits below every round are folded into the offsets. Of each producer, the last one whose marker could be a
	// repeat is remembered for maySplit.
	old := prefix(l.commits, func(s *span) bool { return s.marker < d })
	for _, s := range l.commits[:old] {
		apply(l.offsets, s.staged)
		if s.sameEpoch {
			l.lastCommit[s.pid] = s
		}
	}
	l.commits = slices.Delete(l.commits, 0, old)
	l.foldPlain(s1)

	if len(l.lastMarker) > lastMarkersMax {
		maps.DeleteFunc(l.lastMarker, func(_, at int64) bool { return at < d })
	}
	if len(l.lastCommit) > 2*lastMarkersMax {
		newestFirst := func(a, b *span) int { return cmp.Compare(b.marker, a.marker) }
		for _, s := range slices.SortedFunc(maps.Values(l.lastCommit), newestFirst)[lastMarkersMax:] {
			delete(l.lastCommit, s.pid)
		}
	}

	for _, s := range l.commits {
		kept += 1 + len(s.staged)
	}

	// A tally that is not being counted keeps only what a coming round can see.
	for key, t := range l.tallies {
		if !l.counted {
			t.discard(t.markersBelow(d), prefix(t.legs, func(g *leg) bool { return f.past(g.txn) }))
		}
		if len(t.markers)+len(t.legs) == 0 {
			delete(l.tallies, key)
		}
		kept += len(t.legs)
		for _, s := range t.markers[:t.markersBelow(d)] {
			kept += 1 + len(s.staged)
		}
	}
	return kept + len(l.plain)
}
