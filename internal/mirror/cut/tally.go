package cut

import "slices"

// patience is the least number of rounds for which an unchanged difference between markers and decisions prevents cuts.
// That of a repeated or an omitted marker stays for good, so the count must start again; doubt says when it may.
const patience = 5

// tally pairs the commit markers of one producer epoch in one partition with the decisions that name both.
//
// Under transaction version 2 the decision raises the epoch, so a marker that ends records of a lower epoch names its
// decision. Otherwise nothing does, and they are counted. The producer is at rest in a round if none of these decisions
// is in flight: then the markers below D belong to the decisions below S1. Such a round anchors the count. If the next
// one finds as many new markers as new decisions, none was repeated, and they are paired in order. A cut that needs a
// counted pair thus waits for a later round.
type tally struct {
	producer
	markers []*span // since the anchor
	legs    []*leg  // since the anchor
	adrift  bool    // there is no anchor

	surplus int // markers less decisions when the producer was last at rest
	doubts  int // rounds that have found this surplus
}

// tallyOf returns a producer's tally. A producer without one was at rest in the last round.
func (l *log) tallyOf(p producer) *tally {
	t := l.tallies[p]
	if t == nil {
		t = &tally{producer: p}
		l.tallies[p] = t
	}
	return t
}

// expect notes that a decision has a marker in l.
func (l *log) expect(decision *txn) {
	g := &leg{txn: decision, log: l}
	decision.legs = append(decision.legs, g)
	t := l.tallyOf(decision.producer)
	t.legs = append(t.legs, g)
	t.pairByEpoch()
}

func (t *tally) pairByEpoch() {
	if len(t.legs) > 0 && len(t.markers) > 0 {
		if g, s := t.legs[0], t.markers[0]; g.txn.version2 && !s.empty() && s.epoch < t.epoch {
			g.pair(s)
		}
	}
}

func (g *leg) pair(s *span) { g.span, s.txn = s, g.txn }

// discard removes the oldest markers and decisions.
func (t *tally) discard(markers, legs int) {
	for _, g := range t.legs[:legs] {
		g.lost = g.span == nil
	}
	t.markers, t.legs = slices.Delete(t.markers, 0, markers), slices.Delete(t.legs, 0, legs)
}

func (t *tally) markersBelow(end int64) int {
	return prefix(t.markers, func(s *span) bool { return s.marker < end })
}

// balance counts a round, and reports whether markers and decisions add up (M4).
func (f *Finder) balance(l *log, t *tally, r *round) bool {
	markers := t.markersBelow(r.D[l.Partition])
	ended := prefix(t.legs, func(g *leg) bool { return g.txn.endedBefore(r) })
	decided := prefix(t.legs, func(g *leg) bool { return g.txn.decidedIn(r) })

	// A count without an anchor gets one as soon as the producer is at rest. While a decision is in flight, its marker
	// may lie on either side of D, so the markers need only be within bounds. At rest the two numbers must be equal.
	switch {
	case t.adrift || !l.counted:
		t.adrift = ended < decided
	case ended < decided:
		if f.omit == ruleProof {
			t.pairInOrder(min(len(t.markers), decided))
		}
		return t.doubts == 0 && ended <= markers && markers <= decided
	case markers == ended:
		t.pairInOrder(markers)
	case markers > ended && !slices.ContainsFunc(t.markers[ended:markers], (*span).mayHaveRecords):
		// The surplus has committed nothing.
	case f.doubt(l, t, r, markers-ended):
		return false
	}

	t.discard(markers, ended)
	t.surplus, t.doubts = 0, 0
	return true
}

func (t *tally) pairInOrder(n int) {
	for i, g := range t.legs[:n] {
		g.pair(t.markers[i])
	}
}

// doubt notes a difference at a producer that is at rest, and reports whether it still prevents cuts.
//
// A marker too many can tear only the transaction that is open, so cuts wait for its end, whether the transaction log
// shows it or only its records do. A marker too few cannot be due to a deposed leader for long: the coordinator has
// written to the successor, so its broker does not confirm the round's leaders.
func (f *Finder) doubt(l *log, t *tally, r *round, surplus int) bool {
	var logged, writing, split bool
	for _, open := range f.txns {
		if open.pid == t.pid && open.openIn(r) {
			logged = true
			writing = writing || slices.Contains(open.partitions, l.Partition)
			if surplus > max(t.surplus, 0) {
				open.split = new(l.Partition)
			}
			split = split || open.split != nil
		}
	}

	if surplus != t.surplus {
		t.surplus, t.doubts = surplus, 0
	}
	t.doubts++

	if surplus > 0 && !logged {
		for p, other := range f.logs {
			if other.openAt(t.pid, r.D[p]) {
				return true
			}
		}
	}

	// sekali may omit a marker that would end no records. Records that wait for theirs are never given up.
	awaitsMarker := surplus < 0 && l.openAt(t.pid, r.D[l.Partition]) && !writing
	return t.doubts <= patience || split || awaitsMarker
}

// openAt reports whether a producer has records below an offset that may commit above it.
func (l *log) openAt(pid, offset int64) bool {
	crosses := func(s *span) bool { return s != nil && s.pid == pid && s.first < offset && s.marker >= offset }
	return crosses(l.open[pid]) || slices.ContainsFunc(l.commits, crosses)
}

// prefix returns how many elements at the front satisfy a condition.
func prefix[E any](list []E, ok func(E) bool) int {
	n := 0
	for n < len(list) && ok(list[n]) {
		n++
	}
	return n
}
