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
	Unknown bool  // the node cannot tell whether a record waits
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

// Diagnosis travels as JSON in the group of that response. Its texts are for people, and each may be empty.
type Diagnosis struct {
	Cause  string `json:"cause,omitempty"` // why the group stands still
	Text   string `json:"text,omitempty"`
	Next   string `json:"next,omitempty"`
	Worker string `json:"worker,omitempty"` // one that runs without being a member
}

// Attach sets the tag.
func (d Diagnosis) Attach(tags *kmsg.Tags) {
	b, _ := json.Marshal(d) // strings cannot fail
	tags.Set(Tag, b)
}

// DiagnosisOf reads the tag, and returns the zero value without one.
func DiagnosisOf(tags *kmsg.Tags) (d Diagnosis) {
	if b, _ := find(tags); json.Unmarshal(b, &d) != nil {
		return Diagnosis{}
	}
	return d
}
