package state

import (
	"hash/maphash"
	"iter"
	"slices"
)

const (
	chunkLen = 1024
	slotsMin = 8
)

var seed = maphash.MakeSeed()

// entries finds the entry of a key: a list in chunks, and a hash table of places in it, with linear probing.
//
// With millions of keys, a Go map spends most of a load on cache misses. It visits all keys in random order when it
// grows and when the collector runs, and its slots cannot be fetched ahead.
type entries struct {
	chunks [][]listed
	n      int
	slots  []slot // a power of two, at most three quarters in use

	touched uint32 // keeps the loads of touch from being optimised away
}

type listed struct {
	entry
	keyLen int
}

func (l listed) key() string { return string(l.entry[:l.keyLen]) }

// slot is free if it is zero.
type slot struct {
	hash  uint32
	place uint32 // in the list, counted from 1
}

func newEntries() entries { return entries{slots: make([]slot, slotsMin)} }

func hashOf(key string) uint32 { return uint32(maphash.String(seed, key)) }

func (es *entries) at(place uint32) *listed {
	return &es.chunks[(place-1)/chunkLen][(place-1)%chunkLen]
}

// wrap turns a hash into the index of its first slot, and an index beyond the slots into one of them.
func (es *entries) wrap(i uint32) uint32 { return i & uint32(len(es.slots)-1) }

// touch loads the first slot of each hash, and then the entry in it. Loads that do not depend on each other wait for
// memory side by side.
func (es *entries) touch(hashes []uint32) {
	for _, hash := range hashes {
		es.touched += es.slots[es.wrap(hash)].place
	}

	for _, hash := range hashes {
		if s := es.slots[es.wrap(hash)]; s.place != 0 && s.hash == hash {
			es.touched += uint32(es.at(s.place).entry[0])
		}
	}
}

// find returns the index of a key's slot, or else that of the free slot which it would get.
func (es *entries) find(key string) (i uint32, found bool) {
	hash := hashOf(key)
	for i = es.wrap(hash); es.slots[i].place != 0; i = es.wrap(i + 1) {
		if s := es.slots[i]; s.hash == hash && es.at(s.place).key() == key {
			return i, true
		}
	}
	return i, false
}

// get returns the empty entry for an unknown key.
func (es *entries) get(key string) entry {
	if i, found := es.find(key); found {
		return es.at(es.slots[i].place).entry
	}
	return ""
}

// put stores an entry whose key has that length, and returns the one that it replaces.
func (es *entries) put(keyLen int, e entry) (old entry) {
	key := string(e[:keyLen])
	i, found := es.find(key)
	if found {
		l := es.at(es.slots[i].place)
		old, l.entry = l.entry, e
		return old
	}

	if es.n == len(es.chunks)*chunkLen {
		es.chunks = append(es.chunks, make([]listed, chunkLen))
	}
	es.n++
	es.slots[i] = slot{hashOf(key), uint32(es.n)}
	*es.at(uint32(es.n)) = listed{e, keyLen}

	if 4*es.n > 3*len(es.slots) {
		es.grow()
	}
	return ""
}

// grow doubles the slots. It reads no key.
func (es *entries) grow() {
	old := es.slots
	es.slots = make([]slot, 2*len(old))

	for _, s := range old {
		if s.place == 0 {
			continue
		}
		i := es.wrap(s.hash)
		for es.slots[i].place != 0 {
			i = es.wrap(i + 1)
		}
		es.slots[i] = s
	}
}

// remove returns the entry that the key had. The last of the list takes its place.
func (es *entries) remove(key string) (old entry) {
	i, found := es.find(key)
	if !found {
		return ""
	}

	place, last := es.slots[i].place, es.at(uint32(es.n))
	old = es.at(place).entry
	moved, _ := es.find(last.key())
	es.slots[moved].place = place
	*es.at(place) = *last

	*last = listed{}
	es.n--
	es.vacate(i)
	return old
}

// vacate frees a slot. Each later one that a search could not reach across the hole moves into it.
func (es *entries) vacate(hole uint32) {
	for i := es.wrap(hole + 1); es.slots[i].place != 0; i = es.wrap(i + 1) {
		if es.wrap(i-es.slots[i].hash) >= es.wrap(i-hole) {
			es.slots[hole] = es.slots[i]
			hole = i
		}
	}
	es.slots[hole] = slot{}
}

// all returns the keys and values as they are now.
func (es *entries) all() iter.Seq2[string, []byte] {
	list := slices.Concat(es.chunks...)[:es.n]
	return func(yield func(string, []byte) bool) {
		for _, l := range list {
			if !yield(l.key(), l.value(l.key())) {
				return
			}
		}
	}
}
