package fronttag

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// detailsTag is the number of the tags that tell of single records of a queue.
const detailsTag = 1061

// Details travel as JSON in a partition of DescribeShareGroupOffsets or AlterShareGroupOffsets. 0.5.0 ignores them.
type Details struct {
	// BackingOff makes a redrive or a dismissal apply to the records that back off, and not to letters.
	BackingOff bool `json:"backing_off,omitzero"`
	// Explain asks for the Records at the first offset of each span of a lookup.
	Explain bool `json:"explain,omitzero"`

	Records []RecordState `json:"records,omitzero"`
	Split   *SplitKey     `json:"split,omitzero"`
}

// RecordState is a share.RecordState.
type RecordState struct {
	Offset int64  `json:"offset"`
	State  uint8  `json:"state"`
	Count  int16  `json:"count"`
	DueMs  int64  `json:"due_ms,omitzero"`
	Reason string `json:"reason,omitzero"`
}

// SplitKey is a share.SplitKey.
type SplitKey struct {
	Offset         int64 `json:"offset"`
	OtherPartition int32 `json:"other_partition"`
	OtherOffset    int64 `json:"other_offset"`
}

// Attach sets the tag, unless it would say nothing.
func (d Details) Attach(tags *kmsg.Tags) {
	if b, _ := json.Marshal(d); len(b) > len("{}") { // these types cannot fail
		tags.Set(detailsTag, b)
	}
}

// DetailsOf reads the tag of a response. Without a sound one it returns the zero value.
func DetailsOf(tags *kmsg.Tags) (d Details) {
	if b, _ := findNumber(tags, detailsTag); json.Unmarshal(b, &d) != nil {
		return Details{}
	}
	return d
}

// AskedDetails reads the tag of a request, which may be missing; false: it is malformed.
func AskedDetails(tags *kmsg.Tags) (d Details, ok bool) {
	const bytesMax = 1 << 10
	b, found := findNumber(tags, detailsTag)
	ok = !found || (len(b) <= bytesMax && json.Unmarshal(b, &d) == nil)
	return d, ok
}

// HideReasons takes the reasons out of the tag, since they may quote a record.
func HideReasons(tags *kmsg.Tags) {
	d := DetailsOf(tags)
	for i := range d.Records {
		d.Records[i].Reason = ""
	}
	d.Attach(tags)
}
