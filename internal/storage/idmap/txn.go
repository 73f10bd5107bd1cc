package idmap

import (
	"slices"
	"sort"
)

// Producer is the writer of a transaction.
type Producer struct {
	PID   int64
	Epoch int16
}

// txn is the pending ids of an open transaction.
type txn struct {
	Producer
	chunks []*chunk
	n      int
}

// commit is the positions [from, to) that the marker at an offset has settled.
type commit struct{ from, to, marker int64 }

// AddPending enters the ids of a transactional batch that is stored at a base offset.
func (t *Table) AddPending(ids []ID, base int64, by Producer) {
	if len(ids) == 0 {
		return
	}

	x := t.open(by)
	for i := range ids {
		t.touch(ids, i)
		t.pend(x, ids[i].entry(base), ids[i].hash)
	}
}

func (t *Table) open(by Producer) *txn {
	x := t.txns[by.PID]
	if x == nil {
		if t.txns == nil {
			t.txns = map[int64]*txn{}
		}
		x = new(txn)
		t.txns[by.PID] = x
	}
	x.Producer = by
	return x
}

// pend adds an entry to a transaction, unless that has the id already. Other copies stay: it may abort.
func (t *Table) pend(x *txn, e Entry, hash uint64) {
	for _, old := range t.copies(e.Digest, hash) {
		if in, _ := t.at(old); in.txn == x {
			return
		}
	}

	if x.n%chunkLen == 0 {
		c := t.newChunk()
		c.txn = x
		x.chunks = append(x.chunks, c)
	}

	t.index(hash, x.chunks[len(x.chunks)-1].add(e))
	x.n++
	t.pending++
	t.n++
}

// Pending returns how many entries all open transactions hold, and how many of them that of one producer id.
func (t *Table) Pending(pid int64) (all, own int) {
	if x := t.txns[pid]; x != nil {
		own = x.n
	}
	return t.pending, own
}

// Commit settles the pending ids of a producer id by the marker at an offset.
func (t *Table) Commit(pid, marker int64, when Stamp) {
	from := t.tail
	t.end(pid, func(e Entry) { t.settle(e, e.Digest.hash(), when) })
	if t.tail > from {
		t.commits = append(t.commits, commit{from, t.tail, marker})
	}
}

// Abort frees the pending ids of a producer id.
func (t *Table) Abort(pid int64) { t.end(pid, func(Entry) {}) }

// AbortUnless frees the pending ids of every producer id for which open is false.
func (t *Table) AbortUnless(open func(pid int64) bool) {
	for pid := range t.txns {
		if !open(pid) {
			t.Abort(pid)
		}
	}
}

// end removes a transaction and calls fn with each id that it had.
func (t *Table) end(pid int64, fn func(Entry)) {
	x := t.txns[pid]
	if x == nil {
		return
	}

	for _, c := range x.chunks {
		for i := range c.items {
			if !c.forgotten(i) {
				t.forget(c, i)
				fn(c.entry(i))
			}
		}
		t.freeChunk(c)
	}

	t.pending -= x.n
	delete(t.txns, pid)
}

// Passed tells the table of the high watermark, so that it need not keep the commit markers below it.
func (t *Table) Passed(high int64) {
	n := sort.Search(len(t.commits), func(i int) bool { return t.commits[i].marker >= high })
	t.commits = slices.Delete(t.commits, 0, n)
}

// markerOf returns the offset of the marker that settled a position, or -1 if there was none or Passed has passed it.
func (t *Table) markerOf(position int64) int64 {
	i := sort.Search(len(t.commits), func(i int) bool { return t.commits[i].to > position })
	if i < len(t.commits) && t.commits[i].from <= position {
		return t.commits[i].marker
	}
	return -1
}
