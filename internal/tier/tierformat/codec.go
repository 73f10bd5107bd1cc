package tierformat

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"
)

// ErrDamaged means that a key or an object is not what was written. It comes wrapped, with the name.
var ErrDamaged = errors.New("damaged")

func damaged(name string) error { return fmt.Errorf("object %s is %w", name, ErrDamaged) }

// encode writes structs field by field, so their declarations are part of the format.
func encode(magic string, values ...any) []byte {
	b := []byte(magic)
	for _, v := range values {
		b, _ = binary.Append(b, binary.BigEndian, v) // values of a fixed size cannot fail
	}
	return b
}

// decoder is the inverse of encode. Its first failure lasts.
type decoder struct {
	rest []byte
	ok   bool
}

func newDecoder(b []byte, magic string, hash uint64) *decoder {
	rest, ok := bytes.CutPrefix(b, []byte(magic))
	return &decoder{rest, ok && xxhash.Sum64(b) == hash}
}

func (d *decoder) read(values ...any) {
	for _, v := range values {
		n, err := binary.Decode(d.rest, binary.BigEndian, v)
		d.rest = d.rest[n:]
		d.ok = d.ok && err == nil
	}
}

func (d *decoder) done() bool { return d.ok && len(d.rest) == 0 }

func readList[T any](d *decoder) []T {
	var n uint32
	d.read(&n)
	d.ok = d.ok && int64(n) <= int64(len(d.rest)/binary.Size(new(T)))
	if !d.ok || n == 0 {
		return nil
	}

	list := make([]T, n)
	d.read(list)
	return list
}
