package mirrorapi

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/group"
)

// deletesOffsets reports whether all offsets of a mirror's commit are -1. It then stands for OffsetDelete, which has no
// tags in which to name a generation.
func deletesOffsets(req *kmsg.OffsetCommitRequest) bool {
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			if p.Offset != -1 {
				return false
			}
		}
	}
	return len(req.Topics) > 0
}

// deleteOffsets serves a commit for which deletesOffsets holds. Every partition gets the first error that any has.
func (s *Handlers) deleteOffsets(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.OffsetCommitRequest)
	var tps []group.TP
	for _, t := range req.Topics {
		if topic := api.TopicOf(s.node.Store.Catalog(), req.Version >= api.CommitByID, t.Topic, t.TopicID); topic != nil {
			for _, p := range t.Partitions {
				tps = append(tps, group.TP{Topic: topic.Name, Partition: p.Partition})
			}
		}
	}

	respond := r.Later()
	s.node.Engine.Groups().OffsetDelete(req.Group, tps, func(codes []*kerr.Error, code *kerr.Error) {
		for i := 0; code == nil && i < len(codes); i++ {
			code = codes[i]
		}
		if code == kerr.GroupIDNotFound {
			code = nil
		}

		resp := req.ResponseKind().(*kmsg.OffsetCommitResponse)
		for _, t := range req.Topics {
			out := kmsg.OffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
			for _, p := range t.Partitions {
				out.Partitions = append(out.Partitions,
					kmsg.OffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: api.CodeNumber(code)})
			}
			resp.Topics = append(resp.Topics, out)
		}
		respond(resp)
	})
	return nil
}
