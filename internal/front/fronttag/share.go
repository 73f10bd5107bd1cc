package fronttag

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A marked ShareFetch or ShareAcknowledge has no session: its member id and epoch are those of a share.Worker, and
// 0.3.0 ignores them. A marked ShareFetch for no records waits until some could be granted, and its response is then
// marked too. A marked DescribeShareGroupOffsets asks for each partition's Backlog.

// Lease is what a receipt has beside its record's place. In a partition of a ShareFetch response or of a claim, only
// the Incarnation counts. Each batch of a marked ShareAcknowledge has both.
type Lease struct {
	Incarnation int64 // of the partition's state in the group; a reset changes it
	Count       int16 // of deliveries
}

// Attach sets the tag.
func (l Lease) Attach(tags *kmsg.Tags) {
	tags.Set(Tag, be.AppendUint16(be.AppendUint64(make([]byte, 0, 10), uint64(l.Incarnation)), uint16(l.Count)))
}

// LeaseOf reads the tag; false: it is missing or malformed.
func LeaseOf(tags *kmsg.Tags) (Lease, bool) {
	b, _ := find(tags)
	if len(b) < 10 {
		return Lease{}, false
	}
	return Lease{int64(be.Uint64(b)), int16(be.Uint16(b[8:]))}, true
}

// Backlog counts a partition's unfinished records by state. It travels in a DescribeShareGroupOffsets response.
type Backlog struct{ Acquired, Staged, Dead int64 }

// Attach sets the tag.
func (n Backlog) Attach(tags *kmsg.Tags) {
	b := be.AppendUint64(be.AppendUint64(nil, uint64(n.Acquired)), uint64(n.Staged))
	tags.Set(Tag, be.AppendUint64(b, uint64(n.Dead)))
}

// BacklogOf reads the tag.
func BacklogOf(tags *kmsg.Tags) (Backlog, bool) {
	b, _ := find(tags)
	if len(b) < 24 {
		return Backlog{}, false
	}
	return Backlog{int64(be.Uint64(b)), int64(be.Uint64(b[8:])), int64(be.Uint64(b[16:]))}, true
}

// queueTag is the number of the tags that go beside a Lease, a Backlog, a Done or a mark.
const queueTag = 1001

// Remark is what a worker adds to a release or a rejection. It travels beside a Lease in a ShareAcknowledge.
type Remark struct {
	DelayMs  int64
	HasDelay bool // DelayMs replaces the queue's backoff
	Reason   string
}

// Attach sets the tag, unless the remark says nothing.
func (v Remark) Attach(tags *kmsg.Tags) {
	if v != (Remark{}) {
		tags.Set(queueTag, append(be.AppendUint64([]byte{flag(v.HasDelay)}, uint64(v.DelayMs)), v.Reason...))
	}
}

// RemarkOf reads the tag, which may be missing; false: it is malformed.
func RemarkOf(tags *kmsg.Tags) (Remark, bool) {
	b, found := findNumber(tags, queueTag)
	if len(b) < 9 {
		return Remark{}, !found
	}
	return Remark{int64(be.Uint64(b[1:])), b[0] != 0, string(b[9:])}, true
}

// Figures travel beside a Backlog. The fields are those of share.Progress.
type Figures struct{ Delayed, Parked, Lettered, Dropped, OldestMs int64 }

// Attach sets the tag.
func (f Figures) Attach(tags *kmsg.Tags) {
	b, _ := binary.Append(nil, be, f) // the size is fixed
	tags.Set(queueTag, b)
}

// FiguresOf reads the tag, which 0.3.0 does not send.
func FiguresOf(tags *kmsg.Tags) (f Figures, ok bool) {
	b, _ := findNumber(tags, queueTag)
	_, err := binary.Decode(b, be, &f)
	return f, err == nil
}

// AttachIdle tells, in a group of a DescribeShareGroupOffsets response, how many members wait for records.
func AttachIdle(tags *kmsg.Tags, members int) {
	tags.Set(queueTag, be.AppendUint32(nil, uint32(members)))
}

// IdleOf reads that tag.
func IdleOf(tags *kmsg.Tags) (members int, ok bool) {
	b, _ := findNumber(tags, queueTag)
	if len(b) < 4 {
		return 0, false
	}
	return int(be.Uint32(b)), true
}
