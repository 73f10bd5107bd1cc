package fronttag

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Unread travels in each partition of the response to an OffsetFetch whose only group is marked.
type Unread struct {
	AgeMs int64 // of the group's oldest unread record; 0: there is none
	Lost  int64 // offsets that were deleted before the group had read them
}

// Attach sets the tag.
func (u Unread) Attach(tags *kmsg.Tags) {
	b, _ := binary.Append(nil, be, u) // the size is fixed
	tags.Set(Tag, b)
}

// UnreadOf reads the tag. It is missing if the node is of 0.5.0 or earlier, or does not know the partition's ends.
func UnreadOf(tags *kmsg.Tags) (u Unread, ok bool) {
	b, _ := find(tags)
	_, err := binary.Decode(b, be, &u)
	return u, err == nil
}
