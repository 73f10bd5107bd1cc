package idrun

import (
	"math/bits"

	"sekali/internal/storage/idmap"
)

const (
	lineBytes  = 64
	idsPerLine = 24 // which lets about 3 new ids in 10,000 through to a page
	checkAt    = lineBytes - 4
)

// mask is the bits of ids: one in each of fifteen words of 32 bits. They are the same in every run, so a search
// computes them once.
type mask [8]uint64

func (m *mask) add(d idmap.Digest) {
	a, b := d[1], d[0]
	m[0] |= 1<<(a&31) | 1<<(32+a>>5&31)
	m[1] |= 1<<(a>>10&31) | 1<<(32+a>>15&31)
	m[2] |= 1<<(a>>20&31) | 1<<(32+a>>25&31)
	m[3] |= 1<<(a>>30&31) | 1<<(32+a>>35&31)
	m[4] |= 1<<(a>>40&31) | 1<<(32+a>>45&31)
	m[5] |= 1<<(a>>50&31) | 1<<(32+a>>55&31)
	m[6] |= 1<<(b&31) | 1<<(32+b>>5&31)
	m[7] |= 1 << (b >> 10 & 31)
}

// line is one cache line of a filter: the mask of its ids, and a check of 32 bits.
type line [lineBytes]byte

// lineAt returns a line from the beginning of a file.
func lineAt(file []byte, number uint64) *line { return (*line)(file[headerBytes+number*lineBytes:]) }

// seal fills a line. place is the salt of its run plus its number, so that a zeroed or misplaced line fails its check.
func (l *line) seal(m *mask, place uint64) {
	for i, word := range m {
		le.PutUint64(l[8*i:], word)
	}
	le.PutUint32(l[checkAt:], check(m[0], m[1], m[2], m[3], m[4], m[5], m[6], m[7], place))
}

// probe reports whether a line lacks a bit of a mask, and whether it is sound. Both answers come from one reading of
// its bytes, which the kernel may replace at any time.
func (l *line) probe(m *mask, place uint64) (lacks, sound bool) {
	w0, w1, w2, w3 := le.Uint64(l[0:]), le.Uint64(l[8:]), le.Uint64(l[16:]), le.Uint64(l[24:])
	w4, w5, w6, w7 := le.Uint64(l[32:]), le.Uint64(l[40:]), le.Uint64(l[48:]), le.Uint64(l[56:])

	missing := m[0]&^w0 | m[1]&^w1 | m[2]&^w2 | m[3]&^w3 | m[4]&^w4 | m[5]&^w5 | m[6]&^w6 | m[7]&^w7
	return missing != 0, uint32(w7>>32) == check(w0, w1, w2, w3, w4, w5, w6, uint64(uint32(w7)), place)
}

func check(w0, w1, w2, w3, w4, w5, w6, w7, place uint64) uint32 {
	h := fold(w0^0x9e3779b97f4a7c15, w1^0xbf58476d1ce4e5b9) + fold(w2^0x94d049bb133111eb, w3^0xd6e8feb86659fd93) +
		fold(w4^0xff51afd7ed558ccd, w5^0xc4ceb9fe1a85ec53) + fold(w6^0x2545f4914f6cdd1d, w7^0x9fb21c651e98df25)
	return uint32(fold(h^place, 0xd1342543de82ef95))
}

func fold(a, b uint64) uint64 {
	hi, lo := bits.Mul64(a, b)
	return hi ^ lo
}
