package peer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"

	"sekali/internal/base/buf"
)

// A frame is a header, the fields of one message, and its payloads. The header is the kind in one byte and the sizes
// of the two sections in four bytes each. TLS guards the bytes, so there is no checksum.
const headerSize = 9

// Limits of one frame.
const (
	EntriesMax = 1 << 18                        // entries in all lists together
	FieldsMax  = 32 << 20                       // bytes of fields
	PayloadMax = min(2<<30+64<<20, math.MaxInt) // the largest batch of any topic, and room for others beside it

	callMax = 1 << 20

	// trusted is how much is allocated on a header's word; more only as the bytes arrive.
	trusted = 4 << 20
)

// kind is the type of a frame's message. A reader skips frames of a kind that it does not know.
type kind uint8

const (
	kindPing kind = iota + 1 // empty; shows that an idle connection is alive
	kindHello
	kindCall
	kindHeartbeat
	kindReplication
)

// limits are the largest sections of one frame.
type limits struct{ fields, payload int64 }

var (
	linkLimits  = limits{fields: FieldsMax, payload: PayloadMax}
	smallLimits = limits{fields: callMax + 16} // hellos, calls and heartbeats
)

// ErrFrame is a frame that is malformed or past a limit.
var ErrFrame = errors.New("invalid peer frame")

// encode appends the header and the fields of m to dst, and leaves the payloads in c.out.
func (c *codec) encode(dst []byte, m Message) ([]byte, error) {
	clear(c.out)
	start := len(dst)
	*c = codec{b: append(dst, byte(m.kind()), 0, 0, 0, 0, 0, 0, 0, 0), out: c.out[:0]}
	m.fields(c)
	dst, c.b = c.b, nil

	size := len(dst) - start - headerSize
	if size > FieldsMax || c.outBytes > PayloadMax || c.entries > EntriesMax {
		return dst[:start], fmt.Errorf("%w: %d entries, %d bytes of fields and %d of payload are past the limits",
			ErrFrame, c.entries, size, c.outBytes)
	}

	binary.BigEndian.PutUint32(dst[start+1:], uint32(size))
	binary.BigEndian.PutUint32(dst[start+5:], uint32(c.outBytes))
	return dst, nil
}

// Encode returns the frame of m in one piece. It does not call Release.
func Encode(m Message) ([]byte, error) {
	var c codec
	frame, err := c.encode(nil, m)
	if err != nil {
		return nil, err
	}
	for _, p := range c.out {
		frame = append(frame, p...)
	}
	return frame, nil
}

// Decode reads frames from r up to the first of a known kind, and returns its message. Payloads lie in a buffer of
// pool until Done.
func Decode(r io.Reader, pool *buf.Pool) (Message, error) {
	return (&decoder{r: r, pool: pool, limits: linkLimits}).next()
}

// decoder reads the frames of one connection.
type decoder struct {
	r      io.Reader
	pool   *buf.Pool
	limits limits
	header [headerSize]byte
	codec  codec
	size   int64 // of the last frame
}

func (d *decoder) next() (Message, error) {
	for {
		if _, err := io.ReadFull(d.r, d.header[:]); err != nil {
			return nil, err
		}
		fields := int64(binary.BigEndian.Uint32(d.header[1:]))
		payload := int64(binary.BigEndian.Uint32(d.header[5:]))
		if fields > d.limits.fields || payload > d.limits.payload {
			return nil, fmt.Errorf("%w: %d bytes of fields and %d of payload are past the limits", ErrFrame, fields, payload)
		}
		d.size = headerSize + fields + payload

		if m := blank(kind(d.header[0])); m != nil {
			if err := d.fill(m, int(fields), int(payload)); err != nil {
				return nil, err
			}
			return m, nil
		}

		if skip := fields + payload; skip > 0 {
			if _, err := io.CopyN(io.Discard, d.r, skip); err != nil {
				return nil, err
			}
		}
	}
}

func blank(k kind) Message {
	switch k {
	case kindHeartbeat:
		return new(Heartbeat)
	case kindReplication:
		return new(Replication)
	case kindHello:
		return new(hello)
	case kindCall:
		return new(call)
	}
	return nil
}

// fill reads the two sections of a frame into m. The payloads stay in their buffer until a Replication's Done.
func (d *decoder) fill(m Message, fieldBytes, payloadBytes int) error {
	pool := d.pool
	fields, err := d.section(fieldBytes)
	if err != nil {
		return err
	}
	defer pool.Put(fields)

	payload, err := d.section(payloadBytes)
	if err != nil {
		return err
	}

	d.codec = codec{decoding: true, b: fields, in: payload}
	m.fields(&d.codec)
	bad := d.codec.bad
	d.codec = codec{}

	if r, ok := m.(*Replication); ok && !bad && payload != nil {
		r.Release = func() { pool.Put(payload) }
		return nil
	}
	pool.Put(payload)
	if bad {
		return fmt.Errorf("%w: malformed fields in a frame of kind %d", ErrFrame, m.kind())
	}
	return nil
}

// section reads n bytes into a pooled buffer. That grows as the bytes arrive, so a false size costs little memory.
func (d *decoder) section(n int) ([]byte, error) {
	if n == 0 {
		return nil, nil
	}

	b, have := d.pool.Get(min(n, trusted)), 0
	for {
		if _, err := io.ReadFull(d.r, b[have:]); err != nil {
			d.pool.Put(b)
			return nil, err
		}
		have = len(b)
		if have == n {
			return b, nil
		}
		size := int(min(int64(n), 4*int64(have)))
		b = d.pool.Grow(b, size)[:size]
	}
}
