package fronttag

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// orderTag is the number of the tags that describe an ordered queue, in a DescribeShareGroupOffsets response.
const orderTag = 1060

// MarkOrdered tells, in a group, that the queue is ordered.
func MarkOrdered(tags *kmsg.Tags) { tags.Set(orderTag, []byte{1}) }

// Ordered reads that tag.
func Ordered(tags *kmsg.Tags) bool {
	_, ok := findNumber(tags, orderTag)
	return ok
}

// Order travels in a partition, beside its Figures. The fields are those of share.Progress.
type Order struct {
	Held    int64
	Stalled bool
	Keys    []WaitingKey
}

// WaitingKey is a share.WaitingKey.
type WaitingKey struct {
	Offset, Behind int64
	State          uint8
}

// The bytes before the keys of an Order, and those of each key.
const (
	orderBytes      = 9
	waitingKeyBytes = 17
)

// Attach sets the tag, unless it would say nothing.
func (o Order) Attach(tags *kmsg.Tags) {
	if o.Held == 0 && len(o.Keys) == 0 {
		return
	}

	b := append(be.AppendUint64(nil, uint64(o.Held)), flag(o.Stalled))
	b, _ = binary.Append(b, be, o.Keys) // each has a fixed size
	tags.Set(orderTag, b)
}

// OrderOf reads the tag. Without one it returns the zero value.
func OrderOf(tags *kmsg.Tags) Order {
	b, _ := findNumber(tags, orderTag)
	if len(b) < orderBytes {
		return Order{}
	}

	o := Order{Held: int64(be.Uint64(b)), Stalled: b[8] != 0}
	for b = b[orderBytes:]; len(b) >= waitingKeyBytes; b = b[waitingKeyBytes:] {
		o.Keys = append(o.Keys, WaitingKey{int64(be.Uint64(b)), int64(be.Uint64(b[8:])), b[16]})
	}
	return o
}
