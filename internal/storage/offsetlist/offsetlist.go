// Package offsetlist records the offsets of the batches in a compacted segment. A base offset lies outside the batch's
// checksum, and next to a hole its neighbours cannot vouch for it either. The format is in docs/format/sekali-holes.md.
package offsetlist

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"path"
	"sort"

	"sekali/batch"
	"sekali/internal/vfs"
	"sekali/segment"
)

// Prefix begins the name of every list. Release 0.3.0 accepts such a name in a partition's image, and ignores the file.
const Prefix = "sekali.holes."

const entryLen = 12 // position, last offset less the segment's base, and checksum of a batch

// ErrDamaged is a file that is not what was written, or that belongs to another segment.
var ErrDamaged = errors.New("the list of a segment's offsets is damaged")

var (
	order      = binary.BigEndian
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// ID is a segment as it is: its base offset, that of the next segment, and its bytes. A compaction that removes a batch
// changes the ID, so a list is never taken for that of a segment which a program without lists has rewritten.
type ID struct{ Base, End, Size int64 }

// Name is the list's name in the partition's directory.
func (id ID) Name() string { return fmt.Sprintf("%s%020d-%d-%d", Prefix, id.Base, id.End, id.Size) }

// ParseName is the reverse of Name.
func ParseName(name string) (id ID, ok bool) {
	_, err := fmt.Sscanf(name, Prefix+"%d-%d-%d", &id.Base, &id.End, &id.Size)
	return id, err == nil && name == id.Name()
}

// List has an entry for each batch of a segment, or none at all if the segment has no hole.
type List struct {
	ID
	entries []byte
}

// Dense reports whether the segment has no hole.
func (l *List) Dense() bool { return len(l.entries) == 0 }

func (l *List) count() int { return len(l.entries) / entryLen }

func (l *List) pos(i int) int64 {
	if i == l.count() {
		return l.Size
	}
	return int64(order.Uint32(l.entries[i*entryLen:]))
}

func (l *List) last(i int) int64 { return l.Base + int64(order.Uint32(l.entries[i*entryLen+4:])) }

// All yields the position and the last offset of each entry.
func (l *List) All(yield func(pos, last int64) bool) {
	for i := 0; i < l.count() && yield(l.pos(i), l.last(i)); {
		i++
	}
}

func (id ID) sum(entries []byte) uint32 {
	return crc32.Update(crc32.Checksum([]byte(id.Name()), castagnoli), castagnoli, entries)
}

// Encode returns the bytes of the file.
func (l *List) Encode() []byte {
	return append(order.AppendUint32(make([]byte, 0, 4+len(l.entries)), l.sum(l.entries)), l.entries...)
}

// Decode reads what Encode wrote, and keeps b.
func Decode(id ID, b []byte) (*List, error) {
	if len(b)%entryLen != 4 || order.Uint32(b) != id.sum(b[4:]) {
		return nil, ErrDamaged
	}

	l := &List{id, b[4:]}
	for i := range l.count() {
		if l.pos(i+1)-l.pos(i) < batch.HeaderLen {
			return nil, ErrDamaged
		}
	}
	return l, nil
}

// Read returns the list of a segment in a directory, or nil if there is none.
func Read(fs vfs.FS, dir string, id ID) (*List, error) {
	b, err := vfs.ReadFile(fs, path.Join(dir, id.Name()))
	if err != nil {
		return nil, vfs.IgnoreMissing(err)
	}
	return Decode(id, b)
}

// Builder makes the list of the batches that it is given, which begin at Base.
type Builder struct {
	Base          int64
	size, offsets int64
	entries       []byte
}

// Add takes the header of the next batch, whose size is n.
func (b *Builder) Add(h batch.View, n int64) {
	for _, field := range [...]int64{b.size, h.LastOffset() - b.Base, int64(h.CRC())} {
		b.entries = order.AppendUint32(b.entries, uint32(field)) //nolint:gosec // a segment keeps each below 2^32
	}
	b.size += n
	b.offsets += h.LastOffset() + 1 - h.BaseOffset()
}

// List returns the result, given the base offset of the next segment.
func (b *Builder) List(end int64) *List {
	l := &List{ID: ID{b.Base, end, b.size}}
	if b.offsets != end-b.Base { // there is a hole
		l.entries = b.entries
	}
	return l
}

// Build lists a segment as it is. It fails unless all batches are sound and in order.
func Build(f io.ReaderAt, id ID) (*List, error) {
	b, r := Builder{Base: id.Base}, segment.NewReader(f, id.Base, id.Size)
	for r.Holes = id.End; r.Pos < id.Size; {
		r.Epoch = math.MinInt32 // the order of leader epochs is not checked
		h, err := r.Skip()
		if err != nil {
			return nil, err
		}
		b.Add(h, r.Pos-b.size)
	}

	if r.Next > id.End {
		return nil, segment.ErrBase
	}
	return b.List(id.End), nil
}

// Moved reports whether the batch at a position has another base offset than it was listed with, and returns that one.
// The caller has verified the batch's checksum. l may be nil.
func (l *List) Moved(pos int64, h batch.View) (base int64, moved bool) {
	if l == nil {
		return 0, false
	}

	i := sort.Search(l.count(), func(i int) bool { return l.pos(i) >= pos })
	if i == l.count() || l.pos(i) != pos || order.Uint32(l.entries[i*entryLen+8:]) != h.CRC() {
		return 0, false
	}

	base = l.last(i) - int64(h.LastOffsetDelta())
	return base, base != h.BaseOffset()
}

// Move is a batch that is sound but for its base offset, which reads Found and has to be Base.
type Move struct{ Pos, Found, Base int64 }

// Compare holds the headers of a segment against the list. other reports a difference that is no Move: the segment is
// damaged in another way, or was repaired.
func (l *List) Compare(f io.ReaderAt) (moves []Move, other bool, err error) {
	const windowLen = 64 << 10
	window := make([]byte, windowLen)
	var from, to int64

	for i := range l.count() {
		pos := l.pos(i)
		if pos+batch.HeaderLen > to {
			from, to = pos, min(pos+windowLen, l.Size)
			if n, err := f.ReadAt(window[:to-from], from); int64(n) < to-from {
				return moves, other, err
			}
		}

		if batch.View(window[pos-from:]).LastOffset() == l.last(i) {
			continue
		}

		// The offset differs from the list's. Only the whole batch shows whether the rest of it is sound.
		v := make(batch.View, l.pos(i+1)-pos)
		if n, err := f.ReadAt(v, pos); n < len(v) {
			return moves, other, err
		}
		const covered = 21 // where the bytes begin that a batch's checksum covers
		if base, moved := l.Moved(pos, v); moved && crc32.Checksum(v[covered:], castagnoli) == v.CRC() {
			moves = append(moves, Move{pos, v.BaseOffset(), base})
		} else {
			other = true
		}
	}
	return moves, other, nil
}

// Cursor is the batches of a List that a reader has yet to meet. The zero value belongs to no list.
type Cursor struct {
	list *List
	next int
}

// From begins at the first batch that reaches an offset. The list is not Dense.
func (l *List) From(offset int64) Cursor {
	return Cursor{l, sort.Search(l.count(), func(i int) bool { return l.last(i) >= offset })}
}

// Listed reports whether the cursor belongs to a list.
func (c *Cursor) Listed() bool { return c.list != nil }

// Take passes the next batch, and reports whether it has that last offset.
func (c *Cursor) Take(last int64) bool {
	c.next++
	return c.next <= c.list.count() && c.list.last(c.next-1) == last
}

// Owes reports whether a batch below an offset was not passed yet.
func (c *Cursor) Owes(offset int64) bool {
	return c.list != nil && c.next < c.list.count() && c.list.last(c.next) < offset
}
