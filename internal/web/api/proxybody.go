package api

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"math"
	"strconv"
	"unicode/utf8"

	"sekali/internal/front"
	"sekali/internal/web/respell"
)

// proxyBody is a produce request of the REST Proxy. It may have millions of records, so they are not kept, but decoded
// again when they are stored.
type proxyBody struct {
	text   []byte
	binary bool

	count        int
	first        front.Record // as each gives it
	partitionMax int32        // the highest that a record names
	valueless    []int        // the first record with a key but without the field value, if any
}

// parseProxy checks a whole body. It is as lenient as the proxy.
func parseProxy(text []byte, binary bool) (*proxyBody, error) {
	b := &proxyBody{text: text, binary: binary}
	if !utf8.Valid(text) {
		return nil, invalid("the body is not valid UTF-8")
	}

	err := b.each(func(r front.Record) {
		b.count++
		if b.count == 1 {
			b.first = r
		}
		if r.Partition != nil {
			b.partitionMax = max(b.partitionMax, *r.Partition)
		}
	})

	switch {
	case err != nil:
		return nil, err
	case b.count == 0:
		return nil, invalid(`"/records": must have at least one record`)
	}
	return b, nil
}

// each decodes the records in order. JSON keys and values are as they were sent, with their white space.
func (b *proxyBody) each(use func(front.Record)) error {
	d := newDecoder(b.text, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	lists, n := 0, 0
	return d.whole(func(name string) bool {
		switch name {
		case "records":
			lists++
			if lists > 1 {
				d.fail("is given twice")
			}
			d.array(func() {
				r, hasValue := b.record(d)
				if !hasValue && r.Key != nil && b.valueless == nil {
					b.valueless = []int{n}
				}
				n++

				if d.err == nil {
					use(r)
				}
			})
		case "key_schema", "key_schema_id", "value_schema", "value_schema_id": // the proxy ignores them for these types
			d.raw()
		default:
			return false
		}
		return true
	}, "records")
}

func (b *proxyBody) record(d *decoder) (r front.Record, hasValue bool) {
	d.object(func(name string) bool {
		switch {
		case name == "key" && r.Key == nil:
			r.Key = b.content(d)
		case name == "value" && r.Value == nil:
			r.Value, hasValue = b.content(d), true
		case name == "partition" && r.Partition == nil:
			r.Partition = b.partition(d)
		case name == "key", name == "value", name == "partition":
			d.fail("is given twice")
		default:
			return false
		}
		return true
	})
	return r, hasValue
}

func (b *proxyBody) content(d *decoder) []byte {
	switch {
	case d.null():
		return nil
	case !b.binary:
		return d.raw()
	}

	v, err := base64.RawStdEncoding.AppendDecode([]byte{}, bytes.TrimRight(d.text(), "=\r\n"))
	if err != nil {
		d.fail("must be base64: %v", err)
	}
	return v
}

func (b *proxyBody) partition(d *decoder) *int32 {
	if d.null() {
		return nil
	}
	if d.in.PeekKind() != '"' {
		return new(d.partition())
	}
	n, err := strconv.ParseUint(string(d.text()), 10, 31)
	if err != nil {
		d.fail("must be a whole number from 0 to %d", math.MaxInt32)
	}
	return new(int32(n))
}

// spelling is how JSON keys and values are stored.
type spelling bool

const (
	verbatim   spelling = false // with the sender's escapes, as 0.2.0 has stored them
	normalized spelling = true
)

func (b *proxyBody) spell(r front.Record, s spelling) front.Record {
	if b.binary {
		return r
	}
	key, value := respell.Compact, respell.Compact
	if s == normalized {
		key, value = respell.Key, respell.Value
	}

	if r.Key != nil {
		r.Key = key(r.Key)
	}
	if r.Value != nil {
		r.Value = value(r.Value)
	}
	return r
}

// ambiguous reports whether the two spellings differ in any record.
func (b *proxyBody) ambiguous() (differs bool, err error) {
	if b.binary {
		return false, nil
	}
	err = b.each(func(r front.Record) {
		if !differs {
			one, other := b.spell(r, verbatim), b.spell(r, normalized)
			differs = !bytes.Equal(one.Key, other.Key) || !bytes.Equal(one.Value, other.Value)
		}
	})
	return differs, err
}
