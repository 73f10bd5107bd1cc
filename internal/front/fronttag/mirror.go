package fronttag

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	mirrorTag   = 1002
	holdTag     = 1003
	idFloorTag  = 1004
	takeoverTag = 1005
	inheritTag  = 1006

	// mirroredKind is the first byte of Mirrored. Conditions begin with 0 or 1, so an older broker rejects the batches.
	mirroredKind = 2
)

// Mirrored takes the place of Conditions in a partition of a Produce request that holds a mirror's batches.
type Mirrored struct {
	End     int64  // where the log must end
	IDFloor int64  // the source remembers no message id below it
	Owner   string // NAME/GENERATION
}

// Attach sets the tag.
func (m Mirrored) Attach(tags *kmsg.Tags) {
	b := be.AppendUint64(be.AppendUint64([]byte{mirroredKind}, uint64(m.End)), uint64(m.IDFloor))
	tags.Set(Tag, append(b, m.Owner...))
}

// MirroredOf reads the tag.
func MirroredOf(tags *kmsg.Tags) (Mirrored, bool) {
	b, _ := find(tags)
	if len(b) < 17 || b[0] != mirroredKind {
		return Mirrored{}, false
	}
	return Mirrored{int64(be.Uint64(b[1:])), int64(be.Uint64(b[9:])), string(b[17:])}, true
}

// AttachOwner names a mirror's generation: in a request its sender, in a resource of IncrementalAlterConfigs the owner
// that the topic must have, and in a topic of a Metadata response the one that it has.
func AttachOwner(tags *kmsg.Tags, owner string) { tags.Set(mirrorTag, []byte(owner)) }

// OwnerOf reads that tag.
func OwnerOf(tags *kmsg.Tags) (owner string, ok bool) {
	b, ok := findNumber(tags, mirrorTag)
	return string(b), ok
}

// Admission is in the response to a request that has an owner. With a code other than 0 nothing was done.
type Admission struct {
	Code    int16
	Message string
}

// Attach sets the tag.
func (a Admission) Attach(tags *kmsg.Tags) {
	tags.Set(mirrorTag, append(be.AppendUint16(nil, uint16(a.Code)), a.Message...))
}

// AdmissionOf reads the tag; false: the broker knows no mirrors, or has denied the whole request.
func AdmissionOf(tags *kmsg.Tags) (Admission, bool) {
	b, _ := findNumber(tags, mirrorTag)
	if len(b) < 2 {
		return Admission{}, false
	}
	return Admission{int16(be.Uint16(b)), string(b[2:])}, true
}

// OwnerTags returns the tags of a request that can name an owner, or of its response, and nil for any other message.
func OwnerTags(message any) *kmsg.Tags {
	switch m := message.(type) {
	case *kmsg.MetadataRequest:
		return &m.UnknownTags
	case *kmsg.MetadataResponse:
		return &m.UnknownTags
	case *kmsg.CreateTopicsRequest:
		return &m.UnknownTags
	case *kmsg.CreateTopicsResponse:
		return &m.UnknownTags
	case *kmsg.DeleteTopicsRequest:
		return &m.UnknownTags
	case *kmsg.DeleteTopicsResponse:
		return &m.UnknownTags
	case *kmsg.DeleteShareGroupOffsetsRequest:
		return &m.UnknownTags
	case *kmsg.DeleteShareGroupOffsetsResponse:
		return &m.UnknownTags
	case *kmsg.CreatePartitionsRequest:
		return &m.UnknownTags
	case *kmsg.CreatePartitionsResponse:
		return &m.UnknownTags
	case *kmsg.IncrementalAlterConfigsRequest:
		return &m.UnknownTags
	case *kmsg.IncrementalAlterConfigsResponse:
		return &m.UnknownTags
	case *kmsg.DeleteRecordsRequest:
		return &m.UnknownTags
	case *kmsg.DeleteRecordsResponse:
		return &m.UnknownTags
	case *kmsg.OffsetCommitRequest:
		return &m.UnknownTags
	case *kmsg.OffsetCommitResponse:
		return &m.UnknownTags
	case *kmsg.TxnOffsetCommitRequest:
		return &m.UnknownTags
	case *kmsg.TxnOffsetCommitResponse:
		return &m.UnknownTags
	case *kmsg.EndTxnRequest:
		return &m.UnknownTags
	case *kmsg.EndTxnResponse:
		return &m.UnknownTags
	case *kmsg.AlterShareGroupOffsetsRequest:
		return &m.UnknownTags
	case *kmsg.AlterShareGroupOffsetsResponse:
		return &m.UnknownTags
	case *kmsg.CreateACLsRequest:
		return &m.UnknownTags
	case *kmsg.CreateACLsResponse:
		return &m.UnknownTags
	case *kmsg.DeleteACLsRequest:
		return &m.UnknownTags
	case *kmsg.DeleteACLsResponse:
		return &m.UnknownTags
	}
	return nil
}

// Hold asks, in a ListOffsets request, that the named partitions of __transaction_state decide no transaction until a
// second request with the same Token releases them.
type Hold struct {
	Token   uint64
	Release bool
}

// Attach sets the tag.
func (h Hold) Attach(tags *kmsg.Tags) {
	tags.Set(holdTag, be.AppendUint64([]byte{flag(h.Release)}, h.Token))
}

// HoldOf reads the tag.
func HoldOf(tags *kmsg.Tags) (Hold, bool) {
	b, _ := findNumber(tags, holdTag)
	if len(b) != 9 {
		return Hold{}, false
	}
	return Hold{be.Uint64(b[1:]), b[0] != 0}, true
}

// AttachHeld tells in the response whether the hold has begun, or for a release, whether it has lasted.
func AttachHeld(tags *kmsg.Tags, held bool) { tags.Set(holdTag, []byte{flag(held)}) }

// Held reads that tag. known is false if the broker has no holds.
func Held(tags *kmsg.Tags) (held, known bool) {
	b, known := findNumber(tags, holdTag)
	return len(b) == 1 && b[0] == 1, known
}

// AskIDFloor asks, in a ListOffsets request, below which offset each partition remembers no message id.
func AskIDFloor(tags *kmsg.Tags) { tags.Set(idFloorTag, []byte{1}) }

// AsksIDFloor reads that tag.
func AsksIDFloor(tags *kmsg.Tags) bool {
	_, ok := findNumber(tags, idFloorTag)
	return ok
}

// AllIDs is the floor of a partition that may remember every id. It is not 0, since that stands for a source which
// reports no floor, and whose copy has to expire ids by itself.
const AllIDs = -1

// AttachIDFloor gives that offset in a partition of the response.
func AttachIDFloor(tags *kmsg.Tags, offset int64) {
	tags.Set(idFloorTag, be.AppendUint64(nil, uint64(offset)))
}

// IDFloorOf reads that tag, and returns 0 without one.
func IDFloorOf(tags *kmsg.Tags) int64 {
	if b, _ := findNumber(tags, idFloorTag); len(b) == 8 {
		return int64(be.Uint64(b))
	}
	return 0
}

// AttachTakeover asks, in Metadata, for the Obstruction of a mirror. In a partition of Produce it needs no name, and
// lets the append use the space that is reserved for a takeover.
func AttachTakeover(tags *kmsg.Tags, mirror string) { tags.Set(takeoverTag, []byte(mirror)) }

// TakeoverOf reads that tag.
func TakeoverOf(tags *kmsg.Tags) (mirror string, ok bool) {
	b, ok := findNumber(tags, takeoverTag)
	return string(b), ok
}

// Inheritance, in a mirror's EndTxn, hands over a transaction that was prepared on the mirror's source.
type Inheritance struct {
	Token      string             `json:"token"`
	Partitions map[string][]int32 `json:"partitions"` // by topic
	Groups     [][]byte           `json:"groups"`     // whose offsets it commits
	Finish     bool               `json:"finish"`     // those offsets are staged
}

// Attach sets the tag.
func (in Inheritance) Attach(tags *kmsg.Tags) {
	b, _ := json.Marshal(in) // strings and numbers
	tags.Set(inheritTag, b)
}

// InheritanceOf reads the tag.
func InheritanceOf(tags *kmsg.Tags) (in Inheritance, ok bool) {
	b, _ := findNumber(tags, inheritTag)
	if json.Unmarshal(b, &in) != nil {
		return Inheritance{}, false
	}
	return in, true
}

// Obstruction is what would hold up the writes of a takeover.
type Obstruction struct {
	DiskFull   bool
	Unwritable string // one of the partitions that have too few live replicas, if any
}

// Attach sets the tag.
func (o Obstruction) Attach(tags *kmsg.Tags) {
	tags.Set(takeoverTag, append([]byte{flag(o.DiskFull)}, o.Unwritable...))
}

// ObstructionOf reads the tag.
func ObstructionOf(tags *kmsg.Tags) (Obstruction, bool) {
	b, _ := findNumber(tags, takeoverTag)
	if len(b) == 0 {
		return Obstruction{}, false
	}
	return Obstruction{b[0] != 0, string(b[1:])}, true
}
