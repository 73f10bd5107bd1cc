// Package excerpt cuts a few records out of a large batch, so that the cost of a queue's job does not depend on how its
// producer has batched.
//
// An excerpt is the batch as compaction could have left it: it has the same header and the same first and last offset,
// but only some of the records. Every Kafka client reads that.
package excerpt

import (
	"encoding/binary"
	"hash/crc32"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/share"
)

const (
	// storedMax is the largest batch that gets excerpts.
	storedMax = 16 << 20

	// decodedMax is the most that a compressed one may expand to. A Cache holds so few larger ones that most takes would
	// decode their batch again, which costs far more than to send it as it is.
	decodedMax = 1536 << 10

	// Where a batch has its checksum, and where the bytes begin that its length and its checksum cover.
	checksumAt, lengthFrom, checksumFrom = 17, 12, 21
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// decoders bounds the batches that are decoded at once, and so the memory that no Cache has counted yet.
var decoders = make(chan struct{}, 4)

// Source is a batch in a form from which records can be copied without decoding. It never changes.
type Source struct {
	First, Last int64 // offsets

	header      kmsg.RecordBatch // without records and without a codec
	storedBytes int
	plain       []byte  // the batch, not compressed
	deltas      []int32 // of the records' offsets
	starts      []int32 // of the records in plain, and then the end of the last
}

// Pays reports whether some spans have so few of a batch's records that it is worth decoding. If not, the whole batch
// is less than twice as many records.
func Pays(v batch.View, spans []share.Span) bool {
	wanted := int64(0)
	for _, s := range spans {
		if s.First > v.LastOffset() {
			break
		}
		wanted += max(min(s.Last, v.LastOffset())-max(s.First, v.BaseOffset())+1, 0)
	}
	return wanted > 0 && 2*wanted <= int64(v.Count())
}

// Decode copies a batch whose checksum is verified. One that cannot be decoded, or is too large, yields a Source
// without excerpts, which a Cache keeps too, so that not every take tries again.
func Decode(v batch.View) *Source {
	decoders <- struct{}{}
	defer func() { <-decoders }()

	s := &Source{First: v.BaseOffset(), Last: v.LastOffset(), storedBytes: len(v)}
	if err := s.decode(v); err != nil {
		return &Source{First: s.First, Last: s.Last}
	}
	return s
}

func (s *Source) decode(v batch.View) error {
	// Unlike Records, Validate decompresses in bounded memory.
	limits := batch.Limits{Deep: true, Stored: true, BytesMax: storedMax, DecodedMax: decodedMax}
	size := plainSize(len(v))
	if v.Attrs().Codec() != batch.None {
		size = 0
		limits = limits.Observed(&size)
	}
	if _, err := v.Validate(limits); err != nil {
		return err
	}

	if err := s.header.ReadFrom(v); err != nil {
		return err
	}
	s.header.Records = nil
	s.header.Attributes &^= int16(batch.AttrCodec)

	var b batch.Builder
	b.Grow(int(size))
	s.starts = []int32{batch.HeaderLen}
	err := v.Records(func(r batch.Record) error {
		b.Add(r)
		s.deltas = append(s.deltas, r.OffsetDelta)
		s.starts = append(s.starts, int32(b.Len()))
		return nil
	})

	s.plain = b.Done(0, -1, -1, -1)
	return err
}

// plainSize estimates the bytes of a batch's records without compression, so that their copy need not grow in steps.
type plainSize int

// Observe implements batch.Observer.
func (n *plainSize) Observe(_ int32, key, value []byte, headers batch.Headers) {
	const recordOverhead, headerOverhead = 14, 3 // lengths and deltas, as they usually are at most

	*n += plainSize(recordOverhead + len(key) + len(value))
	for name, content, ok := headers.Next(); ok; name, content, ok = headers.Next() {
		*n += plainSize(headerOverhead + len(name) + len(content))
	}
}

// weight is about how many bytes a Source takes.
func (s *Source) weight() int { return cap(s.plain) + 8*cap(s.starts) }

// Append adds to dst the excerpt with the records in some ascending spans. It reports false, and adds nothing, if that
// would be empty, or larger than the stored batch, by whose size the response was planned.
func (s *Source) Append(dst []byte, spans []share.Span) (_ []byte, ok bool) {
	header, size := s.header, batch.HeaderLen
	header.NumRecords = 0

	var pieces [][]byte
	for _, span := range spans {
		if span.First > s.Last {
			break
		}

		if from, to := s.index(span.First), s.index(span.Last+1); from < to {
			pieces = append(pieces, s.plain[s.starts[from]:s.starts[to]])
			size += int(s.starts[to] - s.starts[from])
			header.NumRecords += int32(to - from)
		}
	}
	if header.NumRecords == 0 || size > s.storedBytes {
		return dst, false
	}

	header.Length = int32(size - lengthFrom)
	dst = header.AppendTo(slices.Grow(dst, size))
	for _, piece := range pieces {
		dst = append(dst, piece...)
	}

	added := dst[len(dst)-size:]
	binary.BigEndian.PutUint32(added[checksumAt:], crc32.Checksum(added[checksumFrom:], castagnoli))
	return dst, true
}

// index is the number of records below an offset.
func (s *Source) index(offset int64) int {
	if offset > s.Last {
		return len(s.deltas)
	}

	i, _ := slices.BinarySearch(s.deltas, int32(max(offset-s.First, 0)))
	return i
}
