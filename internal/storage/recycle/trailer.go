package recycle

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/cespare/xxhash/v2"
)

const (
	blockLen  = 4096 // the trailer is the file's last block
	sectorLen = 512
	entryLen  = 48

	// slots is the number of entries in a trailer. One belongs to the last flush that has returned, one to the flush that
	// is under way, and one to the appends since. Only that one is ever written, so a crash cannot tear the others. Each
	// stands in two sectors, so that damage to one costs nothing.
	slots, slotLen = 3, 2 * sectorLen
)

// entry is what a trailer knows of the appends between two flushes. It is written with each of them, and may reach the
// disk before their bytes do, so those count only if they have its sum.
type entry struct {
	key      uint64 // of the directory; no client knows it, so no record can pass for a trailer
	flushed  int64  // a flush of the bytes below it had returned when the entry was written
	from, to int64
	sum      uint64 // XXH64 of the bytes [from, to), seeded with key
}

var be = binary.BigEndian

// encode fills the two sectors of a slot.
func (e *entry) encode(slot *[slotLen]byte) {
	b := slot[:0]
	for _, v := range [...]uint64{e.key, uint64(e.flushed), uint64(e.from), uint64(e.to), e.sum} { //nolint:gosec // ≥ 0
		b = be.AppendUint64(b, v)
	}
	copy(slot[sectorLen:], be.AppendUint64(b, xxhash.Sum64(b)))
}

// decodeTrailer returns the sound entries of a trailer that lies at a position, each once and sorted by from.
func decodeTrailer(block *[blockLen]byte, at int64, isKey func(uint64) bool) (found []entry) {
	for b := range slices.Chunk(block[:slots*slotLen], sectorLen) {
		number := func(i int) int64 { return int64(be.Uint64(b[8*i:])) } //nolint:gosec // checked below
		e := entry{be.Uint64(b), number(1), number(2), number(3), be.Uint64(b[32:])}
		if be.Uint64(b[entryLen-8:]) == xxhash.Sum64(b[:entryLen-8]) && isKey(e.key) &&
			0 <= e.flushed && e.flushed <= e.from && e.from <= e.to && e.to <= at {
			found = append(found, e)
		}
	}
	slices.SortFunc(found, func(a, b entry) int { return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(b.to, a.to)) })
	return slices.Compact(found)
}

// extent is what the trailer of a file says.
type extent struct {
	flushed int64 // the bytes below it are known to be on the disk
	length  int64 // the bytes below it are those that were appended
	written int64 // the end of the appends, as far as they have left a trace
}

// measure reads the trailer of a file of size bytes. ok is false for an ordinary file.
func measure(f io.ReaderAt, size int64, isKey func(uint64) bool) (x extent, ok bool, err error) {
	var block [blockLen]byte
	if size < blockLen || size%blockLen != 0 {
		return x, false, nil
	}
	if _, err := f.ReadAt(block[:], size-blockLen); err != nil && !errors.Is(err, io.EOF) {
		return x, false, fmt.Errorf("reading the trailer: %w", err)
	}

	entries := decodeTrailer(&block, size-blockLen, isKey)
	for _, e := range entries {
		x.flushed, x.written = max(x.flushed, e.flushed), max(x.written, e.to)
	}

	// From the flushed bytes on, each entry that continues the file extends it, if its appends have their sum.
	x.length = x.flushed
	for _, e := range entries {
		if e.from > x.length || e.to <= x.length {
			continue
		}
		sum := xxhash.NewWithSeed(e.key)
		if _, err := io.Copy(sum, io.NewSectionReader(f, e.from, e.to-e.from)); err != nil {
			return x, false, fmt.Errorf("reading the last appends: %w", err)
		}
		if sum.Sum64() == e.sum {
			x.length = e.to
		}
	}
	return x, len(entries) > 0, nil
}
