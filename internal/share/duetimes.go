package share

import (
	"cmp"
	"slices"
)

// DueWork dates a retry by the end of its latest wait. The State has that time for an available run. The times of held,
// locked and resting retries are in pages of their own, which have the form of the shelf's and a negative serial. A
// release that does not know them finds them out of use, and deletes them, so they need no feature level.

const (
	// runTimesSerial is that of the page for the runs. The times of a page of held records have its serial, negated.
	runTimesSerial = -1

	// afterRest is status.ripe of a resting run. It becomes the present time when the rest ends, which a load does too.
	afterRest = Parked - 1
)

// adjustRipe forgets a time that nothing will ask for, so that runs can join. It also follows a clock that has gone
// back, since a load would make the run wait for its time.
func (p *Partition) adjustRipe(r *run, wall int64) {
	switch {
	case r.waits() || r.dead():
		r.ripe = 0
	case r.rests():
		r.ripe = afterRest
	case r.ripe > wall:
		r.ripe = wall
		p.effects.Changed = true
	}
}

// timeInPage reports whether the page for the runs has the time of this one.
func (r run) timeInPage() bool {
	return r.ripe > atOnce && (r.state == acquired || r.rests()) && r.Count < CountMax
}

func hasTime(w Waiting) bool { return w.Due > atOnce }

// sealRunTimes returns the serial of the page for the runs if that is to be written or deleted.
func (p *Partition) sealRunTimes() (touched []int64) {
	if !p.effects.Changed {
		return nil
	}

	had := p.runTimes
	p.runTimes = p.extensible && slices.ContainsFunc(p.runs, run.timeInPage)
	if had || p.runTimes {
		return []int64{runTimesSerial}
	}
	return nil
}

// timesPage returns the page with a negative serial, or nil if it is not in use.
func (p *Partition) timesPage(serial int64) Page {
	var all []shelved
	if serial == runTimesSerial {
		for _, r := range p.runs {
			if p.runTimes && r.timeInPage() {
				all = append(all, shelved{Waiting: Waiting{Span: r.Span, Due: r.ripe}})
			}
		}
	} else {
		for _, w := range p.held.spansOf(-serial) {
			if hasTime(w) {
				all = append(all, shelved{Waiting: Waiting{Span: w.Span, Due: w.Due}})
			}
		}
	}

	if all == nil {
		return nil
	}
	slices.SortFunc(all, byTime)
	return encodePage(all)
}

// restoreTimes gives a loaded state the times in its pages. The page for the runs may be newer or older than the state,
// so a time counts only for a run with the same receipt.
func (p *Partition) restoreTimes(pages map[int64]Page) {
	for w := range pages[runTimesSerial].waiting() {
		p.runTimes = true
		p.runs.edit(w.Span, func(r *run) {
			if r.Count == w.Count {
				r.ripe = w.Due
			}
		})
	}

	byOffset := func(w Waiting, offset int64) int { return cmp.Compare(w.First, offset) }
	for _, c := range p.held.chunks {
		for w := range pages[-c.serial].waiting() {
			if i, found := slices.BinarySearchFunc(c.spans, w.First, byOffset); found {
				c.spans[i].Due, c.timed = w.Due, true
			}
		}
	}
}
