package adminapi

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/fronttag"
)

// attachCopies adds the offsets of a message id that lie below the listed offset, if the request names an id.
func (s *Handlers) attachCopies(out *kmsg.ListOffsetsResponseTopicPartition, topic string, request *kmsg.Tags) {
	id, asked := fronttag.IDOf(request)
	if !asked || out.ErrorCode != 0 {
		return
	}
	if l, code := s.topology.Log(topic, out.Partition, -1); code == 0 {
		if offsets, ok := l.FindID(id); ok {
			fronttag.AttachCopies(&out.UnknownTags, slices.DeleteFunc(offsets, func(o int64) bool { return o >= out.Offset }))
		}
	}
}
