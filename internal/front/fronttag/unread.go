package fronttag

import (
	"encoding/binary"
	"encoding/json"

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

// waitingTag goes beside an Unread, whose encoding has no room for another field.
const waitingTag = 1001

// Waiting completes the Unread of a partition.
type Waiting struct {
	Lag     int64 // as in the metric: 0 if no record is known to wait, and counted also where the group has no offset
	ClearTo int64 // no record waits below this end of the log; 0 if one does, or may
	Unknown bool  // the node cannot tell whether a record waits; an age is then the most that one can have

	MayHaveLost bool // records were deleted that Unread.Lost does not count, since the group has never committed
}

// Attach sets the tag.
func (w Waiting) Attach(tags *kmsg.Tags) {
	b, _ := binary.Append(nil, be, w) // the size is fixed
	tags.Set(waitingTag, b)
}

// WaitingOf reads the tag. It is missing if the node is of 0.7.0 or earlier, whose age of 0 does not prove that
// nothing waits.
func WaitingOf(tags *kmsg.Tags) (w Waiting, ok bool) {
	b, _ := findNumber(tags, waitingTag)
	_, err := binary.Decode(b, be, &w)
	return w, err == nil
}

// AskWhy adds to the marked group of an OffsetFetch, or to a marked DescribeShareGroupOffsets for one queue, that it
// wants the cause too, for which the node may ask all others. A queue's lag then leaves out offsets without records.
func AskWhy(tags *kmsg.Tags) { tags.Set(waitingTag, []byte{1}) }

// AsksWhy reads that tag.
func AsksWhy(tags *kmsg.Tags) bool {
	_, ok := findNumber(tags, waitingTag)
	return ok
}

// Diagnosis travels as JSON in the group of the response. Its texts are for people, and each may be empty.
type Diagnosis struct {
	Cause  string `json:"cause,omitempty"` // why the group stands still
	Text   string `json:"text,omitempty"`
	Next   string `json:"next,omitempty"`
	Worker string `json:"worker,omitempty"` // one that runs without being a member
}

// queueDiagnosisTag has the Diagnosis of a queue, in whose response Tag has another meaning.
const queueDiagnosisTag = 1062

// Attach sets the tag.
func (d Diagnosis) Attach(tags *kmsg.Tags) { d.attach(tags, Tag) }

// AttachToQueue sets the tag in a group of a DescribeShareGroupOffsets response.
func (d Diagnosis) AttachToQueue(tags *kmsg.Tags) { d.attach(tags, queueDiagnosisTag) }

func (d Diagnosis) attach(tags *kmsg.Tags, number uint32) {
	b, _ := json.Marshal(d) // strings cannot fail
	tags.Set(number, b)
}

// DiagnosisOf reads the tag, and returns the zero value without one.
func DiagnosisOf(tags *kmsg.Tags) Diagnosis { return diagnosisOf(tags, Tag) }

// QueueDiagnosisOf is DiagnosisOf for a queue.
func QueueDiagnosisOf(tags *kmsg.Tags) Diagnosis { return diagnosisOf(tags, queueDiagnosisTag) }

func diagnosisOf(tags *kmsg.Tags, number uint32) (d Diagnosis) {
	if b, _ := findNumber(tags, number); json.Unmarshal(b, &d) != nil {
		return Diagnosis{}
	}
	return d
}
