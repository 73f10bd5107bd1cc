package adminapi

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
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

// attachIntact tells how far the log has no discarded records. Since that reads the log, the request must name only
// one partition.
func (s *Handlers) attachIntact(ctx context.Context, out *kmsg.ListOffsetsResponseTopicPartition,
	req *kmsg.ListOffsetsRequest) {
	t := &req.Topics[0]
	if len(req.Topics) != 1 || len(t.Partitions) != 1 || out.ErrorCode != 0 {
		return
	}
	from, asked := fronttag.IntactOf(&t.Partitions[0].UnknownTags)
	if _, byID := fronttag.IDOf(&req.UnknownTags); byID || !asked {
		return
	}
	if l, code := s.topology.Log(t.Topic, out.Partition, -1); code == 0 {
		fronttag.AttachIntact(&out.UnknownTags, s.core.Whole(l).IntactUntil(ctx, from))
	}
}
