package fronttag

import "github.com/twmb/franz-go/pkg/kmsg"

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
