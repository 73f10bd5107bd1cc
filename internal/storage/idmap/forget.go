package idmap

import (
	"math"
	"sort"
)

// Due reports whether the window has ended for the ids that were settled at a wall time. A clock may have stepped, so a
// lower time need not be an earlier one.
type Due func(ms int64) bool

// Expire forgets the oldest ids as long as they are due, at most budget of those in memory. It reports whether more
// are due.
func (t *Table) Expire(due Due, budget int) (more bool) {
	if !t.dropMarks(func(m *Mark) bool { return due(m.Ms()) }) {
		return false
	}

	for limit := t.head + int64(budget); t.head < t.tail; {
		when, end := t.stampAt(t.head)
		if !due(when.Ms()) {
			return false
		}
		if t.head >= limit {
			return true
		}
		t.forgetUpTo(min(end, limit))
	}
	return false
}

// DueBelow returns an offset below which every id is due: the Floor that the table would have after Expire.
func (t *Table) DueBelow(due Due) int64 {
	low := int64(math.MaxInt64)
	reached := false // the oldest id that is not due

	for i := range t.filed.marks {
		m := &t.filed.marks[i]
		if reached = reached || !due(m.Ms()); reached {
			low = min(low, m.Low)
		}
	}

	at := t.Unfiled()
	for !reached && at < t.tail {
		when, end := t.stampAt(at)
		if reached = !due(when.Ms()); !reached {
			at = end
		}
	}

	// A transaction settles its ids after others with higher offsets, so all that follow count.
	for ; at < t.tail && at%chunkLen != 0; at++ {
		if c, i := t.settledAt(at); !c.forgotten(i) {
			low = min(low, c.offset(i))
		}
	}
	for _, c := range t.chunks {
		if c != nil && (c.txn != nil || c.first >= at) {
			low = min(low, c.low)
		}
	}
	return low
}

// CanSpare reports whether the oldest n entries may go when room is needed: each is due, or was never promised.
func (t *Table) CanSpare(n int, due Due) bool {
	for i := 0; i < len(t.filed.marks) && n > 0; i++ {
		m := &t.filed.marks[i]
		if !due(m.Ms()) && !m.Guessed {
			return false
		}
		n -= int(m.Count)
	}

	from := t.Unfiled()
	for at := from; at < from+int64(n); {
		if at >= t.tail {
			return false
		}
		when, end := t.stampAt(at)
		if !due(when.Ms()) && !when.Guessed {
			return false
		}
		at = end
	}
	return true
}

// Shrink forgets the oldest settled ids until Count is at most limit or none is left. A mark goes only whole, and only
// if limit ids remain without it. It returns how many of the forgotten ids were not due; 0 if due is nil.
func (t *Table) Shrink(limit int, due Due) (early int) {
	unmarked := t.dropMarks(func(m *Mark) bool {
		goes := t.Count()-int(m.Count) >= limit
		if goes && due != nil && !due(m.Ms()) {
			early += int(m.Count)
		}
		return goes
	})
	if !unmarked {
		return early
	}

	for t.Held() > limit && t.head < t.tail {
		when, end := t.stampAt(t.head)
		before := t.n
		t.forgetUpTo(min(end, t.head+int64(t.Held()-limit)))
		if due != nil && !due(when.Ms()) {
			early += before - t.n
		}
	}
	return early
}

// forgetUpTo forgets the ids from the head up to a position in the head's chunk.
func (t *Table) forgetUpTo(position int64) {
	c, from := t.settledAt(t.head)
	for to := int(position - c.first); from < to; from += touchAhead {
		// The slots of some ids are loaded before the first is removed, so that they wait for memory side by side.
		sum, end := byte(0), min(from+touchAhead, to)
		for i := from; i < end; i++ {
			hash := c.items[i].digest.hash()
			sum += t.shardOf(hash).touch(hash)
		}
		t.touched = sum

		for i := from; i < end; i++ {
			t.forget(c, i)
		}
	}
	t.skipForgotten()
}

// ForgetBelow forgets the ids of the records below an offset, pending ones too.
func (t *Table) ForgetBelow(offset int64) {
	t.filed.forgetBelow(offset)
	t.ForgetRange(0, offset)
}

// ForgetRange forgets the ids in memory that have the offsets [from, to).
func (t *Table) ForgetRange(from, to int64) {
	for _, c := range t.chunks {
		if c == nil || c.low >= to {
			continue
		}
		for i := range c.items {
			if offset := c.offset(i); from <= offset && offset < to {
				t.forget(c, i)
			}
		}
		c.findLow()
	}
	t.skipForgotten()
}

// Floor returns an offset below which no id is remembered or pending: as a rule the lowest one, and end if the table
// is empty.
func (t *Table) Floor(end int64) int64 { return min(t.MemoryFloor(end), t.RunFloor()) }

// MemoryFloor is Floor without the ids in runs.
func (t *Table) MemoryFloor(end int64) int64 {
	if len(t.queue) > 0 {
		t.queue[0].findLow()
	}
	for _, c := range t.chunks {
		if c != nil {
			end = min(end, c.low)
		}
	}
	return end
}

// Oldest returns the date of the oldest settled id, or false if there is none.
func (t *Table) Oldest() (Stamp, bool) {
	if marks := t.filed.marks; len(marks) > 0 {
		return Stamp{marks[0].Since, marks[0].Guessed}, true
	}
	if t.head == t.tail {
		return Stamp{}, false
	}
	when, _ := t.stampAt(t.head)
	return when, true
}

// SettledBy returns a date by which every id was settled whose batch or commit marker lies below an offset, or false
// if the table is empty. An entry at or above the offset was settled after all of those, wherever the search meets it.
func (t *Table) SettledBy(offset int64) (Stamp, bool) {
	n := sort.Search(int(t.tail-t.head), func(i int) bool {
		c, at := t.settledAt(t.head + int64(i))
		return c.offset(at) >= offset
	})
	if marks := t.filed.marks; n == 0 && len(marks) > 0 {
		i := sort.Search(len(marks)-1, func(i int) bool { return marks[i].High >= offset })
		return marks[i].Stamp, true
	}
	if t.head == t.tail {
		return Stamp{}, false
	}

	when, _ := t.stampAt(t.head + int64(max(n-1, 0)))
	return when, true
}
