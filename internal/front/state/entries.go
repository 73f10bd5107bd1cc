package state

import (
	"hash/maphash"
	"iter"
)

const slotsMin = 8

var seed = maphash.MakeSeed()

// entry is a key followed by its value. The zero entry stands for a key without a value.
type entry struct {
	both   []byte
	keyLen int
}

// newEntry copies a key and its value into the capacity of room, or else into new memory.
func newEntry(room []byte, key string, value []byte) entry {
	if value == nil {
		return entry{}
	}

	if cap(room) < len(key)+len(value) {
		room = make([]byte, 0, len(key)+len(value))
	}
	return entry{append(append(room[:0], key...), value...), len(key)}
}

func (e entry) key() []byte { return e.both[:e.keyLen] }

// value returns a copy.
func (e entry) value() []byte {
	if e.both == nil {
		return nil
	}
	return append([]byte{}, e.both[e.keyLen:]...)
}

// entries finds the entry of a key: a list of cells for each size, and a hash table of places in them, with linear
// probing.
//
// With millions of keys, a Go map spends most of its time on cache misses. The collector visits each of its keys, and
// its slots cannot be fetched ahead. Cells and slots have no pointers, and a new value overwrites the old one.
type entries struct {
	classes []cells // by classOf
	n       int
	slots   []slot // a power of two, at most three quarters in use

	touched byte // keeps the loads of touch from being optimised away
}

// slot is free if its class is 0.
type slot struct {
	hash  uint32
	index uint32 // among the cells of its class
	class uint8
}

func newEntries() entries { return entries{slots: make([]slot, slotsMin)} }

func hashOf(key string) uint32 { return uint32(maphash.String(seed, key)) }

func (es *entries) at(s slot) cell { return es.classes[s.class].at(s.index) }

// wrap turns a hash into the index of its first slot, and an index beyond the slots into one of them.
func (es *entries) wrap(i uint32) uint32 { return i & uint32(len(es.slots)-1) }

// touch loads the first slot of each hash, and then its cell. Loads that do not depend on each other wait for memory
// side by side.
func (es *entries) touch(hashes []uint32) {
	for _, hash := range hashes {
		es.touched += es.slots[es.wrap(hash)].class
	}

	for _, hash := range hashes {
		if s := es.slots[es.wrap(hash)]; s.class != 0 && s.hash == hash {
			es.touched += es.at(s)[0]
		}
	}
}

// find returns the index of a key's slot and its entry, or else the index of the free slot which it would get.
func (es *entries) find(key string) (i uint32, _ entry) {
	hash := hashOf(key)
	for i = es.wrap(hash); es.slots[i].class != 0; i = es.wrap(i + 1) {
		if es.slots[i].hash != hash {
			continue
		}
		if e := es.at(es.slots[i]).entry(); string(e.key()) == key {
			return i, e
		}
	}
	return i, entry{}
}

// get returns the zero entry for an unknown key. The result is valid until the next put or remove.
func (es *entries) get(key string) entry {
	_, e := es.find(key)
	return e
}

// put stores a copy of a key's entry.
func (es *entries) put(key string, e entry) {
	class, size := classOf(e)
	i, _ := es.find(key)
	old := es.slots[i]
	if old.class == class {
		es.classes[class].store(old.index, e)
		return
	}

	if old.class == 0 {
		es.n++
	} else {
		es.release(old)
	}

	list := es.list(class, size)
	es.slots[i] = slot{hashOf(key), list.push(), class}
	list.store(es.slots[i].index, e)

	if 4*es.n > 3*len(es.slots) {
		es.grow()
	}
}

// list returns the cells of a class, whose size is given in case it has none yet.
func (es *entries) list(class uint8, size int) *cells {
	for len(es.classes) <= int(class) {
		es.classes = append(es.classes, cells{})
	}
	if es.classes[class].size == 0 {
		es.classes[class] = newCells(size)
	}
	return &es.classes[class]
}

// grow doubles the slots. It reads no key.
func (es *entries) grow() {
	old := es.slots
	es.slots = make([]slot, 2*len(old))

	for _, s := range old {
		if s.class == 0 {
			continue
		}
		i := es.wrap(s.hash)
		for es.slots[i].class != 0 {
			i = es.wrap(i + 1)
		}
		es.slots[i] = s
	}
}

// remove does nothing for an unknown key.
func (es *entries) remove(key string) {
	i, _ := es.find(key)
	if es.slots[i].class == 0 {
		return
	}

	es.release(es.slots[i])
	es.vacate(i)
	es.n--
}

// release frees the cell of a slot, which must then be replaced or vacated. The last entry of the class moves into it.
func (es *entries) release(s slot) {
	list := &es.classes[s.class]
	last := list.at(list.n - 1).entry()
	moved, _ := es.find(string(last.key()))

	list.store(s.index, last)
	es.slots[moved].index = s.index
	list.pop()
}

// vacate frees a slot. Each later one that a search could not reach across the hole moves into it.
func (es *entries) vacate(hole uint32) {
	for i := es.wrap(hole + 1); es.slots[i].class != 0; i = es.wrap(i + 1) {
		if es.wrap(i-es.slots[i].hash) >= es.wrap(i-hole) {
			es.slots[hole] = es.slots[i]
			hole = i
		}
	}
	es.slots[hole] = slot{}
}

// all returns the keys and values as they are now.
func (es *entries) all() iter.Seq2[string, []byte] {
	lists := make([]cells, len(es.classes))
	for i := range lists {
		lists[i] = es.classes[i].snapshot()
	}

	return func(yield func(string, []byte) bool) {
		for _, list := range lists {
			for i := range list.n {
				if e := list.at(i).entry(); !yield(string(e.key()), e.value()) {
					return
				}
			}
		}
	}
}
