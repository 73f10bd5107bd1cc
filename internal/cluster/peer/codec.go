package peer

import (
	"encoding/binary"
	"slices"
)

// A field is a key, uvarint(tag<<1 | form), and a value. Tags ascend within a struct, a list repeats its tag, and a
// zero value is left out. A reader skips the tags that it does not know, so fields may be added but no tag is reused.
const (
	formNumber = 0 // a signed varint
	formBytes  = 1 // a uvarint length and that many bytes
)

// codec runs a struct's fields method in either direction, so that each field is listed once.
type codec struct {
	decoding bool
	b        []byte // encoding: the output so far; decoding: the rest of the present struct
	entries  int
	bad      bool // decoding: the input is malformed

	out      [][]byte // encoding: the payloads, in order
	outBytes int64
	in       []byte // decoding: the frame's payload section
}

func (c *codec) fail() { c.bad, c.b = true, nil }

func (c *codec) key(tag, form uint64) { c.b = binary.AppendUvarint(c.b, tag<<1|form) }

// begin opens a field of bytes whose length end fills in.
func (c *codec) begin(tag uint64) (at int) {
	c.key(tag, formBytes)
	c.b = append(c.b, 0) // one byte for the length; end inserts any others
	return len(c.b)
}

func (c *codec) end(at int) {
	var length [binary.MaxVarintLen64]byte
	n := binary.PutUvarint(length[:], uint64(len(c.b)-at))
	c.b[at-1] = length[0]
	if n > 1 {
		c.b = slices.Insert(c.b, at, length[1:n]...)
	}
}

// take consumes the field with that tag, and all before it. It returns the number or the bytes, according to form.
func (c *codec) take(tag, form uint64) (number int64, value []byte, found bool) {
	for len(c.b) > 0 {
		key, n := binary.Uvarint(c.b)
		if n <= 0 {
			c.fail()
			break
		}
		if key>>1 > tag {
			break
		}

		u, m := binary.Uvarint(c.b[n:])
		if m <= 0 {
			c.fail()
			break
		}
		c.b = c.b[n+m:]
		if key&1 == formBytes {
			if u > uint64(len(c.b)) {
				c.fail()
				break
			}
			value, c.b = c.b[:u], c.b[u:]
		}

		if key>>1 == tag {
			if key&1 != form {
				c.fail()
				break
			}
			return int64(u>>1) ^ -int64(u&1), value, true // a signed varint is zigzag-coded
		}
	}
	return 0, nil, false
}

func integer[T ~int32 | ~int64](c *codec, tag uint64, v *T) {
	if !c.decoding {
		if *v != 0 {
			c.key(tag, formNumber)
			c.b = binary.AppendVarint(c.b, int64(*v))
		}
		return
	}

	n, _, _ := c.take(tag, formNumber)
	*v = T(n)
	if int64(*v) != n {
		c.fail()
	}
}

func (c *codec) flag(tag uint64, v *bool) {
	var n int32
	if *v {
		n = 1
	}
	integer(c, tag, &n)
	if c.decoding {
		*v = n != 0
	}
}

func (c *codec) text(tag uint64, v *string) {
	if c.decoding {
		_, value, _ := c.take(tag, formBytes)
		*v = string(value)
	} else if *v != "" {
		at := c.begin(tag)
		c.b = append(c.b, *v...)
		c.end(at)
	}
}

func (c *codec) ids(tag uint64, v *[]int32) {
	if !c.decoding {
		c.entries += len(*v)
		for _, id := range *v {
			c.key(tag, formNumber)
			c.b = binary.AppendVarint(c.b, int64(id))
		}
		return
	}

	if n := c.count(tag, formNumber); n > 0 {
		*v = make([]int32, n)
		for i := range *v {
			integer(c, tag, &(*v)[i])
		}
	}
}

// address codes tags 1 to 3, with which every entry begins.
func (c *codec) address(tp *TP, epoch *int32, session *int64) {
	if !c.decoding {
		at := c.begin(1)
		c.b = binary.BigEndian.AppendUint32(append(c.b, tp.Topic[:]...), uint32(tp.Partition))
		c.end(at)
	} else if _, value, _ := c.take(1, formBytes); len(value) == len(tp.Topic)+4 {
		tp.Partition = int32(binary.BigEndian.Uint32(value[copy(tp.Topic[:], value):]))
	} else {
		c.fail()
	}

	integer(c, 2, epoch)
	integer(c, 3, session)
}

// count looks ahead for the length of a list, and holds it against the frame's limit before anything is allocated.
func (c *codec) count(tag, form uint64) int {
	rest, n := c.b, 0
	for {
		if _, _, found := c.take(tag, form); !found {
			break
		}
		n++
	}

	c.entries += n
	if c.bad || c.entries > EntriesMax {
		c.fail()
		return 0
	}

	c.b = rest
	return n
}

func list[T any, P interface {
	*T
	fields(*codec)
}](c *codec, tag uint64, v *[]T) {
	if !c.decoding {
		c.entries += len(*v)
		for i := range *v {
			at := c.begin(tag)
			P(&(*v)[i]).fields(c)
			c.end(at)
		}
		return
	}

	n := c.count(tag, formBytes)
	if n == 0 {
		return
	}

	*v = make([]T, n)
	for i := 0; i < n && !c.bad; i++ {
		_, value, _ := c.take(tag, formBytes)
		rest := c.b
		c.b = value
		P(&(*v)[i]).fields(c)
		c.b = rest
	}
}

// payload codes bytes that travel behind the fields; the field holds their position and length.
func (c *codec) payload(tag uint64, v *[]byte) {
	if !c.decoding {
		c.attach(tag, *v)
		return
	}

	_, value, found := c.take(tag, formBytes)
	if !found {
		return
	}
	if len(value) != 8 {
		c.fail()
		return
	}

	from := int64(binary.BigEndian.Uint32(value))
	to := from + int64(binary.BigEndian.Uint32(value[4:]))
	if to == from || to > int64(len(c.in)) {
		c.fail()
		return
	}
	*v = c.in[from:to:to]
}

// parts is payload for bytes that the sender has in several pieces.
func (c *codec) parts(tag uint64, v *[][]byte) {
	if !c.decoding {
		c.attach(tag, *v...)
		return
	}

	var joined []byte
	c.payload(tag, &joined)
	if joined != nil {
		*v = [][]byte{joined}
	}
}

func (c *codec) attach(tag uint64, parts ...[]byte) {
	from := c.outBytes
	for _, p := range parts {
		c.out = append(c.out, p)
		c.outBytes += int64(len(p))
	}

	if c.outBytes > from {
		at := c.begin(tag)
		c.b = binary.BigEndian.AppendUint32(c.b, uint32(from))
		c.b = binary.BigEndian.AppendUint32(c.b, uint32(c.outBytes-from))
		c.end(at)
	}
}
