// Package wal is the write-ahead log that all partitions of a data directory share: a ring of commit rounds, each with
// copies of the bytes that were appended to segment files, so that one flush makes all of them durable.
//
// Ring writes it, Reader reads it and replays it into the segment files. The package does not decide what goes into
// the ring or when segment files are flushed. Format: docs/format/wal.md. Crash model: docs/CRASH.md.
//
// # How the store uses the ring
//
// The ring saves a log its own flush, but writes its bytes twice. So a round flushes a log's own file if writing its
// bytes would take longer than that flush. The daemon measures both times on its own rounds, and the limit lies between
// 64 KiB and 1 MiB. In a round of no more logs than sekali.syncers it is 128 KiB. A log also flushes its own file if it
// has a new segment, if the ring is full, and if it has more than 32 KiB and has been the only log in eight rounds,
// until another log is written. Under a heavy load on a slow disk, the limit is 16 KiB for as long as that makes the
// rounds faster (ringBypass in package store).
//
// Appends are copied for the ring while at most 3 MiB wait for a flush. Under a heavier load the round reads them back
// from the segment, and writes and flushes the ring 4 MiB at a time, so that memory does not grow with the load.
//
// A checkpoint flushes the segment files in the background, and then advances the ring's tail to free space. It begins
// when the ring is half full, and after 30 s at the latest. So that rounds need not wait for the whole checkpoint, it
// writes pieces with pauses of up to 20 ms between them. A piece is as large as 16 recent rounds, from 256 KiB to 2
// MiB. As the ring fills faster, the pauses shrink and the pieces grow, so that the checkpoint ends before three
// quarters of the remaining free space are used.
//
// The rounds that a checkpoint has passed still hold records, which may be deleted ones by now. Those that no lap has
// overwritten after three to six minutes are wiped, 256 KiB at a time, between the rounds and in at most a quarter of
// their time.
//
// A log whose rounds go through the ring keeps its appends in memory (see package segment), where readers get them too.
// When 256 KiB have gathered, one of two goroutines writes them to the segment file, and no round waits for that. The
// rest is written before a flush or a roll, when the shared memory runs out, and by the housekeeping of a log that has
// gone quiet, within about ten seconds. A crash loses the memory. Acknowledged batches are then replayed from the ring.
//
// # What can go wrong
//
// Each item names a danger, and then the rule by which this package, store and plog keep I16 all the same.
// TestCanaryWAL in fuzz/sim plants violations of them.
//
//   - A round tears a sector that holds an earlier one. Rounds begin on block boundaries.
//   - A round of an earlier lap or start, or a record, is mistaken for a new round. Rounds are numbered, and begin with
//     a random salt that is new at each start and that no client sees.
//   - A segment's last page is torn by a later write-back. Its flushed bytes survive, and the others are in the ring.
//   - A new segment's name is not durable. Its first round flushes the old segment, the directory and the new one. A
//     replay never creates a file. Leader epochs come from the scan.
//   - A replay undoes a truncation or a compaction. The segment is flushed and the partition's entries are voided,
//     durably, before anything is cut or swapped.
//   - A replay writes into another copy of a replica. Entries are voided once the old directory is durably gone, before
//     a new one comes.
//   - A replay undoes retention or a deletion, or hits a new topic of the same name. Entries name the topic id and the
//     segment. Those without a file are skipped.
//   - A replay undoes a truncation by recovery, or a repair. A start replaces the ring before the first append, a
//     reopening voids the log's entries, and a repair replays the ring and voids the entries of what it repairs.
//   - A segment's flush fails, and its pages look clean. The log goes offline. The ring's tail does not advance until
//     that log's entries are written again and flushed.
//   - A page is dropped after a failed write-back, before a round reads it back. The round verifies the checksums and
//     offsets of what it reads from a file. If they are wrong, it flushes that file, which reports the failure.
//   - A partition cannot be replayed at a start. It is offline, and the old ring stays until it can. The others flush
//     their own files meanwhile.
//   - The ring's flush fails. That round's logs flush their own files before anything is acknowledged, and so do all
//     logs until a checkpoint has emptied the ring, and a new file with a new salt has taken its place.
//   - A wipe destroys a round that counts. It stays behind the durable tail, and leaves out what later rounds and the
//     seal have taken.
//   - A round in the middle is damaged. A later round proves that it was flushed, and so is not merely torn. It is
//     logged and the other rounds are replayed. A log that then ends before its last entry or its durable mark is
//     corrupt; a replica is replaced.
//   - The disk is full. The ring's blocks are reserved at the start. Without free space for them there is no ring,
//     until a later attempt finds some.
//   - A buffered batch meets a full disk after its acknowledgement. Only bytes in reserved blocks are buffered, and
//     only on ext4 (not ext3), XFS and tmpfs, which keep a reservation. If the write fails all the same, the log goes
//     offline and comes back from the ring.
//   - A write in the background fails. No acknowledgement depends on it. The log goes offline and comes back from the
//     ring, whose tail does not pass its entries until then.
//   - A marker reaches the disk before its decision. Markers are appended only after the round of the decision (I9).
//   - An older program opens the directory. The feature wal is durable before the first round, and is removed only
//     after the last checkpoint.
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
		entries = append(entries, e)
		at += n
	}
	return entries, whole
}
