package share

import "slices"

// held has the available records that an ordered queue has set aside, because it is not their turn. They may be far too
// many for the runs, and they leave by offset, not by time as those of the shelf do.
//
// Each chunk is stored as a page. A chunk that changes becomes a new page, and the State record lists the pages in use,
// so that one record moves others between the runs and here in one step (Q9).
//
// The time of a held record is run.retrySince. duetimes.go says how it is stored.
type held struct {
	spanSet
	next int64 // the serial of the next page, or 0 before the first
}

const (
	// heldVersion is the version of a Page with held records, and heldStateVersion that of a State with such pages.
	heldVersion      = 1
	heldStateVersion = 2
	// heldSerials keeps the serials of such pages apart from those of the shelf.
	heldSerials = 1 << 61
	// undeliveredRunsMax is how many runs of undelivered records the move of a queue may leave among the runs.
	undeliveredRunsMax = 1024
)

// hold sets available records aside, which lie in one run or at the end. It returns the room in the window that
// this frees.
func (p *Partition) hold(r run) (freed int64) {
	p.extend(r.Last + 1)
	from, to := p.runs.split(r.First), p.runs.split(r.Last+1)
	p.runs = slices.Delete(p.runs, from, to)

	p.held.put(r)
	p.effects.Changed = true
	return r.delivered()
}

func (h *held) put(r run) { h.add(Waiting{r.Span, r.retrySince(), r.base}) }

// delivered is the number of offsets if they have had a delivery, and otherwise 0.
func (s Span) delivered() int64 {
	if s.Count == 0 {
		return 0
	}
	return s.Len()
}

// unhold moves the held records of a span back to the runs.
func (p *Partition) unhold(s Span) {
	back := p.held.runs(s)
	if len(back) == 0 {
		return
	}

	p.held.remove(s)
	if p.order != nil {
		p.order.ready.remove(s)
	}

	if len(back) > 1 {
		p.overlay(back)
		return
	}

	p.runs = slices.Insert(p.runs, p.runs.search(back[0].First), back[0])
	p.effects.Changed = true
}

// holdScattered sets the undelivered runs aside if they are many, as when a mirror's takeover brings the progress of an
// ordered queue. The first fetch finds out whose turn it is.
func (p *Partition) holdScattered(set *Settings) {
	if !set.Ordered || p.order != nil || len(p.runs) <= undeliveredRunsMax {
		return
	}

	var rest runs
	for _, r := range p.runs {
		if r.Count > 0 || r.due != 0 {
			rest = append(rest, r)
			continue
		}
		p.held.put(r)
		p.effects.Changed = true
	}
	p.runs = rest
}

// runs returns the records in a span as runs.
func (h *held) runs(s Span) (all runs) {
	for w := range h.within(s) {
		all = append(all, ripeRunOf(w))
	}
	return all
}

// seal gives each changed chunk a new page, and returns the serials of the pages that are new or gone.
func (h *held) seal(incarnation int64) (touched []int64) {
	touched, h.retired = h.retired, nil
	for _, c := range h.chunks {
		if !c.changed {
			continue
		}

		// The pages of the state before a reset count until this one is stored. Serials that begin at a number from the
		// incarnation do not take their keys.
		if h.next == 0 {
			h.next = heldSerials + int64(uint64(incarnation)>>4)
		}
		touched = append(touched, c.pages()...)

		c.serial, c.changed = h.next, false
		c.timed = slices.ContainsFunc(c.spans, hasTime)
		h.next++
		touched = append(touched, c.pages()...)
	}
	return touched
}

// spansOf returns the records of a page that is in use, or nil.
func (h *held) spansOf(serial int64) []Waiting {
	for _, c := range h.chunks {
		if c.serial == serial {
			return c.spans
		}
	}
	return nil
}

// page returns the record of a page that is in use, or nil.
func (h *held) page(serial int64) Page {
	untimed := slices.Clone(h.spansOf(serial))
	if untimed == nil {
		return nil
	}

	for i := range untimed {
		untimed[i].Due = 0
	}
	return append(Page{0, heldVersion}, EncodeWaiting(untimed)...)
}

// appendPages adds the list of the pages to a State record.
func (h *held) appendPages(b []byte) []byte {
	b = appendNumbers(b, h.next, int64(len(h.chunks)))
	for _, c := range h.chunks {
		b = appendNumbers(b, h.next-c.serial)
	}
	return b
}

// readPages is the counterpart of appendPages. It leaves the chunks empty.
func (h *held) readPages(r *reader) {
	h.next = r.number(OffsetMax)
	for range r.number(int64(len(r.b))) {
		h.chunks = append(h.chunks, &chunk{serial: h.next - r.number(h.next)})
	}

	if len(h.chunks) == 0 {
		r.fail()
	}
}

// filled returns a copy of what readPages has read, with the records of its pages; false: one is missing.
func (h *held) filled(pages map[int64]Page) (out held, whole bool) {
	out.next = h.next
	last := int64(-1)
	for _, c := range h.chunks {
		spans := pages[c.serial].held()
		if len(spans) == 0 || spans[0].First <= last {
			return held{}, false
		}

		out.chunks = append(out.chunks, &chunk{spans: spans, serial: c.serial})
		for _, w := range spans {
			out.records += w.Len()
			last = w.Last
		}
	}
	return out, true
}

// isHeld reports whether a page has held records, and so does not belong to the shelf.
func (p Page) isHeld() bool { return len(p) >= 2 && p[1] == heldVersion }

// held returns the records of such a page, and nil for any other.
func (p Page) held() []Waiting {
	if !p.isHeld() {
		return nil
	}

	all, _ := DecodeWaiting(p[2:]) // readHeldPage has checked it
	return all
}

func readHeldPage(r *reader) Page {
	stored := append(Page{0, heldVersion}, r.take(len(r.b))...)

	all, sound := DecodeWaiting(stored[2:])
	for _, w := range all {
		sound = sound && w.Due == 0 && w.Count < CountMax
	}

	if !sound || len(all) == 0 {
		r.fail()
	}
	return stored
}
