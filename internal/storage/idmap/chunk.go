package idmap

import "math"

const (
	chunkBits = 10
	chunkLen  = 1 << chunkBits
)

// chunk holds up to chunkLen entries: settled ones, or pending ones of one transaction.
//
// The offset of entry i is start+i, plus its gap. While the offsets are consecutive no gaps are stored; then two bytes
// for each entry, and eight once a gap does not fit those.
type chunk struct {
	items []item
	txn   *txn // of pending entries

	start    int64
	gaps     []int16
	wideGaps []int64

	dates  []date // of settled entries
	first  int64  // the position of entry 0 among all settled ones
	low    int64  // no remembered entry has a lower offset
	number uint32

	gone [chunkLen / 64]uint64 // a bit for each forgotten entry
}

// item is an Entry without its offset. It has no pointer, so the collector does not scan the table.
type item struct {
	digest  Digest
	content uint64
}

// date is that of the entries of a chunk from the date before it up to end.
type date struct {
	second  uint32
	end     uint16
	guessed bool
}

func (d date) stamp() Stamp { return Stamp{d.second, d.guessed} }

func (c *chunk) ref(i int) ref { return ref(c.number<<chunkBits) | ref(i) }

func (c *chunk) add(e Entry) ref {
	i := len(c.items)
	if i == 0 {
		c.start = e.Offset
	}

	c.items = append(c.items, item{e.Digest, e.Content})
	c.low = min(c.low, e.Offset)
	if gap := e.Offset - c.start - int64(i); gap != 0 || c.gaps != nil || c.wideGaps != nil {
		c.addGap(i, gap)
	}
	return c.ref(i)
}

func (c *chunk) addGap(i int, gap int64) {
	if c.wideGaps == nil && gap == int64(int16(gap)) {
		if c.gaps == nil {
			c.gaps = make([]int16, i, cap(c.items))
		}
		c.gaps = append(c.gaps, int16(gap))
		return
	}

	if c.wideGaps == nil {
		c.wideGaps = make([]int64, i, cap(c.items))
		for j, narrow := range c.gaps {
			c.wideGaps[j] = int64(narrow)
		}
		c.gaps = nil
	}
	c.wideGaps = append(c.wideGaps, gap)
}

func (c *chunk) offset(i int) int64 {
	switch offset := c.start + int64(i); {
	case c.gaps != nil:
		return offset + int64(c.gaps[i])
	case c.wideGaps != nil:
		return offset + c.wideGaps[i]
	default:
		return offset
	}
}

func (c *chunk) entry(i int) Entry { return Entry{c.items[i].digest, c.items[i].content, c.offset(i)} }

func (c *chunk) forgotten(i int) bool { return c.gone[uint(i)/64]>>(uint(i)%64)&1 != 0 }

func (c *chunk) setForgotten(i int) { c.gone[uint(i)/64] |= 1 << (uint(i) % 64) }

// appendRemembered appends the entries [from, to) that are not forgotten.
func (c *chunk) appendRemembered(dst []Entry, from, to int) []Entry {
	for i := from; i < to; i++ {
		if !c.forgotten(i) {
			dst = append(dst, c.entry(i))
		}
	}
	return dst
}

func (c *chunk) findLow() {
	c.low = math.MaxInt64
	for i := range c.items {
		if !c.forgotten(i) {
			c.low = min(c.low, c.offset(i))
		}
	}
}
