package idmap

import (
	"slices"

	"sekali/internal/check"
)

const (
	shardCount = 256 // a shard of a table of ten million ids is resized in well under a millisecond
	homesMin   = 8
	spareSlots = 16 // after the last home, for what is pushed beyond it
)

// shard is a part of the index: linear probing in ascending order, so that a miss ends as early as a hit. A slot holds
// 32 bits of the hash above a ref, or 0. Between 3/5 and 4/5 of a growing shard's homes are used.
type shard struct {
	slots    []uint64
	n, homes uint32
}

// ref is the place of an entry: the number of its chunk above its position there.
type ref uint32

// tag is the upper half of the slots of a hash. It is never 0.
func tag(hash uint64) uint64 { return (hash>>32 | 1) << 32 }

func sameTag(slot, tag uint64) bool { return slot>>32 == tag>>32 }

func (s *shard) home(tag uint64) int { return int(tag >> 32 * uint64(s.homes) >> 32) }

// seek returns the first position whose slot is empty or not below the tag; it may be len(slots).
func (s *shard) seek(tag uint64) int {
	i := s.home(tag)
	for i < len(s.slots) && s.slots[i]-1 < tag-1 {
		i++
	}
	return i
}

// touch loads the home slot of a tag. Loads that do not depend on each other wait for memory side by side.
func (s *shard) touch(tag uint64) uint64 {
	if i := s.home(tag); i < len(s.slots) {
		return s.slots[i]
	}
	return 0
}

// makeRoom prepares for one insertion; positions do not outlast it.
func (s *shard) makeRoom() {
	if uint64(s.n+1)*5 > uint64(s.homes)*4 {
		s.resize(s.n + 1)
	}
}

// insert puts a slot at a position that seek returned for its tag, or at one after it among those of that tag.
func (s *shard) insert(i int, slot uint64) {
	for s.n++; i < len(s.slots); i++ {
		if slot, s.slots[i] = s.slots[i], slot; slot == 0 {
			return
		}
	}
	s.push(slot)
}

// push adds a slot after the last, without the spare capacity that append would leave.
func (s *shard) push(slot uint64) {
	if len(s.slots) == cap(s.slots) {
		s.slots = append(make([]uint64, 0, len(s.slots)+spareSlots), s.slots...)
	}
	s.slots = append(s.slots, slot)
}

func (s *shard) remove(tag uint64, r ref) {
	i := s.seek(tag)
	for i < len(s.slots) && s.slots[i] != tag|uint64(r) {
		i++
	}
	check.That(i < len(s.slots), "idmap: an entry is not in the index")
	for ; i+1 < len(s.slots) && s.slots[i+1] != 0 && s.home(s.slots[i+1]) <= i; i++ {
		s.slots[i] = s.slots[i+1]
	}
	s.slots[i] = 0
	if s.n--; s.n < s.homes/4 && s.homes > 4*spareSlots {
		s.resize(s.n)
	}
}

// resize makes room for n slots. It reads no entry.
func (s *shard) resize(n uint32) {
	old := s.slots
	s.slots = slices.Grow([]uint64(nil), max(int(n)*5/3, homesMin)+spareSlots)
	s.slots = s.slots[:cap(s.slots)]
	s.homes = uint32(len(s.slots) - spareSlots)
	next := 0
	for _, slot := range old {
		if slot == 0 {
			continue
		}
		if next = max(next, s.home(slot)); next < len(s.slots) {
			s.slots[next] = slot
		} else {
			s.push(slot)
		}
		next++
	}
}
