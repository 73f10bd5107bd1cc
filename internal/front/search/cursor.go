package search

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
)

const cursorVersion = 2

// span is the offsets [next, end) of a partition that are still to be read.
type span struct {
	partition int32
	next, end int64 // end is unlisted until the leader has reported it
	kind      spanKind
	err       error // why it could not be read; a continued search tries again
}

type spanKind int64

const (
	fixed   spanKind = iota
	growing          // with its partition, while the search follows
	// earlier has no record of the search's time. Discarded records have lost their time, so it is checked for those.
	earlier
	// missed lies before the start of a tail that was late. It is never read, and always has errLate.
	missed

	kindBits = 2
)

const unlisted = -1

func (p *span) empty() bool { return p.end != unlisted && p.next >= p.end }

// progress is all that a cursor holds. It grants nothing: each read is authorized by itself.
type progress struct {
	topicID     [16]byte
	filter      uint32 // its checksum
	from, until Bound  // from the end, N is the time at which the search began
	partitions  int64  // how many the topic was known to have
	searched    int64  // offsets
	hits        int64
	spans       []*span
}

func bit(set bool) int64 {
	if set {
		return 1
	}
	return 0
}

// encode returns the topic id, varints and a checksum, in base64.
func (p *progress) encode() string {
	numbers := []int64{cursorVersion, int64(p.filter), int64(p.from.Kind), p.from.N, int64(p.until.Kind), p.until.N,
		p.partitions, p.searched, p.hits, 0} // the last is reserved
	for _, failed := range []bool{false, true} { // failed spans go last, so that they do not delay each page
		for _, s := range p.spans {
			if (s.err != nil) == failed && (s.kind == growing || !s.empty()) {
				numbers = append(numbers, int64(s.partition)<<kindBits|int64(s.kind), s.next, s.end-s.next)
			}
		}
	}

	b := append([]byte{0}, p.topicID[:]...) // the zero keeps the text from beginning like a flag
	for _, n := range numbers {
		b = binary.AppendVarint(b, n)
	}
	return base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b)))
}

var errCursor = fmt.Errorf("%w: the cursor is cut or changed; copy all of it", ErrInvalid)

func decodeCursor(text string) (progress, error) {
	b, err := base64.RawURLEncoding.DecodeString(text)
	end := len(b) - crc32.Size
	if err != nil || end < 1 || crc32.ChecksumIEEE(b[:end]) != binary.BigEndian.Uint32(b[end:]) {
		return progress{}, errCursor
	}
	return decodeProgress(b[1:end])
}

// decodeProgress is the inverse of encode, for the bytes between the leading zero and the checksum.
func decodeProgress(b []byte) (p progress, _ error) {
	const head, perSpan = 10, 3
	var n []int64
	for b = b[copy(p.topicID[:], b):]; len(b) > 0; {
		v, size := binary.Varint(b)
		if size <= 0 {
			return p, errCursor
		}
		n = append(n, v)
		b = b[size:]
	}
	if len(n) < head || (len(n)-head)%perSpan != 0 || n[0] != cursorVersion || slices.Min(n[6:head]) < 0 || n[9] != 0 {
		return p, errCursor
	}

	p.filter = uint32(n[1])
	p.from = Bound{BoundKind(n[2]), n[3]}
	p.until = Bound{BoundKind(n[4]), n[5]}
	p.partitions = n[6]
	p.searched, p.hits = n[7], n[8]

	for s := range slices.Chunk(n[head:], perSpan) {
		if s[0] < 0 || s[0]>>kindBits > math.MaxInt32 || s[1] < 0 || s[1]+s[2] < unlisted {
			return p, errCursor
		}
		one := &span{partition: int32(s[0] >> kindBits), kind: spanKind(s[0] % (1 << kindBits)), next: s[1], end: s[1] + s[2]}
		if one.kind == missed {
			one.err = errLate
		}
		p.spans = append(p.spans, one)
	}
	return p, nil
}
