package idmap

import (
	"cmp"
	"math"
	"slices"
	"sort"
)

// touchAhead is how many ids have their slots loaded before the first of them is looked at.
const touchAhead = 32

// Table is the ids of one partition. Settled ones stand in a queue in the order of settling and leave from its head; a
// position counts them from the table's creation. Marks stand for those before the head that are in runs. The zero
// value is empty.
type Table struct {
	shards [shardCount]shard
	chunks []*chunk // by number
	unused []uint32 // numbers

	queue      []*chunk
	head, tail int64 // positions; the entry at head is never a forgotten one
	txns       map[int64]*txn
	commits    []commit
	pending    int // entries in txns
	n          int // remembered ids in chunks

	filed filed

	found   []ref // for copies
	touched byte  // keeps the loads of touch from being optimised away
}

// Len is the number of ids that are remembered or pending, in runs too.
func (t *Table) Len() int { return max(t.n-t.undrained(), 0) + t.filed.count }

// Count is what a limit applies to: Len, and forgotten entries that have not reached the head.
func (t *Table) Count() int { return t.Held() - t.undrained() + t.filed.count }

// Held is the number of entries that take memory.
func (t *Table) Held() int { return int(t.tail-t.head) + t.pending }

// Positions returns the position of the oldest settled id and the one after the newest.
func (t *Table) Positions() (head, tail int64) { return t.head, t.tail }

func (t *Table) shardOf(hash uint64) *shard { return &t.shards[hash%shardCount] }

func (t *Table) at(r ref) (*chunk, int) { return t.chunks[r>>chunkBits], int(r % chunkLen) }

// settledAt returns the chunk of a position between head and tail, and the place in it.
func (t *Table) settledAt(position int64) (*chunk, int) {
	i := int(position - t.queue[0].first)
	return t.queue[i/chunkLen], i % chunkLen
}

func (t *Table) newChunk() *chunk {
	c := &chunk{low: math.MaxInt64, number: uint32(len(t.chunks))}
	if n := len(t.unused); n > 0 {
		c.number, t.unused = t.unused[n-1], t.unused[:n-1]
		t.chunks[c.number] = c
	} else {
		t.chunks = append(t.chunks, c)
	}
	return c
}

func (t *Table) freeChunk(c *chunk) {
	t.chunks[c.number] = nil
	t.unused = append(t.unused, c.number)
}

// touch loads the slots of the ids from i on, each time that i has used up those loaded before.
func (t *Table) touch(ids []ID, i int) {
	if i%touchAhead != 0 {
		return
	}

	sum := byte(0)
	for j := i; j < min(i+touchAhead, len(ids)); j++ {
		sum += t.shardOf(ids[j].hash).touch(ids[j].hash)
	}
	t.touched = sum
}

// Hit is a stored copy of an id.
type Hit struct {
	Entry
	Pending bool // in the open transaction of Producer
	Producer
	// Needs is the offset that the high watermark must have passed before the copy is safe: that of the record, or of
	// its commit marker.
	Needs int64
}

// Find calls fn for each copy of each id, by ascending offset, with the id's place in ids. There are several only where
// the log had duplicates before ids were switched on, or where this table remembers an id longer than the leader's did.
func (t *Table) Find(ids []ID, fn func(i int, h Hit)) {
	if t.n == 0 {
		return
	}

	for i := range ids {
		t.touch(ids, i)
		copies := t.copies(ids[i].Digest, ids[i].hash)
		if len(copies) > 1 {
			slices.SortFunc(copies, func(a, b ref) int { return cmp.Compare(t.offsetOf(a), t.offsetOf(b)) })
		}

		for _, r := range copies {
			c, at := t.at(r)
			if e := c.entry(at); c.txn != nil {
				fn(i, Hit{Entry: e, Pending: true, Producer: c.txn.Producer, Needs: e.Offset})
			} else {
				fn(i, Hit{Entry: e, Needs: max(e.Offset, t.markerOf(c.first+int64(at)))})
			}
		}
	}
}

func (t *Table) offsetOf(r ref) int64 {
	c, i := t.at(r)
	return c.offset(i)
}

// Add settles the ids of a batch outside transactions that is stored at a base offset.
func (t *Table) Add(ids []ID, base int64, when Stamp) {
	for i := range ids {
		t.touch(ids, i)
		t.settle(ids[i].entry(base), ids[i].hash, when)
	}
}

func (id *ID) entry(base int64) Entry { return Entry{id.Digest, id.Content, base + int64(id.Delta)} }

// settle puts an entry at the tail. It takes the place of an older settled copy.
func (t *Table) settle(e Entry, hash uint64, when Stamp) {
	if t.tail%chunkLen == 0 {
		c := t.newChunk()
		c.first = t.tail
		c.items = make([]item, 0, chunkLen)
		t.queue = append(t.queue, c)
	}

	c := t.queue[len(t.queue)-1]
	r := c.add(e)
	t.tail++
	if n := len(c.dates); n == 0 || c.dates[n-1].stamp() != when {
		c.dates = append(c.dates, date{second: when.Second, guessed: when.Guessed})
	}
	c.dates[len(c.dates)-1].end = uint16(len(c.items))

	for _, old := range t.copies(e.Digest, hash) {
		if in, at := t.at(old); in.txn == nil {
			t.forget(in, at)
			t.skipForgotten()
			break
		}
	}

	t.index(hash, r)
	t.n++
}

// forget takes the entry at place i of a chunk out of the index, unless it is out already.
func (t *Table) forget(c *chunk, i int) {
	if !c.forgotten(i) {
		hash := c.items[i].digest.hash()
		t.shardOf(hash).remove(hash, c.ref(i))
		c.setForgotten(i)
		t.n--
	}
}

// skipForgotten moves the head to the oldest id that is remembered.
func (t *Table) skipForgotten() {
	for t.head < t.tail && t.queue[0].forgotten(int(t.head%chunkLen)) {
		t.head++
		if t.head%chunkLen == 0 {
			t.freeChunk(t.queue[0])
			t.queue[0] = nil
			t.queue = t.queue[1:]
		}
	}
}

// stampAt returns the date of a settled position, and the position up to which its chunk has that date.
func (t *Table) stampAt(position int64) (when Stamp, end int64) {
	c, i := t.settledAt(position)
	d := c.dates[sort.Search(len(c.dates), func(j int) bool { return int(c.dates[j].end) > i })]
	return d.stamp(), c.first + int64(d.end)
}
