package fronttag

import (
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Tag is the number of every tag of this package but two.
const Tag = 1000

// retentionTag goes beside a Topic, whose encoding has no room for another field.
const retentionTag = 1001

// conflictsTag goes beside an Outcome for the same reason. It has a byte for each Drop, and is left out if all are 0.
const conflictsTag = 1001

var be = binary.BigEndian

func find(tags *kmsg.Tags) (value []byte, ok bool) { return findNumber(tags, Tag) }

func findNumber(tags *kmsg.Tags, number uint32) (value []byte, ok bool) {
	if tags.Len() == 0 {
		return nil, false
	}

	tags.Each(func(key uint32, v []byte) {
		if key == number {
			value, ok = v, true
		}
	})
	return value, ok
}

// Mark sets the tag without a meaning of its own. In an ApiVersions request it asks whether the broker knows this
// package's tags, and in the response confirms it. In a Metadata request it asks for each topic's Topic.
func Mark(tags *kmsg.Tags) { tags.Set(Tag, []byte{1}) }

// Marked reports whether the tag is there.
func Marked(tags *kmsg.Tags) bool {
	_, ok := find(tags)
	return ok
}

// Topic is what a writer must know of a topic's settings. It travels in a topic of a Metadata response.
type Topic struct {
	WindowMs      int64
	BatchBytesMax int32
	PerPartition  bool
	IDHeader      string
}

// Attach sets the tag.
func (t Topic) Attach(tags *kmsg.Tags) {
	b := be.AppendUint32(be.AppendUint64(nil, uint64(t.WindowMs)), uint32(t.BatchBytesMax))
	tags.Set(Tag, append(append(b, flag(t.PerPartition)), t.IDHeader...))
}

// TopicOf reads the tag.
func TopicOf(tags *kmsg.Tags) (Topic, bool) {
	b, _ := find(tags)
	if len(b) < 13 {
		return Topic{}, false
	}
	return Topic{int64(be.Uint64(b)), int32(be.Uint32(b[8:])), b[12] != 0, string(b[13:])}, true
}

// AttachRetention tells, beside a Topic, at what age by their writer's timestamps records are deleted.
func AttachRetention(tags *kmsg.Tags, ms int64) {
	tags.Set(retentionTag, be.AppendUint64(nil, uint64(ms)))
}

// RetentionOf reads that tag, and returns -1 without one.
func RetentionOf(tags *kmsg.Tags) (ms int64) {
	if b, _ := findNumber(tags, retentionTag); len(b) == 8 {
		return int64(be.Uint64(b))
	}
	return -1
}

// Conditions travel in a partition of a Produce request, and ask for its Outcome.
type Conditions struct {
	Expect   bool // store the batch only if the log ends at End
	End      int64
	IDHeader string // if set, store it only if the topic deduplicates by this header
}

// Attach sets the tag.
func (c Conditions) Attach(tags *kmsg.Tags) {
	b := append(make([]byte, 0, 9+len(c.IDHeader)), flag(c.Expect))
	tags.Set(Tag, append(be.AppendUint64(b, uint64(c.End)), c.IDHeader...))
}

// ConditionsOf reads the tag; false: it is missing or malformed.
func ConditionsOf(tags *kmsg.Tags) (Conditions, bool) {
	b, _ := find(tags)
	if len(b) < 9 || b[0] > 1 {
		return Conditions{}, false
	}
	return Conditions{b[0] != 0, int64(be.Uint64(b[1:])), string(b[9:])}, true
}

// Verdict says what became of a batch, where the error code does not.
type Verdict uint8

// After every verdict but the first two, this request has stored nothing.
const (
	Unknown  Verdict = iota // no tag: after an error the batch may be stored all the same
	Dropped                 // stored without the records in Outcome.Drops
	Rejected                // for the reason that the code gives
	Moved                   // the log ends at Outcome.Offset
	DedupOff
	IDConflict
	IDPending
	IDsFull
	DiskFull
)

// Drop is a record that was not stored, with the place of its original.
type Drop struct {
	Index, Partition int32
	Offset           int64
	Conflict         bool // the original has another key or value; a node up to 0.7.0 does not tell
}

const dropSize = 16

// Outcome travels in a partition of a Produce response. A batch that was stored whole has none.
type Outcome struct {
	Verdict Verdict
	Offset  int64 // of Dropped: the base offset of the stored batch
	Drops   []Drop
}

// Attach sets the tag.
func (o Outcome) Attach(tags *kmsg.Tags) {
	b := be.AppendUint64(append(make([]byte, 0, 9+dropSize*len(o.Drops)), byte(o.Verdict)), uint64(o.Offset))
	for _, d := range o.Drops {
		b = be.AppendUint64(be.AppendUint32(be.AppendUint32(b, uint32(d.Index)), uint32(d.Partition)), uint64(d.Offset))
	}
	tags.Set(Tag, b)

	if slices.ContainsFunc(o.Drops, func(d Drop) bool { return d.Conflict }) {
		conflicts := make([]byte, len(o.Drops))
		for i, d := range o.Drops {
			conflicts[i] = flag(d.Conflict)
		}
		tags.Set(conflictsTag, conflicts)
	}
}

// OutcomeOf reads the tag; without one the verdict is Unknown.
func OutcomeOf(tags *kmsg.Tags) (o Outcome) {
	b, _ := find(tags)
	if len(b) < 9 {
		return o
	}

	o.Verdict, o.Offset = Verdict(b[0]), int64(be.Uint64(b[1:]))
	for b = b[9:]; len(b) >= dropSize; b = b[dropSize:] {
		o.Drops = append(o.Drops, Drop{
			Index: int32(be.Uint32(b)), Partition: int32(be.Uint32(b[4:])), Offset: int64(be.Uint64(b[8:])),
		})
	}

	if conflicts, _ := findNumber(tags, conflictsTag); len(conflicts) == len(o.Drops) {
		for i, set := range conflicts {
			o.Drops[i].Conflict = set != 0
		}
	}
	return o
}

// AttachFrom asks, in a partition of a TxnOffsetCommit request, that the offset be staged only if the group has no
// members, its committed offset is from (-1: none), and no other transaction has staged one.
func AttachFrom(tags *kmsg.Tags, from int64) { tags.Set(Tag, be.AppendUint64(nil, uint64(from))) }

// FromOf reads that tag. A malformed one yields an offset that no group has.
func FromOf(tags *kmsg.Tags) (from int64, ok bool) {
	b, ok := find(tags)
	if len(b) != 8 {
		return -2, ok
	}
	return int64(be.Uint64(b)), true
}

func flag(set bool) byte {
	if set {
		return 1
	}
	return 0
}
