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

func (c cell) store(e entry) {
	binary.LittleEndian.PutUint32(c, uint32(len(e.both)))
	binary.LittleEndian.PutUint32(c[4:], uint32(e.keyLen))
	copy(c[cellHeader:], e.both)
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
	chunks         [][]byte
}

func newCells(size int) cells {
	return cells{size: uint32(size), perChunk: uint32(max(chunkBytes/size, 1))}
}

func (cs *cells) at(index uint32) cell {
	start := index % cs.perChunk * cs.size
	return cs.chunks[index/cs.perChunk][start : start+cs.size]
}

// push adds a cell at the end, and returns its index.
func (cs *cells) push() uint32 {
	if cs.n%cs.perChunk == 0 {
		cs.chunks = append(cs.chunks, make([]byte, cs.perChunk*cs.size))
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

// clone returns a list that shares no memory with this one.
func (cs *cells) clone() cells {
	c := *cs
	c.chunks = make([][]byte, len(cs.chunks))
	for i, chunk := range cs.chunks {
		c.chunks[i] = slices.Clone(chunk)
	}
	return c
}
