package share

import (
	"slices"
	"sort"
	"time"
)

const (
	// Waiting records move to the shelf once they are more than so many runs, or so many records. The second limit also
	// bounds how far those that become due among the runs can overfill the window.
	waitingRunsMax    = 64
	waitingRecordsMax = 1024
	// readyMin is how many due records a grant takes from the shelf ahead of their turn, at least.
	readyMin = 64
	// shelvedBytesMax is the most that several batches may have to be shelved as one.
	shelvedBytesMax = 64 << 10
	// dueStep is the milliseconds to which a delay is rounded up, so that runs can join.
	dueStep = 20
	// atOnce is the time of a release without delay. Unlike 0, it replaces the backoff.
	atOnce = 1
	// stepBack is the milliseconds that the clock must go back for the shelf to be rebuilt.
	stepBack = 5000
)

// everything covers every delivery.
var everything = Span{Last: OffsetMax - 1, Count: CountMax}

// after returns the time at which a delay has certainly passed.
func (s *Settings) after(delay time.Duration) int64 {
	if delay <= 0 {
		return atOnce
	}
	return min((s.Wall+delay.Milliseconds())/dueStep*dueStep+dueStep, Parked-1)
}

// backoff is the delay after so many failed deliveries.
func (s *Settings) backoff(failures int16) time.Duration {
	most, delay := max(s.Backoff, s.BackoffMax), s.Backoff
	for ; failures > 1 && delay < most; failures-- {
		delay *= 2
	}
	return min(delay, most)
}

// ripen makes records whose time has come available: all among the runs, and as many from the shelf as a fetch for so
// many records and the window can take.
func (p *Partition) ripen(records int64, set *Settings) {
	wanted := max(records, readyMin)
	for i := range p.runs {
		if r := &p.runs[i]; r.is(available) && r.due <= set.Wall && !r.rests() {
			if r.scheduled() {
				p.order.joins(r.Span)
			}
			r.ripe, r.due = max(r.ripe, r.due), 0
			wanted -= r.Len()
		}
	}

	if p.order != nil {
		p.ripenInOrder(set)
	}
	if p.shelf.due() > set.Wall {
		return
	}

	unfinished, window := p.unfinished(set)
	room := min(window, UnfinishedMax) - unfinished
	p.blocked = p.blocked || room <= 0

	var ripe runs
	for wanted = min(wanted, room); wanted > 0 && p.shelf.due() <= set.Wall; {
		e := p.shelf.take(wanted)
		if _, known := p.batchAt(e.First); !known && e.bytes > 0 {
			p.Learn(Outline{From: e.First, To: e.Last + 1, Committed: p.committed, Batches: []Batch{{e.First, e.Last, e.bytes}}})
		}
		ripe = append(ripe, ripeRunOf(e.Waiting))
		wanted -= e.Len()
	}
	p.overlay(ripe.sorted())
}

// postpone applies NotBeforeHeader to undelivered offsets. It returns the first of them that are alike in that, and
// reports whether these wait now.
func (p *Partition) postpone(s Span, set *Settings) (_ Span, waits bool) {
	for _, w := range p.times[p.timed(s.First):] {
		switch {
		case w.First > s.Last:
			return s, false
		case w.Due <= set.Wall: // its time has passed
		case w.First > s.First:
			s.Last = w.First - 1
			return s, false
		default:
			s.Last = min(s.Last, w.Last)
			p.extend(s.Last + 1)
			p.runs.edit(s, func(r *run) {
				r.due = w.Due
				p.effects.Changed = true
				if w.Due == Parked {
					r.Count = 1 // the header is malformed; with a count, it is not read again after a redrive
				}
			})

			p.order.touch(s)
			p.review()
			return s, true
		}
	}
	return s, false
}

// timed returns the index of the first of p.times that ends at or after an offset.
func (p *Partition) timed(offset int64) int {
	return sort.Search(len(p.times), func(i int) bool { return p.times[i].Last >= offset })
}

// learnTimes replaces what was known of the headers in an outline's offsets.
func (p *Partition) learnTimes(o *Outline) {
	var fresh []Waiting
	from, to := p.timed(o.From), p.timed(o.To)
	if from < len(p.times) && p.times[from].First < o.From {
		fresh = append(fresh, p.times[from])
		fresh[0].Last = o.From - 1
	}

	next := o.From
	for _, w := range o.Times {
		if s := (Span{First: max(w.First, next), Last: min(w.Last, o.To-1)}); s.valid() {
			fresh = append(fresh, Waiting{Span: s, Due: min(w.Due, Parked)})
			next = s.Last + 1
		}
	}

	if to < len(p.times) {
		p.times[to].First = max(p.times[to].First, o.To)
	}
	p.times = slices.Replace(p.times, from, to, fresh...)
}

// pruneTimes keeps the times of the offsets that still have an outline.
func (p *Partition) pruneTimes() {
	behind := p.timed(p.end)
	keep := behind
	for i := behind - 1; i >= 0; i-- {
		_, inRuns := p.runs.overlapping(p.times[i].Span)
		if inRuns > 0 || p.held.has(p.times[i].Span) { // holdScattered holds records whose times no grant has seen
			keep--
			p.times[keep] = p.times[i]
		}
	}

	p.times = p.times[keep:]
	if len(p.times) == 0 || len(p.outline) == 0 {
		p.times = nil
	}
}

// shelve moves the waiting runs to the shelf if they are many.
func (p *Partition) shelve(set *Settings) {
	fits := func(r run) bool { return r.waits() && p.shelf.left(r.Span, r.due) == r.Span }
	if p.Paged() && p.shelf.takenDue > set.Wall+stepBack {
		p.unshelve() // it would take no record until the clock has caught up
	}

	spans, records := 0, int64(0)
	for i := range p.runs {
		if r := &p.runs[i]; r.due != 0 && fits(*r) {
			spans++
			records += r.Len()
		}
	}
	if spans <= waitingRunsMax && records <= waitingRecordsMax {
		return
	}

	all := make([]shelved, 0, spans)
	for _, r := range p.runs {
		if fits(r) {
			all = append(all, shelved{r.waiting(), p.bytesOf(r.Span)})
		}
	}

	p.runs = slices.Clone(slices.DeleteFunc(p.runs, fits))
	p.effects.Changed = true
	if len(p.runs) == 0 {
		p.runs = nil // an empty clone would keep the array
	}

	// The pages of the state before a reset count until this one is stored. Serials that begin at a number from the
	// incarnation do not take their keys.
	if p.shelf.next == 0 {
		p.shelf.first = int64(uint64(p.incarnation)>>3) + 1
		p.shelf.next = p.shelf.first
	}
	p.shelf.put(all)
}

// bytesOf returns the bytes of a span's batches, for shelved.bytes. It is 0 if one is unknown, or if several are too
// large together.
func (p *Partition) bytesOf(s Span) (bytes int32) {
	for next := s.First; next <= s.Last; {
		b, _ := p.batchAt(next)
		tooLarge := bytes > 0 && b.Bytes > shelvedBytesMax-bytes
		if b.Bytes == 0 || tooLarge {
			return 0
		}

		bytes += b.Bytes
		next = b.Last + 1
	}
	return bytes
}

// unshelve moves the whole shelf into the runs, for a rare change by offset. Settle writes all its pages anew.
func (p *Partition) unshelve() {
	p.overlay(p.shelf.runs(everything))
	p.shelf.clear()
}

func (p *Partition) overlay(top runs) {
	if len(top) > 0 {
		p.runs = p.runs.overlaid(top)
		p.effects.Changed = true
	}
}
