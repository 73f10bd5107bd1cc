package share

import (
	"iter"
	"slices"
	"sort"
)

// chunkSpans bounds the spans of a chunk, and so the work and the bytes that one change costs.
const chunkSpans = 256

// spanSet is a large set of records that changes at any offset. Each has a count, a base and a time.
type spanSet struct {
	chunks  []*chunk // ascending, none empty
	records int64
	retired []int64 // the serials of the chunks that are gone
}

// chunk is a part of a spanSet. If the set is stored, the chunk is one page.
type chunk struct {
	spans   []Waiting
	serial  int64 // of the page that it was last given, or 0
	timed   bool  // that page has another beside it, with its times
	changed bool  // since then
}

// pages lists the serials that the chunk was last given.
func (c *chunk) pages() []int64 {
	switch {
	case c.serial == 0:
		return nil
	case c.timed:
		return []int64{c.serial, -c.serial}
	}
	return []int64{c.serial}
}

// find returns the place of the first span that ends at or after an offset. Without one, at is len(chunks).
func (set *spanSet) find(offset int64) (at, index int) {
	if set.records == 0 {
		return len(set.chunks), 0
	}

	at = sort.Search(len(set.chunks), func(i int) bool {
		spans := set.chunks[i].spans
		return spans[len(spans)-1].Last >= offset
	})
	if at == len(set.chunks) {
		return at, 0
	}

	spans := set.chunks[at].spans
	return at, sort.Search(len(spans), func(i int) bool { return spans[i].Last >= offset })
}

// from returns the first records at or after an offset.
func (set *spanSet) from(offset int64) (_ Waiting, found bool) {
	at, index := set.find(offset)
	if at == len(set.chunks) {
		return Waiting{}, false
	}

	w := set.chunks[at].spans[index]
	w.First = max(w.First, offset)
	return w, true
}

// has reports whether any offset of a span is in the set.
func (set *spanSet) has(s Span) bool {
	w, found := set.from(s.First)
	return found && w.First <= s.Last
}

// within yields the records in a span, ascending. The set may change meanwhile.
func (set *spanSet) within(s Span) iter.Seq[Waiting] {
	return func(yield func(Waiting) bool) {
		for next := s.First; next <= s.Last; {
			w, found := set.from(next)
			if !found || w.First > s.Last {
				return
			}

			w.Last = min(w.Last, s.Last)
			if !yield(w) {
				return
			}
			next = w.Last + 1
		}
	}
}

// addOffsets is add for a set in which only the offsets matter.
func (set *spanSet) addOffsets(s Span) { set.add(Waiting{Span: Span{First: s.First, Last: s.Last}}) }

// add puts records into the set, in place of those with their offsets.
func (set *spanSet) add(w Waiting) {
	set.remove(w.Span)

	// The search begins one offset earlier, so that w goes into the chunk of a span that it continues, and can join it.
	at, index := set.find(w.First - 1)
	switch {
	case len(set.chunks) == 0:
		set.chunks = []*chunk{{}}
	case at == len(set.chunks):
		at, index = at-1, len(set.chunks[at-1].spans)
	case set.chunks[at].spans[index].Last < w.First:
		index++
	}

	c := set.chunks[at]
	c.spans = slices.Insert(c.spans, index, w)
	c.join(index)
	c.join(index - 1)
	c.changed = true
	set.records += w.Len()

	set.balance(at)
}

// join makes one span of the one at an index and the next, if they are adjacent and alike.
func (c *chunk) join(index int) {
	if index < 0 || index+1 >= len(c.spans) {
		return
	}

	a, b := &c.spans[index], c.spans[index+1]
	if a.Last+1 == b.First && a.Count == b.Count && a.Base == b.Base && a.Due == b.Due {
		a.Last = b.Last
		c.spans = slices.Delete(c.spans, index+1, index+2)
	}
}

// remove takes the offsets of a span out of the set.
func (set *spanSet) remove(s Span) {
	for w := range set.within(s) {
		at, index := set.find(w.First)
		c := set.chunks[at]

		before, after := c.spans[index], c.spans[index]
		before.Last, after.First = w.First-1, w.Last+1
		rest := slices.DeleteFunc([]Waiting{before, after}, func(part Waiting) bool { return part.Len() == 0 })

		c.spans = slices.Replace(c.spans, index, index+1, rest...)
		c.changed = true
		set.records -= w.Len()

		set.balance(at)
	}
}

// balance divides a chunk that is too large, and gives up one that is empty or fits well into the one before it.
func (set *spanSet) balance(at int) {
	c := set.chunks[at]
	switch {
	case len(c.spans) > chunkSpans:
		keep := chunkSpans * 3 / 4 // most sets grow at their end
		rest := &chunk{spans: slices.Clone(c.spans[keep:]), changed: true}
		c.spans = slices.Clone(c.spans[:keep])
		set.chunks = slices.Insert(set.chunks, at+1, rest)

	case len(c.spans) == 0:
		set.retire(at)

	case at > 0 && len(set.chunks[at-1].spans)+len(c.spans) <= chunkSpans/2:
		before := set.chunks[at-1]
		before.spans, before.changed = append(before.spans, c.spans...), true
		set.retire(at)
	}
}

func (set *spanSet) retire(at int) {
	set.retired = append(set.retired, set.chunks[at].pages()...)
	set.chunks = slices.Delete(set.chunks, at, at+1)
}

// weight is about how many bytes the set takes.
func (set *spanSet) weight() int {
	const spanBytes = 40
	if len(set.chunks) == 1 {
		return cap(set.chunks[0].spans) * spanBytes
	}
	return len(set.chunks) * chunkSpans * spanBytes
}
