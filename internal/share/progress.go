package share

// Wait is the time of one delayed record. The zero value is none.
type Wait struct{ Offset, Due int64 }

// tally sums up waiting records.
type tally struct {
	delayed, parked, lettered int64
	retries                   int64 // the delayed records that have failed
	lowest, highest           int64 // offsets
	start                     int64 // the lowest offset that is not lettered
	oldest, latest            Wait  // the delayed records with the lowest offset and with the latest time
	tries                     int16 // the most of any delayed record
}

var noTally = tally{lowest: OffsetMax, highest: -1, start: OffsetMax}

func (t *tally) count(w Waiting) {
	one := tally{lowest: w.First, highest: w.Last, start: w.First}
	switch w.Due {
	case Lettered:
		one.lettered, one.start = w.Len(), OffsetMax
	case Parked:
		one.parked = w.Len()
	default:
		one.delayed = w.Len()
		one.oldest, one.latest = Wait{w.First, w.Due}, Wait{w.First, w.Due}
		one.tries = w.Count - w.Base
		if one.tries > 0 {
			one.retries = w.Len()
		}
	}

	t.add(&one)
}

func (t *tally) add(o *tally) {
	if o.delayed > 0 && (t.delayed == 0 || o.oldest.Offset < t.oldest.Offset) {
		t.oldest = o.oldest
	}
	if o.latest.Due > t.latest.Due {
		t.latest = o.latest
	}

	t.delayed += o.delayed
	t.retries += o.retries
	t.parked += o.parked
	t.lettered += o.lettered

	t.lowest = min(t.lowest, o.lowest)
	t.highest = max(t.highest, o.highest)
	t.start = min(t.start, o.start)
	t.tries = max(t.tries, o.tries)
}

// Retries counts the records that are delayed after a failure.
func (p *Partition) Retries() int64 {
	t := noTally
	for _, page := range p.shelf.pages {
		t.add(p.shelf.tallyOf(page))
	}
	for i := range p.runs {
		if r := &p.runs[i]; r.waits() {
			t.count(r.waiting())
		}
	}
	return t.retries
}

// Progress summarises a settled state. It reads no page that is unchanged, so it leaves out Waiting, and Done too if
// the shelf has unfinished records or any are held.
func (p *Partition) Progress() Progress {
	t := noTally
	for _, page := range p.shelf.pages {
		t.add(p.shelf.tallyOf(page))
	}

	out, shelved := Progress{TP: p.TP, Start: p.end, Dropped: p.dropped}, t.delayed+t.parked+p.held.records
	if first, found := p.held.from(0); found {
		out.Start = first.First
	}

	next, unfinished := p.end, shelved
	for i := range p.runs {
		r := &p.runs[i]
		switch {
		case r.claims > 0:
			out.Staged += r.Len()
		case r.state == acquired:
			out.Acquired += r.Len()
		case r.dead():
			out.Dead += r.Len()
		case r.waits():
			t.count(r.waiting())
		case r.Count > 0:
			out.Available += r.Len()
		}

		// The offsets between the runs are done, and a lettered run counts as done too.
		if r.due == Lettered {
			continue
		}
		if next < r.First {
			out.Done = append(out.Done, Span{First: next, Last: r.First - 1})
		}
		out.Start = min(out.Start, r.First)
		next = r.Last + 1
		unfinished += r.Len()
	}

	if next < p.end {
		out.Done = append(out.Done, Span{First: next, Last: p.end - 1})
	}

	// Records on the shelf or held lie between the runs too, so the done offsets can only be counted.
	if shelved > 0 {
		out.Start = min(out.Start, t.start)
		out.Done, out.Unlisted = nil, p.end-out.Start-unfinished
	}

	out.Delayed = t.delayed
	out.Parked = t.parked
	out.Lettered = t.lettered
	out.Exposed = [2]Wait{t.oldest, t.latest}
	return out
}

// ProgressAt is Progress, but records whose time has come count as Available, although no fetch has noticed them yet.
// It also describes the order.
func (p *Partition) ProgressAt(wall int64) Progress {
	out, ripe := p.Progress(), p.ripeOnShelf(wall)
	for i := range p.runs {
		if r := &p.runs[i]; r.waits() && r.due <= wall {
			ripe += r.Len()
		}
	}

	out.Delayed, out.Available = out.Delayed-ripe, out.Available+ripe
	p.describeOrder(&out, wall)
	return out
}

// ripeOnShelf counts the records there whose time has come.
func (p *Partition) ripeOnShelf(wall int64) (ripe int64) {
	for _, page := range p.shelf.pages {
		if t := p.shelf.tallyOf(page); t.latest.Due <= wall {
			ripe += t.delayed
			continue
		}
		for w := range page.entries(&p.shelf.bounds) {
			if w.Due > wall {
				break
			}
			ripe += w.Len()
		}
	}
	return ripe
}

// Whole is Progress with all of Done and Waiting, from which NewPartition can go on.
func (p *Partition) Whole() Progress {
	flat := Partition{TP: p.TP, end: p.end, dropped: p.dropped, runs: p.runs.overlaid(p.shelf.runs(everything))}
	flat.runs = flat.runs.overlaid(p.held.runs(everything))

	out := flat.Progress()
	for _, r := range flat.runs {
		if r.waits() {
			out.Waiting = append(out.Waiting, r.waiting())
		}
	}
	return out
}
