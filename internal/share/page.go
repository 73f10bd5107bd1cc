package share

import (
	"iter"
	"math"
	"slices"
)

// Page is the record of some waiting records of a partition, in the order of their times, or of some held ones. It
// must not be modified.
type Page []byte

func encodePage(all []shelved) Page {
	b, due := []byte{0, 0}, int64(0)
	for _, e := range all {
		b = appendNumbers(appendSpanAfter(b, e.Span, 0), e.Due-due, int64(e.Base), int64(e.bytes))
		due = e.Due
	}
	return slices.Clone(b) // without spare capacity
}

// shelved reads the entry that follows one with this time.
func (r *reader) shelved(due int64) shelved {
	s := r.span(new(int64))
	return shelved{Waiting{s, due + r.number(Lettered-due), int16(r.number(int64(s.Count)))},
		int32(r.number(math.MaxInt32))}
}

func readPage(r *reader) Page {
	stored := append(Page{0, 0}, r.b...)
	for before := (shelved{}); r.more(); {
		e := r.shelved(before.Due)
		overlapsPrevious := e.Due == before.Due && e.First <= before.Last
		if !e.valid() || overlapsPrevious {
			r.fail()
		}
		before = e
	}
	return stored
}

// start is a cursor before the first entry.
func (p Page) start() (c cursor) {
	c.head.Last, c.rest.b = -1, p[2:]
	return c
}

// waiting yields all entries. A missing page, or one of held records, has none.
func (p Page) waiting() iter.Seq[Waiting] {
	if p == nil || p.isHeld() {
		return slices.Values([]Waiting(nil))
	}
	return p.start().entries(&bounds{})
}

// Encode implements Value.
func (p Page) Encode() []byte { return p }

// Fields implements Value.
func (p Page) Fields(add func(string, any)) {
	if p.isHeld() {
		var spans []Span
		for _, w := range p.held() {
			spans = append(spans, w.Span)
		}
		add("held", FormatReceipts(spans))
		return
	}

	add("waiting", formatWaiting(slices.Collect(p.waiting())))
}

// Page returns the record of a page that is in use, or nil.
func (p *Partition) Page(serial int64) Page {
	if serial < 0 {
		return p.timesPage(serial)
	}
	if page := p.shelf.bySerial[serial]; page != nil {
		return page.Page
	}
	return p.held.page(serial)
}

// Pages lists the serials of the pages in use.
func (p *Partition) Pages() (serials []int64) {
	for _, page := range p.shelf.pages {
		serials = append(serials, page.serial)
	}
	for _, c := range p.held.chunks {
		serials = append(serials, c.pages()...)
	}
	if p.runTimes {
		serials = append(serials, runTimesSerial)
	}
	return serials
}

// Paged reports whether any record is on the shelf or held.
func (p *Partition) Paged() bool { return len(p.shelf.pages)+len(p.held.chunks) > 0 }
