package cut

import "slices"

// A transaction is split if a repeated marker of version 1 may have committed a part of it early. There is no cut while
// it is open, because a promotion would abort the rest.

func (t *txn) stillSplit() bool { return t.split != nil && t.ended == never }

// Suspects returns the producers whose open transactions are split, sorted.
func (f *Finder) Suspects() []int64 {
	f.mu.Lock()
	defer f.mu.Unlock()

	pids := slices.Clone(f.suspects)
	for _, t := range f.txns {
		if t.stillSplit() {
			pids = append(pids, t.pid)
		}
	}
	slices.Sort(pids)
	return slices.Compact(pids)
}

// Suspect takes over the Suspects of an earlier Finder, whose count this one cannot repeat.
func (f *Finder) Suspect(pids []int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.suspects = append(f.suspects, pids...)
}

// SuspectEarlier says that no cut vouches for the markers below the offset from which a partition is tracked.
func (f *Finder) SuspectEarlier(p Partition) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if l := f.logs[p]; l != nil {
		l.unjudged = l.from > 0
	}
}

func (f *Finder) splitSuspects(r *round) {
	for _, t := range f.txns {
		if slices.Contains(f.suspects, t.pid) && t.openIn(r) && len(t.partitions) > 0 {
			t.split = new(t.partitions[0])
		}
	}
	f.suspects = nil
}

// findEarlierSplits looks for a marker that was repeated into an open transaction before the count had an anchor.
// Under version 1 any earlier commit marker of the producer could be one, so cuts wait until that transaction ends.
func (f *Finder) findEarlierSplits(r *round) {
	for _, t := range f.txns {
		if !t.openIn(r) || t.decidedIn(r) {
			continue
		}

		for _, p := range t.partitions {
			l := f.logs[p]
			if l == nil {
				continue
			}
			anchored := l.counted && (l.tallies[t.producer] == nil || !l.tallies[t.producer].adrift)
			if !anchored && l.maySplit(t, r.D[p]) {
				t.split = new(p)
			}
		}
	}
}

// maySplit reports whether a commit marker of t's producer below end could be a repeat that has committed a part of t.
func (l *log) maySplit(t *txn, end int64) bool {
	version1 := !t.version2 && t.prepared == ""
	late := func(s *span) bool {
		return s != nil && s.pid == t.pid && s.sameEpoch && s.marker < end && (version1 || s.markedMs > t.startedMs) &&
			(!s.empty() || !t.version2)
	}
	unseen := l.unjudged && version1
	return unseen || late(l.lastCommit[t.pid]) || slices.ContainsFunc(l.commits, late)
}
