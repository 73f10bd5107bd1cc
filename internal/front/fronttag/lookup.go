package fronttag

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// AttachID asks, in a ListOffsets request, where each partition has a message id. The request then needs Read.
func AttachID(tags *kmsg.Tags, id string) { tags.Set(Tag, []byte(id)) }

// IDOf reads that tag.
func IDOf(tags *kmsg.Tags) (id []byte, ok bool) { return find(tags) }

// AttachCopies gives, in a partition of the response, the offsets that its id table has for the id.
func AttachCopies(tags *kmsg.Tags, offsets []int64) {
	var b []byte
	for _, o := range offsets {
		b = be.AppendUint64(b, uint64(o))
	}
	tags.Set(Tag, b)
}

// CopiesOf reads that tag; false: the broker has not looked into a table.
func CopiesOf(tags *kmsg.Tags) (offsets []int64, ok bool) {
	b, ok := find(tags)
	if len(b)%8 != 0 {
		return nil, false
	}
	for o := range slices.Chunk(b, 8) {
		offsets = append(offsets, int64(be.Uint64(o)))
	}
	return offsets, ok
}

// AttachIntact gives an offset in a partition of ListOffsets. No repair has discarded records from the request's offset
// up to the response's.
func AttachIntact(tags *kmsg.Tags, offset int64) { tags.Set(Tag, be.AppendUint64(nil, uint64(offset))) }

// IntactOf reads that tag. It has no meaning where the request names a message id.
func IntactOf(tags *kmsg.Tags) (offset int64, ok bool) {
	b, _ := find(tags)
	if len(b) != 8 {
		return 0, false
	}
	return int64(be.Uint64(b)), true
}
