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

// Records lists records that wait, in a partition of AlterShareGroupOffsets or of its response.
type Records struct {
	Purpose Purpose
	List    []byte // of share.EncodeWaiting
}

// Purpose is what a request does with its Records.
type Purpose byte

// The purposes. All but Begin go with the start offset -1.
const (
	Begin       Purpose = iota // they belong to the progress that the request sets
	Continue                   // they and the Done are added to the progress that the request before has set
	Redrive                    // they are delivered again
	PlanRedrive                // the response lists the open letters and parked records among them
	Dismiss                    // they are finished without a delivery
)

// Attach sets the tag.
func (r Records) Attach(tags *kmsg.Tags) {
	tags.Set(queueTag, append([]byte{byte(r.Purpose)}, r.List...))
}

// RecordsOf reads the tag.
func RecordsOf(tags *kmsg.Tags) (Records, bool) {
	b, _ := findNumber(tags, queueTag)
	if len(b) == 0 {
		return Records{}, false
	}
	return Records{Purpose(b[0]), b[1:]}, true
}
