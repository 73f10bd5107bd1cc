// Package idrun keeps the older message ids of a partition on disk, in runs: immutable files of entries that are sorted
// by digest, each with a Bloom filter (docs/format/message-ids.md).
//
// Digests are uniform, so a multiplication gives both the filter's line and the page of an id. A run therefore has no
// index, and is written and merged in one pass with constant memory. Nothing is read when a run is opened but its
// header. Instead every line and page is checked each time it is used, and only a sound one may say that an id is new.
package idrun

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math/bits"

	"sekali/internal/storage/idmap"
)

const (
	magic       = "SEKRUN\x00\x01" // the last two bytes are the version
	headerBytes = lineBytes

	pageBytes  = 4096
	entryBytes = 32
	pageSlots  = 127
	idsPerPage = 120 // on average, so that few entries go on in the next page

	// The places of a page's trailer.
	saltAt   = pageSlots * entryBytes
	numberAt = saltAt + 8
	countAt  = numberAt + 8
	sumAt    = pageBytes - 4
)

var (
	// ErrDamaged means that a run is missing, or that its header or a page is not sound. What it holds is not known.
	ErrDamaged = errors.New("a run of message ids is damaged")
	// ErrFilter means that a line of a run's filter is not sound. The pages still tell what the run holds.
	ErrFilter = errors.New("the filter of a run of message ids is damaged")
)

var (
	le         = binary.LittleEndian
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// layout is where things are in a run's file. It does not depend on the number of pages, which is known last.
type layout struct {
	secret uint64
	salt   uint64 // is part of every check, so that bytes of another run fail it
	lines  uint64
	homes  uint64 // the pages in which the search for an id can begin
	pageAt int64  // the position of page 0
}

func layoutOf(info *idmap.RunInfo) layout {
	pageAt := FilterBytes(*info)
	salt := info.Secret
	for _, n := range [...]int64{info.Number, info.IDs, info.Low, info.High} {
		salt = fold(salt^uint64(n), 0x9e3779b97f4a7c15)
	}
	return layout{
		secret: info.Secret, salt: salt, pageAt: pageAt,
		lines: uint64(pageAt-headerBytes) / lineBytes, homes: uint64(homesFor(info.IDs)),
	}
}

func homesFor(ids int64) int64 { return ids/idsPerPage + 1 }

// FilterBytes is the size of a run's header and filter, which end at the border of a page.
func FilterBytes(info idmap.RunInfo) int64 {
	return (headerBytes + (info.IDs/idsPerLine+1)*lineBytes + pageBytes - 1) &^ (pageBytes - 1)
}

// Bytes is the size of a run's file. Before the run is written, it may be a few pages too low.
func Bytes(info idmap.RunInfo) int64 {
	return FilterBytes(info) + max(info.Pages, homesFor(info.IDs))*pageBytes
}

// key orders the entries. The secret keeps a writer from crowding one page by searching for digests.
func (l *layout) key(d idmap.Digest) uint64 { return d[0] * l.secret }

// scale maps a key to one of n places, and keeps the order.
func scale(key, n uint64) uint64 {
	place, _ := bits.Mul64(key, n)
	return place
}

func encodeHeader(info *idmap.RunInfo) []byte {
	b := append(make([]byte, 0, headerBytes), magic...)
	for _, n := range [...]int64{info.Number, int64(info.Secret), info.IDs, info.Pages, info.Low, info.High} {
		b = le.AppendUint64(b, uint64(n))
	}
	b = le.AppendUint32(b, 0)
	return le.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// decodeHeader checks nothing: a header is sound if it equals that of the result.
func decodeHeader(b []byte) idmap.RunInfo {
	field := func(i int) int64 { return int64(le.Uint64(b[len(magic)+8*i:])) }
	return idmap.RunInfo{
		Number: field(0), Secret: uint64(field(1)), IDs: field(2), Pages: field(3), Low: field(4), High: field(5),
	}
}

// sealPage completes a page that has n entries.
func (l *layout) sealPage(page []byte, number int64, n int) {
	clear(page[n*entryBytes:])
	le.PutUint64(page[saltAt:], l.salt)
	le.PutUint64(page[numberAt:], uint64(number))
	le.PutUint32(page[countAt:], uint32(n))
	le.PutUint32(page[sumAt:], crc32.Checksum(page[:sumAt], castagnoli))
}

// checkPage returns how many entries a page has, or false if it is not the sound page with that number.
func (l *layout) checkPage(page []byte, number int64) (n int, sound bool) {
	count := le.Uint32(page[countAt:])
	placed := le.Uint64(page[saltAt:]) == l.salt && le.Uint64(page[numberAt:]) == uint64(number)
	if !placed || count > pageSlots || le.Uint32(page[sumAt:]) != crc32.Checksum(page[:sumAt], castagnoli) {
		return 0, false
	}
	return int(count), true
}

// entry is the bytes of an idmap.Entry.
type entry [entryBytes]byte

func entryAt(page []byte, i int) *entry { return (*entry)(page[i*entryBytes:]) }

func (e *entry) digest() idmap.Digest { return idmap.Digest{le.Uint64(e[:]), le.Uint64(e[8:])} }

func (e *entry) get() idmap.Entry {
	return idmap.Entry{Digest: e.digest(), Content: le.Uint64(e[16:]), Offset: int64(le.Uint64(e[24:]))}
}

func (e *entry) set(from *idmap.Entry) {
	le.PutUint64(e[:], from.Digest[0])
	le.PutUint64(e[8:], from.Digest[1])
	le.PutUint64(e[16:], from.Content)
	le.PutUint64(e[24:], uint64(from.Offset))
}
