package share

import "encoding/binary"

var be = binary.BigEndian

func appendText(b []byte, s string) []byte { return append(be.AppendUint16(b, uint16(len(s))), s...) }

func appendNumbers(b []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return b
}

// appendSpanAfter is the counterpart of reader.span.
func appendSpanAfter(b []byte, s Span, next int64) []byte {
	return appendNumbers(b, s.First-next, s.Len()-1, int64(s.Count))
}

func flags(first, second bool) (b byte) {
	if first {
		b |= 1
	}
	if second {
		b |= 2
	}
	return b
}

// reader returns zero values after its first failure.
type reader struct {
	b   []byte
	bad bool
}

func (r *reader) fail()          { r.b, r.bad = nil, true }
func (r *reader) more() bool     { return len(r.b) > 0 }
func (r *reader) finished() bool { return !r.bad && !r.more() }
func (r *reader) text() string   { return string(r.take(int(r.fixed(2)))) }

func (r *reader) take(n int) (b []byte) {
	if n > len(r.b) {
		r.fail()
		return nil
	}
	b, r.b = r.b[:n], r.b[n:]
	return b
}

func (r *reader) fixed(bytes int) (n uint64) {
	for _, b := range r.take(bytes) {
		n = n<<8 | uint64(b)
	}
	return n
}

func (r *reader) id() (id [16]byte) {
	copy(id[:], r.take(len(id)))
	return id
}

func (r *reader) flags() (first, second bool) {
	b := r.number(3)
	return b&1 != 0, b&2 != 0
}

func (r *reader) number(most int64) int64 {
	n, size := binary.Uvarint(r.b)
	if size <= 0 || most < 0 || n > uint64(most) {
		r.fail()
		return 0
	}

	r.b = r.b[size:]
	return int64(n)
}

// span reads a span that begins at or after next, and moves next behind it.
func (r *reader) span(next *int64) (s Span) {
	s.First = *next + r.number(OffsetMax-1-*next)
	s.Last = s.First + r.number(OffsetMax-1-s.First)
	s.Count = int16(r.number(CountMax))
	*next = s.Last + 1
	return s
}
