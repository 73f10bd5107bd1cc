package state

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

const (
	// cellHeader is the length of an entry and that of its key, in four bytes each.
	cellHeader = 8
	// chunkBytes is the size in which cells are allocated, unless one alone is larger.
	chunkBytes = 16 << 10
)

// cell is the room for one entry, behind its header.
type cell []byte

func (c cell) entry() entry {
	end := cellHeader + binary.LittleEndian.Uint32(c)
	return entry{c[cellHeader:end:end], int(binary.LittleEndian.Uint32(c[4:]))}
}

// classOf returns the size of the cell for an entry, and the number of that size, which is never 0. Sizes rise in steps
// of 8 bytes up to 128, and from there in eight steps for each doubling.
func classOf(e entry) (class uint8, size int) {
	last := cellHeader + len(e.both) - 1
	shift := max(bits.Len(uint(last))-4, 3)
	steps := last>>shift + 1
	return uint8(8*(shift-3) + steps), steps << shift
}

// cells is a list of cells of one size, without gaps.
type cells struct {
	size, perChunk uint32
	n              uint32
	chunks         []chunk
}

type chunk struct {
	bytes  []byte
	shared bool // with a snapshot, so it is copied before a change
}

func newCells(size int) cells {
	return cells{size: uint32(size), perChunk: uint32(max(chunkBytes/size, 1))}
}

// at returns a cell for reading.
func (cs *cells) at(index uint32) cell {
	start := index % cs.perChunk * cs.size
	return cs.chunks[index/cs.perChunk].bytes[start : start+cs.size]
}

func (cs *cells) store(index uint32, e entry) {
	if c := &cs.chunks[index/cs.perChunk]; c.shared {
		*c = chunk{bytes: slices.Clone(c.bytes)}
	}

	to := cs.at(index)
	binary.LittleEndian.PutUint32(to, uint32(len(e.both)))
	binary.LittleEndian.PutUint32(to[4:], uint32(e.keyLen))
	copy(to[cellHeader:], e.both)
}

// push adds a cell at the end, and returns its index.
func (cs *cells) push() uint32 {
	if cs.n%cs.perChunk == 0 {
		cs.chunks = append(cs.chunks, chunk{bytes: make([]byte, cs.perChunk*cs.size)})
	}
	cs.n++
	return cs.n - 1
}

// pop removes the last cell.
func (cs *cells) pop() {
	cs.n--
	if cs.n%cs.perChunk == 0 {
		cs.chunks = slices.Delete(cs.chunks, len(cs.chunks)-1, len(cs.chunks))
	}
}

// snapshot returns a list that later changes of this one do not affect.
func (cs *cells) snapshot() cells {
	for i := range cs.chunks {
		cs.chunks[i].shared = true
	}

	c := *cs
	c.chunks = slices.Clone(cs.chunks)
	return c
}
