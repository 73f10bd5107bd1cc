package idmap

import (
	"bytes"
	"slices"
	"sync"

	"sekali/batch"
)

// None stands for no record of a batch.
const None = -1

// idsKept is the most ids that a pooled Batch keeps room for.
const idsKept = 1 << 16

// ID is the id of one record of a batch.
type ID struct {
	Digest  Digest
	Content uint64
	Delta   int32 // the record's offset delta
	Twin    int32 // the first earlier one in Batch.IDs with this digest, or None
	Strict  bool  // the record has RequestHeader
	hash    uint64
}

// Batch is the ids of a record batch under one header name. Records are named by their offset delta, which in a
// client's batch is their index.
type Batch struct {
	Header string
	IDs    []ID // the well-formed ones, in order

	// The first record of each kind, or None.
	Malformed int32 // its id is null, empty, too long or ambiguous; Flaw says which
	Missing   int32 // it has no id
	Keyless   int32 // it has an id and no key
	Flaw      string

	Repeated bool // a record has the header more than once, with one value; see WithoutRepeats

	twins []int32
}

var batches = sync.Pool{New: func() any { return new(Batch) }}

// Validate is v.Validate(l), which must be Deep, and takes the ids in the same walk. After nil the caller releases
// them.
func Validate(v batch.View, l batch.Limits, header string) (*Batch, batch.Checked, error) {
	b := batches.Get().(*Batch)
	*b = Batch{Header: header, IDs: b.IDs[:0], Malformed: None, Missing: None, Keyless: None, twins: b.twins}

	checked, err := v.Validate(l.Observed((*observer)(b)))
	if err != nil {
		b.Release()
		return nil, checked, err
	}

	b.findTwins()
	return b, checked, nil
}

// Stored returns the ids of a batch that was accepted, here or by another broker, under any limits.
func Stored(v batch.View, header string) (*Batch, error) {
	b, _, err := Validate(v, batch.Limits{Deep: true, Stored: true, DecodedMax: 1<<31 - 9}, header)
	return b, err
}

// Release ends the use of b, which may be nil.
func (b *Batch) Release() {
	if b != nil && cap(b.IDs) <= idsKept {
		batches.Put(b)
	}
}

type observer Batch

// Observe implements batch.Observer.
func (o *observer) Observe(delta int32, key, value []byte, headers batch.Headers) {
	var id, request []byte
	times, strict, differ := 0, false, false
	for name, v, ok := headers.Next(); ok; name, v, ok = headers.Next() {
		switch { // a switch on string(name) would copy it
		case string(name) == o.Header:
			differ = differ || (times > 0 && !bytes.Equal(id, v))
			id = v
			times++
		case string(name) == RequestHeader:
			request, strict = v, true
		}
	}

	switch {
	case times == 0:
		noteFirst(&o.Missing, delta)
	case differ:
		o.malformed(delta, "is given more than once, with different values")
	case id == nil:
		o.malformed(delta, "is null")
	case len(id) == 0:
		o.malformed(delta, "is empty")
	case len(id) > IDBytesMax:
		o.malformed(delta, "is longer than 256 bytes")
	default:
		o.Repeated = o.Repeated || times > 1
		if key == nil {
			noteFirst(&o.Keyless, delta)
		}
		d := DigestOf(id)
		o.IDs = append(o.IDs, ID{d, contentOf(key, value, request), delta, None, strict, d.hash()})
	}
}

func (o *observer) malformed(delta int32, flaw string) {
	if o.Malformed == None {
		o.Malformed, o.Flaw = delta, flaw
	}
}

func noteFirst(first *int32, delta int32) {
	if *first == None {
		*first = delta
	}
}

// findTwins sets ID.Twin, by an open-addressed set of positions plus one.
func (b *Batch) findTwins() {
	if len(b.IDs) < 2 {
		return
	}

	size := 8
	for size < 3*len(b.IDs) {
		size *= 2
	}
	b.twins = slices.Grow(b.twins[:0], size)[:size]
	clear(b.twins)

	for i := range b.IDs {
		id := &b.IDs[i]
		at := int(id.hash>>8) & (size - 1)
		for b.twins[at] != 0 && b.IDs[b.twins[at]-1].Digest != id.Digest {
			at = (at + 1) & (size - 1)
		}
		id.Twin = b.twins[at] - 1
		if id.Twin == None {
			b.twins[at] = int32(i) + 1
		}
	}
}

// IDOf returns an id that belongs to no record, for Table.Find.
func IDOf(id []byte) ID {
	d := DigestOf(id)
	return ID{Digest: d, Twin: None, hash: d.hash()}
}
