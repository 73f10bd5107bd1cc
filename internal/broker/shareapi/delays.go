package shareapi

import (
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/clock"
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

// checkAges rejects a delay that outlasts what is left of its record's retention. It reads the first record of each
// span, so it blocks. One that cannot be read in time passes, and is left to the finding queue_retention.
func (s *Handlers) checkAges(ctx context.Context, in *serve.Request) error {
	var records share.Queue
	var delays []int64
	for _, p := range in.Parts {
		for _, a := range p.Acks {
			if a.DelayMs <= 0 {
				continue
			}
			t := s.node.Store.Catalog().ByID[p.Topic]
			if ms, _ := s.node.Core.QueueRetention(p.Topic); t != nil && ms >= 0 && in.MayRead(p.Topic) {
				at := share.Progress{TP: share.TP{Topic: t.Name, ID: p.Topic, Partition: p.Partition}, Start: a.First}
				records.Partitions, delays = append(records.Partitions, at), append(delays, a.DelayMs)
			}
		}
	}
	if len(delays) == 0 {
		return nil
	}
	s.queues.Date(ctx, records)
	for i, at := range records.Partitions {
		ms, _ := s.node.Core.QueueRetention(at.ID)
		if age := s.node.Config.Clock.Wall() - at.OldestMs; at.OldestMs > 0 && ms >= 0 && age+delays[i] > ms {
			return fmt.Errorf("the record at offset %d is %v old, so the topic's retention.ms of %v would delete it before "+
				"the delay of %v ends", at.Start, clock.Millis(age), clock.Millis(ms), clock.Millis(delays[i]))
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
