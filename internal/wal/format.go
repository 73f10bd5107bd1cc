// Package wal is the write-ahead log that all partitions of a data directory share: a ring of commit rounds, each with
// copies of the bytes that were appended to segment files, so that one flush makes all of them durable.
//
// Ring writes it, Reader reads it and replays it into the segment files. The package does not decide what goes into
// the ring or when segment files are flushed. Format: docs/format/wal.md. Crash model: docs/CRASH.md.
package wal

import (
	"encoding/binary"
	"hash/crc32"
	"math"
)

// The files, at the top of the data directory.
const (
	ControlFile = "sekali.wal"      // which rounds and entries count
	RingFile    = "sekali.wal.ring" // the rounds
)

const (
	// BlockBytes is the alignment of rounds: a round never writes to a sector of another.
	BlockBytes = 4096
	// RoundBytesMax bounds a round, with its header and table.
	RoundBytesMax = 4 << 20
	// SizeMin is the smallest ring.
	SizeMin = 4 * BlockBytes
	// SizeMax is the largest.
	SizeMax = 16 << 30

	roundMagic = "SKWR"
	headerLen  = 48
	keyLen     = 20
	entryLen   = keyLen + 24
)

var (
	be         = binary.BigEndian
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

func sum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

// Salt is drawn for each ring and begins each of its rounds. No client sees it, so no record can pass for a round.
type Salt [16]byte

// Key names a partition. A topic that takes the name of a deleted one has another id.
type Key struct {
	Topic     [16]byte
	Partition int32
}

func (k Key) append(b []byte) []byte {
	return be.AppendUint32(append(b, k.Topic[:]...), uint32(k.Partition))
}

func decodeKey(b []byte) Key { return Key{[16]byte(b), int32(be.Uint32(b[16:]))} }

// Entry is whole batches that were appended to one segment file.
type Entry struct {
	Key
	Base int64  // base offset of the segment
	Pos  int64  // of Data in the segment's .log file
	End  int64  // the offset behind the last batch
	Data []byte // from a Reader: nil if the round is damaged
	Seq  uint64 // from a Reader: the number of the round
	At   int64  // from a Reader: the position of Data in RingFile
}

// header begins a round. The table of its entries follows, then their data, then zeros up to a block border.
type header struct {
	seq               uint64
	count, dataLen    int64
	tableSum, dataSum uint32
}

func (h *header) dataAt() int64 { return headerLen + h.count*entryLen }
func (h *header) length() int64 { return h.dataAt() + h.dataLen }

func padded(n int64) int64 { return (n + BlockBytes - 1) &^ (BlockBytes - 1) }

// encodeRound fills b, which has the padded length of the round.
func encodeRound(b []byte, salt Salt, seq uint64, entries []Entry) {
	table := b[headerLen:headerLen]
	dataAt := headerLen + len(entries)*entryLen
	end := dataAt
	for i := range entries {
		e := &entries[i]
		table = be.AppendUint64(be.AppendUint64(e.append(table), uint64(e.Base)), uint64(e.End))
		table = be.AppendUint32(be.AppendUint32(table, uint32(e.Pos)), uint32(len(e.Data)))
		end += copy(b[end:], e.Data)
	}
	clear(b[end:])
	h := be.AppendUint64(append(append(b[:0], roundMagic...), salt[:]...), seq)
	h = be.AppendUint32(be.AppendUint32(h, uint32(len(entries))), uint32(end-dataAt))
	h = be.AppendUint32(be.AppendUint32(h, sum(table)), sum(b[dataAt:end]))
	be.PutUint32(b[len(h):], sum(h))
}

// decodeHeader reports whether a round of the ring with this salt begins at b.
func decodeHeader(b []byte, salt Salt) (h header, ok bool) {
	if len(b) < headerLen || string(b[:4]) != roundMagic || Salt(b[4:]) != salt || be.Uint32(b[44:]) != sum(b[:44]) {
		return h, false
	}
	h = header{
		seq: be.Uint64(b[20:]), count: int64(be.Uint32(b[28:])), dataLen: int64(be.Uint32(b[32:])),
		tableSum: be.Uint32(b[36:]), dataSum: be.Uint32(b[40:]),
	}
	return h, h.length() <= RoundBytesMax && h.seq < math.MaxUint64
}

// decodeEntries appends the entries of the round in b to dst; none if its table is damaged. Unless the round is whole
// they have no data.
func decodeEntries(dst []Entry, h *located, b []byte) (entries []Entry, whole bool) {
	if int64(len(b)) < h.dataAt() || sum(b[headerLen:h.dataAt()]) != h.tableSum {
		return dst, false
	}
	whole = int64(len(b)) == h.length() && sum(b[h.dataAt():]) == h.dataSum
	entries = dst
	at := h.dataAt()
	for t := b[headerLen:at]; len(t) > 0; t = t[entryLen:] {
		e := Entry{
			Key: decodeKey(t), Base: int64(be.Uint64(t[20:])), End: int64(be.Uint64(t[28:])),
			Pos: int64(be.Uint32(t[36:])), Seq: h.seq, At: h.pos + at,
		}
		n := int64(be.Uint32(t[40:]))
		if e.Partition < 0 || e.Base < 0 || e.End <= e.Base || n == 0 || e.Pos+n > math.MaxInt32 || at+n > h.length() {
			return dst, false
		}
		if whole {
			e.Data = b[at : at+n : at+n]
		}
		entries, at = append(entries, e), at+n
	}
	return entries, whole
}
