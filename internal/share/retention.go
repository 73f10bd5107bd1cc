package share

import "slices"

// What deletions in the log mean for a queue (Q11):
//
//   - Retention by time asks first, if the queue has HoldSetting, and gets only what is finished (Yield).
//   - Whatever else raises the log start drops the unfinished records below it (Trim).
//   - Compaction does not ask, and what it takes is counted as dropped too (Compact).
//   - An open letter keeps its original from retention by time, until someone has seen that the dead-letter topic
//     keeps a whole copy (Expiring, ReleaseOriginals). The letter outlives its original (letters.go).

// HoldAdvice is the remedy for a delay that outlasts retention.
const HoldAdvice = "retention waits for a queue that has " + HoldSetting + "=true"

// Yield notes that retention by time wants the offsets below expired, and returns the lowest offset that it must keep.
// The state must be settled.
//
// A letter that a copy may replace stands in the way only once retention has asked for its offset. Otherwise retention
// would never ask, or the original would be released while the log is going to keep it for days.
func (p *Partition) Yield(expired int64, set *Settings) (start int64) {
	start = p.Progress().Start
	p.expired = max(p.expired, min(expired, start))

	lettersBelow := p.expired
	if set.lettersNeedOriginals() {
		lettersBelow = start
	}

	if first := p.firstRedrivable(lettersBelow); first < lettersBelow {
		return min(first, start)
	}
	return start
}

// lettersNeedOriginals reports whether it is no use to look for the copies of letters: the queue writes none, or one
// would come after the records that wait for its key.
func (s *Settings) lettersNeedOriginals() bool {
	return s.DeadTopic == "" || !s.DeadCopy || s.LettersHold()
}

// Expiring returns the first letters whose originals retention has asked for, and could get if they have copies.
func (p *Partition) Expiring(set *Settings) (letters []Span) {
	if p.expired == 0 {
		return nil
	}

	for _, w := range p.releasable([]Span{{Last: p.expired - 1}}, set) {
		letters = append(letters, w.Span)
	}
	return letters
}

// ReleaseOriginals lets retention have the originals of letters whose copies are kept. A redrive could make such a
// record unfinished again just before its deletion, so from now on the original counts as gone.
func (p *Partition) ReleaseOriginals(copied []Span, set *Settings) {
	p.replace(p.releasable(copied, set), func(w Waiting) Waiting { return Waiting{w.Span, Lettered, w.Count} })
}

func (p *Partition) releasable(chosen []Span, set *Settings) []Waiting {
	if set.lettersNeedOriginals() {
		return nil
	}
	return p.givenUp(chosen, set, func(r *run) bool { return r.due == Lettered && r.claims == 0 && !r.waiting().Gone() })
}

// HasLetters reports whether a letter is open or about to be written. Unlike Progress, it counts claimed ones too.
func (p *Partition) HasLetters() bool {
	inRuns := slices.ContainsFunc(p.runs, func(r run) bool { return r.due == Lettered || r.dead() })
	return inRuns || p.Progress().Lettered > 0
}

// firstRedrivable returns the lowest offset of a letter that has its original, or below if that is lower.
func (p *Partition) firstRedrivable(below int64) int64 {
	for _, r := range p.withShelf([]Span{{Last: below - 1}}) {
		if r.due == Lettered && !r.waiting().Gone() {
			return min(r.First, below)
		}
	}
	return below
}

// Trim drops the available records below the log start. Dead ones still get their letters, and letters stay open.
func (p *Partition) Trim(logStart int64) {
	dropped, cut := p.shelf.trim(logStart)
	if !cut {
		p.unshelve()
	}

	p.extend(logStart)
	p.trimOrder(logStart)
	p.runs.edit(Span{Last: logStart - 1}, func(r *run) {
		switch {
		case r.due == Lettered:
			p.loseOriginal(r)
		case r.is(available):
			p.drop(r, Failed{Span: r.Span, Cause: Retention})
		}
	})

	for _, w := range dropped {
		p.drop(new(runOf(w)), Failed{Span: w.Span, Cause: Retention})
	}
}

func (p *Partition) drop(r *run, why Failed) {
	p.effects.Dropped = append(p.effects.Dropped, why)
	p.dropped += why.Len()
	p.set(r, done)
}

// Compacted is what a leader knows of the compaction of its log.
type Compacted struct {
	On    bool
	Below int64 // the last pass has come so far
}

// compaction says where an offset without a record counts as dropped. It is not stored.
type compaction struct {
	fresh bool // the state has just begun, and has not heard how far compaction had come by then
	on    bool
	from  int64
}

// Compact notes how far compaction has come, and drops the available records in the holes that a read has found (Q7).
// Only a queue that holds retention back counts them; any other finishes them on its way, as it does markers.
func (p *Partition) Compact(now Compacted, holes []Span, set *Settings) {
	if p.compaction.fresh {
		p.compaction = compaction{from: now.Below}
	}
	p.compaction.on = now.On

	for _, s := range holes {
		s.First = max(s.First, p.compaction.from)
		if !set.Holds || !s.valid() {
			continue
		}

		p.extend(s.Last + 1)
		p.unhold(s)
		p.runs.edit(s, func(r *run) {
			if r.is(available) && r.due != Lettered {
				p.drop(r, Failed{Span: r.Span, Cause: Compaction})
			}
		})
	}
}

// finishEmpty ends delivered offsets in which the leader or the worker has found no records.
func (p *Partition) finishEmpty(r *run, set *Settings) {
	compacted := p.compaction.on && r.Last >= p.compaction.from
	if set.Holds && compacted {
		p.drop(r, Failed{Span: r.Span, Cause: Compaction})
	} else {
		p.set(r, done)
	}
}
