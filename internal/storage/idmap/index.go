package idmap

import (
	"encoding/binary"
	"math/bits"
	"slices"

	"sekali/internal/check"
)

const (
	shardCount = 256 // a shard of a table of ten million ids is resized in well under a millisecond

	bucketSlots        = 12
	fillMin, fillMax   = 7, 10 // the used slots of a growing shard's average bucket
	widthMin, widthMax = 4, 7  // the bytes of a word
)

// ref is the place of an entry: the number of its chunk above its position there.
type ref uint32

// shard is a part of the index: buckets with linear probing. A slot holds a key, which is the top bits of the hash, and
// a ref. The key's low byte is the slot's tag; the rest of it stands above the ref in the slot's word.
//
// Words are as narrow as the table's refs allow: 4 bytes up to about two million ids, which makes a bucket one cache
// line, and one more for each factor of 16. A key then lets at most one miss in 64 through to an entry, whose digest
// decides.
type shard struct {
	bytes            []byte // each bucket: its control, then the words
	n, buckets       int
	widenAt          int // a number of chunks
	width, stride    int // the bytes of a word, and of a bucket
	keyBits, refBits uint8
}

// control begins a bucket: the tags, and a uint32 that counts the used slots, which are the first ones, and above them
// the slots that passed this bucket because it was full.
type control [controlBytes]byte

const (
	controlBytes = bucketSlots + 4
	onePassed    = 16
)

func (h *control) counts() uint32 { return binary.LittleEndian.Uint32(h[bucketSlots:]) }
func (h *control) used() int      { return int(h.counts() % onePassed) }
func (h *control) passed() bool   { return h.counts() >= onePassed }
func (h *control) count(by int) {
	binary.LittleEndian.PutUint32(h[bucketSlots:], h.counts()+uint32(by))
}

// candidates compares all tags at once. The result has a bit for each slot with the tag, and may have others.
func (h *control) candidates(tag byte) uint64 {
	const ones, tops = 0x0101010101010101, 0x8080808080808080
	all := ones * uint64(tag)
	low, high := binary.LittleEndian.Uint64(h[:])^all, binary.LittleEndian.Uint64(h[8:])^all
	return (low-ones)&^low&tops>>7 | (high-ones)&^high&(tops>>32)>>6
}

// firstCandidate returns the slot of the lowest bit of candidates.
func firstCandidate(set uint64) int {
	bit := bits.TrailingZeros64(set)
	return bit>>3 | bit&1<<3
}

// newShard returns the shard with an index, without buckets, for a table that has so many chunks. Shards widen one by
// one over the last quarter of their refs, so that no batch pays for all of them.
func newShard(index, chunks int) shard {
	for width := widthMin; ; width++ {
		refBits := min(4*width+5, 32)
		widenAt := 1 << (refBits - chunkBits)
		if width < widthMax {
			widenAt -= index * (widenAt / 4 / shardCount)
		}
		if chunks < widenAt {
			return shard{widenAt: widenAt, width: width, stride: controlBytes + bucketSlots*width,
				keyBits: uint8(8 + 8*width - refBits), refBits: uint8(refBits)}
		}
		check.That(width < widthMax, "idmap: the table has too many chunks")
	}
}

func (s *shard) key(hash uint64) uint64 { return hash >> (-s.keyBits & 63) }

func (s *shard) word(key uint64, r ref) uint64 { return key>>8<<(s.refBits&63) | uint64(r) }

// Buckets are named by their offset in bytes.

func (s *shard) home(key uint64) int { return int(key*uint64(s.buckets)>>(s.keyBits&63)) * s.stride }

func (s *shard) next(b int) int {
	b += s.stride
	if b < len(s.bytes) {
		return b
	}
	return 0
}

func (s *shard) control(b int) *control { return (*control)(s.bytes[b : b+controlBytes]) }

// load returns the word of slot i of a bucket, from the eight bytes that end with it.
func (s *shard) load(b, i int) uint64 {
	end := b + controlBytes + (i+1)*s.width
	return binary.LittleEndian.Uint64(s.bytes[end-8:end]) >> (uint(-8*s.width) & 63)
}

// store writes a word as two halves that may overlap.
func (s *shard) store(b, i int, word uint64) {
	at, more := b+controlBytes+i*s.width, s.width-4
	p := s.bytes[at : at+s.width]
	binary.LittleEndian.PutUint32(p, uint32(word))
	binary.LittleEndian.PutUint32(p[more:], uint32(word>>(uint(8*more)&63)))
}

func (s *shard) keyOf(tag byte, word uint64) uint64 { return word>>(s.refBits&63)<<8 | uint64(tag) }

func (s *shard) refOf(word uint64) ref { return ref(word & (1<<(s.refBits&63) - 1)) }

// touch loads from the home of a hash. Loads that do not depend on each other wait for memory side by side.
func (s *shard) touch(hash uint64) byte {
	if b := s.home(s.key(hash)); b < len(s.bytes) {
		return s.bytes[b]
	}
	return 0
}

// copies returns the entries with a digest, in no fixed order, until the next call.
func (t *Table) copies(d Digest, hash uint64) []ref {
	s, found := t.shardOf(hash), t.found[:0]
	key := s.key(hash)
	for b, left := s.home(key), s.buckets; left > 0; b, left = s.next(b), left-1 {
		h := s.control(b)
		for set := h.candidates(byte(key)); set != 0; set &= set - 1 {
			i := firstCandidate(set)
			if word := s.load(b, i); i < h.used() && s.keyOf(h[i], word) == key {
				if c, at := t.at(s.refOf(word)); c.items[at].digest == d {
					found = append(found, c.ref(at))
					t.found = found
				}
			}
		}
		if !h.passed() {
			break
		}
	}
	return found
}

// index enters an entry.
func (t *Table) index(hash uint64, r ref) {
	s := t.shardOf(hash)
	if len(t.chunks) >= s.widenAt {
		t.widen(int(hash % shardCount))
	}

	s.n++
	if s.n > s.buckets*fillMax {
		s.resize()
	}

	key := s.key(hash)
	s.put(key, s.word(key, r))
}

// put fills the first free slot from a key's home on.
func (s *shard) put(key, word uint64) {
	for b := s.home(key); ; b = s.next(b) {
		h := s.control(b)
		if i := h.used(); i < bucketSlots {
			h.count(1)
			h[i] = byte(key)
			s.store(b, i, word)
			return
		}
		h.count(onePassed)
	}
}

// remove takes an entry out of the index. The last slot of its bucket fills the hole, and each bucket before that has
// one slot fewer that passed it.
func (s *shard) remove(hash uint64, r ref) {
	key := s.key(hash)
	word := s.word(key, r)
	for b := s.home(key); ; b = s.next(b) {
		h := s.control(b)
		for set := h.candidates(byte(key)); set != 0; set &= set - 1 {
			if i, last := firstCandidate(set), h.used()-1; i <= last && s.load(b, i) == word {
				h.count(-1)
				h[i] = h[last]
				s.store(b, i, s.load(b, last))

				s.n--
				if s.n < 3*s.buckets && s.buckets > 4 {
					s.resize()
				}
				return
			}
		}

		check.That(h.passed(), "idmap: an entry is not in the index")
		h.count(-onePassed)
	}
}

// allocate gives the shard empty buckets for n slots, and as many more as fit the memory that it gets.
func (s *shard) allocate() {
	s.bytes = slices.Grow([]byte(nil), (s.n/fillMin+1)*s.stride)
	s.buckets = cap(s.bytes) / s.stride
	s.bytes = s.bytes[:s.buckets*s.stride]
}

// resize makes room for n slots. It reads no entry.
func (s *shard) resize() {
	old := *s
	s.allocate()
	for b := 0; b < len(old.bytes); b += old.stride {
		h := old.control(b)
		for i, tag := range h[:h.used()] {
			word := old.load(b, i)
			s.put(old.keyOf(tag, word), word)
		}
	}
}

// widen rebuilds a shard with wider words. Their keys are longer too, so it reads the digests.
func (t *Table) widen(index int) {
	old, s := &t.shards[index], newShard(index, len(t.chunks))
	s.n = old.n
	s.allocate()

	for b := 0; b < len(old.bytes); b += old.stride {
		for i := range old.control(b).used() {
			c, at := t.at(old.refOf(old.load(b, i)))
			key := s.key(c.items[at].digest.hash())
			s.put(key, s.word(key, c.ref(at)))
		}
	}
	*old = s
}
