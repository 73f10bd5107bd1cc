package share

import (
	"slices"
	"sort"
)

// A Partition's outline is disjoint, ascending batches. One of no bytes stands for offsets with nothing to deliver. Of
// the offsets between them nothing is known.

// Learn adds an outline, which replaces what was known of its offsets. One that is malformed is ignored.
func (p *Partition) Learn(o Outline) { p.learn(o) }

// LearnKeyed is Learn for an outline that comes with the keys of all its records, ascending.
func (p *Partition) LearnKeyed(o Outline, keys []RecordKey) {
	if learned, ok := p.learn(o); ok {
		p.lineUp(learned, keys)
	}
}

// learn is Learn, and returns the offsets that the outline has described; false: it was ignored.
func (p *Partition) learn(o Outline) (learned Span, ok bool) {
	if len(o.Batches) > OutlineMax {
		o.Batches, o.To = o.Batches[:OutlineMax], min(o.To, o.Batches[OutlineMax].First)
	}
	if o.Committed != p.committed || !(Span{First: o.From, Last: o.To - 1}).valid() {
		return Span{}, false
	}

	// fresh replaces p.outline[from:to]. It has what is left of an old batch that begins before the new outline, the
	// new batches, and one of no bytes for each stretch between and behind them.
	fresh, next := make([]Batch, 0, len(o.Batches)+3), o.From
	from, to := p.outlined(o.From), p.outlined(o.To)
	if from < len(p.outline) && p.outline[from].First < o.From {
		fresh = append(fresh, Batch{p.outline[from].First, o.From - 1, p.outline[from].Bytes})
	}

	for _, b := range o.Batches {
		if b.Last < o.From || b.First >= o.To {
			continue
		}
		b = Batch{max(b.First, o.From), min(b.Last, o.To-1), max(b.Bytes, 1)}
		if b.First < next || b.Last < b.First {
			return Span{}, false
		}
		if b.First > next {
			fresh = append(fresh, Batch{First: next, Last: b.First - 1})
		}
		fresh = append(fresh, b)
		next = b.Last + 1
	}

	if next < o.To {
		fresh = append(fresh, Batch{First: next, Last: o.To - 1})
	}
	if to < len(p.outline) {
		p.outline[to].First = max(p.outline[to].First, o.To)
	}

	p.outline = slices.Replace(p.outline, from, to, fresh...)
	p.learnTimes(&o)
	return Span{First: o.From, Last: o.To - 1}, true
}

// unlearn forgets what the outlines have told, since the log may look different now.
func (p *Partition) unlearn() { p.outline, p.order = nil, nil }

// outlined returns the index of the first batch that ends at or after an offset.
func (p *Partition) outlined(offset int64) int {
	return sort.Search(len(p.outline), func(i int) bool { return p.outline[i].Last >= offset })
}

// batchAt returns the batch that has an offset, if it is known.
func (p *Partition) batchAt(offset int64) (Batch, bool) {
	if i := p.outlined(offset); i < len(p.outline) && p.outline[i].First <= offset {
		return p.outline[i], true
	}
	return Batch{}, false
}

// pruneOutline keeps the batches of unfinished records, and a bounded number of those to come.
func (p *Partition) pruneOutline() {
	const aheadMax = 2*OutlineMax + 1 // batches, and what lies between them
	// The batches below the end that still have a run are moved up, so that they adjoin those to come.
	behind := p.outlined(p.end)
	keep := behind
	for i := behind - 1; i >= 0; i-- {
		b := p.outline[i]
		if j := p.runs.search(b.First); j < len(p.runs) && p.runs[j].First <= b.Last {
			keep--
			p.outline[keep] = b
		}
	}

	p.outline = p.outline[keep:min(len(p.outline), behind+aheadMax, keep+UnfinishedMax+aheadMax)]
	if len(p.outline) == 0 {
		p.outline = nil
	}
}

// Wanted returns the lowest available offset that has no outline, and the number of deliverable offsets below it. In an
// ordered queue it may be an offset whose key is needed, or -1 if the look-ahead is used up.
func (p *Partition) Wanted() (next, ahead int64) {
	for s := p.available(0); ; s = p.available(s.Last + 1) {
		next = s.First
		for _, b := range p.outline[p.outlined(next):] {
			if b.First > next || next > s.Last {
				break
			}
			if b.Bytes > 0 {
				ahead += min(b.Last, s.Last) - next + 1
			}
			next = b.Last + 1
		}

		if next <= s.Last {
			return p.wantedKeys(next, ahead)
		}
	}
}
