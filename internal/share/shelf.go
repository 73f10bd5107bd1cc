package share

import (
	"cmp"
	"container/heap"
	"iter"
	"slices"
)

// shelf keeps the waiting records of a partition once they are too many for its runs, which every request walks and
// every write stores whole.
//
// It consists of pages that never change. Each is sorted by time and has a journal record of its own. Records leave in
// the order of their time, or of their offset under retention, so a few numbers tell which are left. The State record
// has these numbers, and thus moves records between the runs and the shelf in one step (Q9).
type shelf struct {
	bounds
	pages    pageHeap
	bySerial map[int64]*page
	lowest   int64   // a trim up to here would change nothing
	bytes    int     // of the pages
	touched  []int64 // the serials of pages that were added or removed since the last Settle
}

// bounds is what the State record says of the shelf.
type bounds struct {
	first, next           int64 // pages with serials from first up to, but without, next count
	takenDue, takenOffset int64 // records with an earlier time, or with this time and a lower offset, have left
	floor                 int64 // and so have those below this offset
	records               int64 // that are left; a load that finds fewer has lost a page
}

// shelved is an entry of a page.
type shelved struct {
	Waiting
	bytes int32 // of its batches, which saves an outline when it is due; 0: not known
}

func byTime(a, b shelved) int {
	return cmp.Or(cmp.Compare(a.Due, b.Due), cmp.Compare(a.First, b.First))
}

// left returns the part of a span with this time that has not left. Its Len may be 0 or less.
func (b *bounds) left(s Span, due int64) Span {
	switch {
	case due < b.takenDue:
		s.First = s.Last + 1
	case due == b.takenDue:
		s.First = max(s.First, b.takenOffset)
	}
	s.First = max(s.First, b.floor)
	return s
}

// page is a Page in use. Its entries stay encoded, at about 10 bytes each.
type page struct {
	Page
	serial int64
	cursor
	tally   tally
	tallied bool
}

// cursor is an entry of a page, and the bytes behind it.
type cursor struct {
	head shelved
	rest reader
}

// advance moves on to the first records that are left, and reports whether there are any.
func (c *cursor) advance(b *bounds) bool {
	for c.head.Span = b.left(c.head.Span, c.head.Due); c.head.Len() <= 0; {
		if !c.rest.more() {
			return false
		}
		c.head = c.rest.shelved(c.head.Due)
		c.head.Span = b.left(c.head.Span, c.head.Due)
	}
	return true
}

// entries yields what is left from the cursor on.
func (c cursor) entries(b *bounds) iter.Seq[Waiting] {
	return func(yield func(Waiting) bool) {
		for c.advance(b) && yield(c.head.Waiting) {
			c.head.First = c.head.Last + 1
		}
	}
}

// pageHeap has the page with the earliest record first.
type pageHeap []*page

func (h pageHeap) Len() int           { return len(h) }
func (h pageHeap) Less(i, j int) bool { return byTime(h[i].head, h[j].head) < 0 }
func (h pageHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *pageHeap) Push(x any)        { *h = append(*h, x.(*page)) }

func (h *pageHeap) Pop() any {
	n := len(*h) - 1
	last := (*h)[n]
	*h = slices.Delete(*h, n, n+1)
	return last
}

const (
	pageEntries = 512 // at most
	pageCost    = 320 // bytes of memory, beside its entries
)

// put adds entries, of which bounds.left must leave all.
func (s *shelf) put(all []shelved) {
	slices.SortFunc(all, byTime)
	for some := range slices.Chunk(all, pageEntries) {
		s.touched = append(s.touched, s.next)
		s.next++
		s.records += s.open(s.next-1, encodePage(some))
	}
}

// open takes a page into use, and returns how many of its records are left. With none it does nothing.
func (s *shelf) open(serial int64, stored Page) int64 {
	p := &page{Page: stored, serial: serial, cursor: stored.start()}
	if serial < s.first || serial >= s.next || !p.advance(&s.bounds) {
		return 0
	}

	if s.bySerial == nil {
		s.bySerial = map[int64]*page{}
	}
	heap.Push(&s.pages, p)
	s.bySerial[serial] = p
	s.bytes += pageCost + len(p.Page)

	t := s.tallyOf(p)
	s.lowest = min(s.lowest, t.lowest)
	return t.delayed + t.parked + t.lettered
}

// remove forgets a page that is out of the heap. After the last one, the shelf takes records of any time again.
func (s *shelf) remove(p *page) {
	delete(s.bySerial, p.serial)
	s.bytes -= pageCost + len(p.Page)
	s.touched = append(s.touched, p.serial)

	if len(s.bySerial) == 0 {
		s.bounds, s.bySerial = bounds{first: s.next, next: s.next}, nil
	}
}

func (s *shelf) clear() {
	for _, p := range s.pages {
		s.remove(p)
	}
	s.pages = nil
}

// due is the time of the earliest record, or Parked or later if none has one.
func (s *shelf) due() int64 {
	if len(s.pages) == 0 {
		return Parked
	}
	return s.pages[0].head.Due
}

// take removes at most so many of the earliest records. The shelf must not be empty.
func (s *shelf) take(most int64) shelved {
	p := s.pages[0]
	e := p.head
	e.Last = min(e.Last, e.First+most-1)

	s.takenDue, s.takenOffset = e.Due, e.Last+1
	s.records -= e.Len()
	p.tallied = false

	if p.advance(&s.bounds) {
		heap.Fix(&s.pages, 0)
	} else {
		s.remove(heap.Pop(&s.pages).(*page))
	}
	return e
}

// trim removes and returns the records below an offset. Letters must stay, and a floor cannot leave some records out.
// So if a letter is among them it does nothing, and reports false unless they are all letters that are Gone already.
func (s *shelf) trim(floor int64) (gone []Waiting, ok bool) {
	if floor <= s.lowest {
		return nil, true
	}

	gone = slices.Collect(s.within(Span{Last: floor - 1}))
	if !slices.ContainsFunc(gone, func(w Waiting) bool { return !w.Gone() }) {
		s.lowest = floor
		return nil, true
	}
	if slices.ContainsFunc(gone, func(w Waiting) bool { return w.Due == Lettered }) {
		return nil, false
	}

	s.lowest = floor
	for _, w := range gone {
		s.records -= w.Len()
	}

	s.floor = floor
	s.pages = slices.DeleteFunc(s.pages, func(p *page) bool {
		p.tallied = p.tally.lowest >= floor
		if p.advance(&s.bounds) {
			return false
		}
		s.remove(p)
		return true
	})

	heap.Init(&s.pages)
	return gone, true
}

// within yields the records in a span, in no order.
func (s *shelf) within(span Span) iter.Seq[Waiting] {
	return func(yield func(Waiting) bool) {
		for _, p := range s.pages {
			if t := s.tallyOf(p); t.highest < span.First || t.lowest > span.Last {
				continue
			}

			for w := range p.entries(&s.bounds) {
				w.First, w.Last = max(w.First, span.First), min(w.Last, span.Last)
				if w.Len() > 0 && !yield(w) {
					return
				}
			}
		}
	}
}

// has reports whether a record of a span is there with a count of at most the span's.
func (s *shelf) has(span Span) bool {
	for w := range s.within(span) {
		if w.Count <= span.Count {
			return true
		}
	}
	return false
}

// runs returns the records in a span as runs.
func (s *shelf) runs(span Span) (all runs) {
	for w := range s.within(span) {
		all = append(all, runOf(w))
	}
	return all.sorted()
}

// tallyOf sums up what is left of a page, and keeps the result until records leave that page.
func (s *shelf) tallyOf(p *page) *tally {
	if !p.tallied {
		p.tally, p.tallied = noTally, true
		for w := range p.entries(&s.bounds) {
			p.tally.count(w)
		}
	}
	return &p.tally
}
