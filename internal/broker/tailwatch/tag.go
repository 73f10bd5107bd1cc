package tailwatch

import (
	"encoding/binary"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// tag carries an Ask as JSON in a partition of a ListOffsets request, and its result in that of the response. An older
// release ignores it.
const tag = 1080

// Attach puts the question into a partition of a request.
func (a Ask) Attach(tags *kmsg.Tags) {
	text, _ := json.Marshal(a) // strings and numbers cannot fail
	tags.Set(tag, text)
}

// AskOf reads the question in a partition of a request.
func AskOf(tags *kmsg.Tags) (a Ask, ok bool) {
	text := find(tags)
	ok = text != nil && json.Unmarshal(text, &a) == nil
	return a, ok
}

// AttachResult puts the result of Table.Ask into a partition of a response.
func AttachResult(tags *kmsg.Tags, result int64) {
	tags.Set(tag, binary.BigEndian.AppendUint64(nil, uint64(result)))
}

// ResultOf reads the result in a partition of a response. It is Unwatched if there is none.
func ResultOf(tags *kmsg.Tags) int64 {
	if b := find(tags); len(b) == 8 {
		return int64(binary.BigEndian.Uint64(b))
	}
	return Unwatched
}

func find(tags *kmsg.Tags) (value []byte) {
	tags.Each(func(key uint32, v []byte) {
		if key == tag {
			value = v
		}
	})
	return value
}
