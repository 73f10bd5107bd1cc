package fronttag

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// AttachTopicID asks, in a topic of a DeleteRecords request, that records go only if the topic has this id. The request
// itself has only the name, which a later topic can have too.
func AttachTopicID(tags *kmsg.Tags, id [16]byte) { tags.Set(Tag, id[:]) }

// AllowsTopicID reports whether that tag is missing or has the id.
func AllowsTopicID(tags *kmsg.Tags, id [16]byte) bool {
	want, ok := find(tags)
	return !ok || bytes.Equal(want, id[:])
}
