package fronttag

import "github.com/twmb/franz-go/pkg/kmsg"

// An AlterShareGroupOffsets whose first topic is marked changes only partitions in which the group has no state, and
// may do so while the group is in use. A group in a DescribeShareGroupOffsets response is marked if Take created it.

// Done is the first and last offsets of the finished records above a queue's start. It travels in a partition of
// AlterShareGroupOffsets.
type Done [][2]int64

// Attach sets the tag.
func (d Done) Attach(tags *kmsg.Tags) {
	var b []byte
	for _, span := range d {
		b = be.AppendUint64(be.AppendUint64(b, uint64(span[0])), uint64(span[1]))
	}
	tags.Set(Tag, b)
}

// DoneOf reads the tag, which may be missing; false: it is malformed.
func DoneOf(tags *kmsg.Tags) (d Done, ok bool) {
	b, _ := find(tags)
	for ; len(b) >= 16; b = b[16:] {
		d = append(d, [2]int64{int64(be.Uint64(b)), int64(be.Uint64(b[8:]))})
	}
	return d, len(b) == 0
}
