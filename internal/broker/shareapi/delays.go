package shareapi

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/front/fronttag"
	"sekali/internal/share"
	"sekali/internal/share/reset"
	"sekali/internal/share/serve"
)

// remarkOf reads the tag of an acknowledgement. A malformed one becomes a delay that checkDelays rejects.
func remarkOf(tags *kmsg.Tags) share.Remark {
	r, ok := fronttag.RemarkOf(tags)
	if !ok {
		return share.Remark{DelayMs: -1, HasDelay: true}
	}
	r.Reason = strings.Clone(strings.ToValidUTF8(r.Reason[:min(len(r.Reason), share.ReasonMax)], "?"))
	return share.Remark(r)
}

// checkDelays rejects a whole request for one bad delay, because the error of a partition has no room for the cause.
func (s *Handlers) checkDelays(in *serve.Request) *api.Refused {
	for _, p := range in.Parts {
		for _, a := range p.Acks {
			if !a.HasDelay {
				continue
			}
			if err := s.node.Core.CheckQueueDelays(); err != nil && a.DelayMs != 0 {
				return api.Refuse(kerr.UnsupportedVersion, err.Error())
			}
			ms, _ := s.node.Core.QueueRetention(p.Topic)
			if !in.MayRead(p.Topic) {
				ms = -1 // it is not told of the topic
			}
			if err := share.CheckDelay(a.DelayMs, ms); err != nil {
				return api.Refuse(kerr.InvalidRequest, err.Error())
			}
		}
	}
	return nil
}

// redrive fills in the response to a reset.Redrive.
func (s *Handlers) redrive(in *reset.Redrive, sound bool, resp *kmsg.AlterShareGroupOffsetsResponse) {
	if err := s.node.Core.CheckQueueDelays(); err != nil {
		resp.ErrorCode, resp.ErrorMessage = errorFields(kerr.UnsupportedVersion, err.Error())
		return
	}
	if !sound {
		resp.ErrorCode, resp.ErrorMessage = errorFields(kerr.InvalidRequest,
			fmt.Sprintf("A redrive names at most %d spans of offsets, in ascending order.", share.RedriveMax))
		return
	}
	found, err := ask(s, in.Group, func(id string, done func([]share.Waiting, *kerr.Error)) {
		s.queues.Redrive(id, share.TP{Topic: in.Topic, Partition: in.Partition}, in.Spans, in.Dry, done)
	})
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = groupError(err, in.Group)
		return
	}
	part := kmsg.AlterShareGroupOffsetsResponseTopicPartition{Partition: in.Partition}
	fronttag.Records{Purpose: fronttag.Redrive, List: share.EncodeWaiting(found)}.Attach(&part.UnknownTags)
	resp.Topics = []kmsg.AlterShareGroupOffsetsResponseTopic{{Topic: in.Topic, TopicID: s.idOf(in.Topic),
		Partitions: []kmsg.AlterShareGroupOffsetsResponseTopicPartition{part}}}
}
