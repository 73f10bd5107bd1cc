package tierformat

import (
	"iter"
	"math"

	"github.com/cespare/xxhash/v2"

	"sekali/batch"
	"sekali/index"
)

const indexMagic = "SKTIERI1"

// Index divides the batches of an object into chunks.
type Index struct {
	Chunks  []Chunk
	Aborted []index.AbortedTxn // all that overlap the object, sorted by First (B2)
}

// Chunk is whole batches that are downloaded and verified together.
type Chunk struct {
	Pos, Size  int64
	From, Next int64 // of its batches; compaction may have left holes between chunks
	LastRecord int64 // the offset, or -1 if all batches are empty
	MaxTime    int64 // of its records, or -1
	Hash       uint64
}

// Intact reports whether b is the content of the chunk.
func (c Chunk) Intact(b []byte) bool { return xxhash.Sum64(b) == c.Hash }

// Encode returns the content of the object.
func (x Index) Encode() []byte {
	return encode(indexMagic, uint32(len(x.Chunks)), x.Chunks, uint32(len(x.Aborted)), x.Aborted)
}

// DecodeIndex verifies b against the manifest's entry.
func DecodeIndex(id ID, o Object, b []byte) (Index, error) {
	d := newDecoder(b, indexMagic, o.IndexHash)
	x := Index{readList[Chunk](d), readList[index.AbortedTxn](d)}

	ok := d.done()
	var pos, next int64
	for _, c := range x.Chunks {
		ok = ok && c.Pos == pos && c.Size > 0 && c.Size <= math.MaxInt32 && next <= c.From && c.From < c.Next
		pos += c.Size
		next = c.Next
	}
	if !ok || pos != o.Size {
		return Index{}, damaged(o.Index(id))
	}
	return x, nil
}

// Describe indexes the batches that each gives it, in chunks of at most chunkBytes or one batch. It fills in what o
// says about them, and returns the index with its encoding.
func (o *Object) Describe(each func(func(batch.View) error) error, aborted []index.AbortedTxn,
	chunkBytes int64,
) (Index, []byte, error) {
	x := Index{Aborted: aborted}
	hash := xxhash.New()
	o.Size, o.MaxTime = 0, -1
	err := each(func(v batch.View) error {
		size := int64(len(v))
		if n := len(x.Chunks); n == 0 || x.Chunks[n-1].Size+size > chunkBytes {
			x.Chunks = append(x.Chunks, Chunk{Pos: o.Size, From: v.BaseOffset(), LastRecord: -1, MaxTime: -1})
			hash.Reset()
		}

		_, _ = hash.Write(v) // it never fails
		c := &x.Chunks[len(x.Chunks)-1]
		c.Size += size
		c.Next = v.LastOffset() + 1
		c.Hash = hash.Sum64()
		if v.Count() > 0 {
			c.LastRecord = LastRecord(v)
			c.MaxTime = max(c.MaxTime, v.MaxTime())
		}

		o.Size += size
		o.MaxTime = max(o.MaxTime, c.MaxTime)
		o.GivenUp = o.GivenUp || v.GivenUp()
		return nil
	})

	b := x.Encode()
	o.IndexSize, o.IndexHash = int64(len(b)), xxhash.Sum64(b)
	return x, b, err
}

// LastRecord returns the offset of the last record that compaction has left in a batch, or -1.
func LastRecord(v batch.View) int64 {
	last := int64(-1)
	if v.Count() == 0 {
		return last
	}
	if v.Count() > v.LastOffsetDelta() { // it has all its records
		return v.LastOffset()
	}

	err := v.Times(func(offset, _ int64) bool {
		last = offset
		return true
	})
	if err != nil {
		return v.LastOffset() // what cannot be read here is served as it is stored
	}
	return last
}

// Batches yields the batches of a verified chunk that have offsets in [from, to), each with its position.
func Batches(chunk []byte, from, to int64) iter.Seq2[int, batch.View] {
	return func(yield func(int, batch.View) bool) {
		for pos := 0; ; {
			v, _, err := batch.Next(chunk[pos:])
			if err != nil || v.BaseOffset() >= to {
				return
			}
			if v.LastOffset() >= from && !yield(pos, v) {
				return
			}
			pos += len(v)
		}
	}
}
