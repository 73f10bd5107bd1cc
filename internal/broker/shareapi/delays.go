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
	"sekali/internal/share/queues"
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
			if err := share.CheckDelay(a.DelayMs, s.retention(in, p.Topic)); err != nil {
				return api.Refuse(kerr.InvalidRequest, err.Error())
			}
		}
	}
	return nil
}

// retention returns the retention.ms that a delay must fit in, or -1 if retention waits for the queue. It is -1 too for
// a caller that may not know of the topic.
func (s *Handlers) retention(in *serve.Request, topic [16]byte) int64 {
	if !in.MayRead(topic) || s.node.Settings.OfQueue(in.Group).Holds {
		return -1
	}
	ms, _ := s.node.Core.QueueRetention(topic)
	return ms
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
			if t != nil && s.retention(in, p.Topic) >= 0 {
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
				"the delay of %v ends; %s", at.Start, clock.Millis(age), clock.Millis(ms), clock.Millis(delays[i]),
				share.HoldAdvice)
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

	order := queues.LetterOrder{TP: share.TP{Topic: in.Topic, Partition: in.Partition}, Chosen: in.Spans, Dry: in.Dry,
		Dismiss: in.Dismiss, BackingOff: in.BackingOff, Explain: in.Explain}
	letters, err := ask(s, in.Group, func(id string, done func(queues.Letters, *kerr.Error)) {
		s.queues.OrderLetters(id, order, done)
	})
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = groupError(err, in.Group)
		return
	}

	part := kmsg.AlterShareGroupOffsetsResponseTopicPartition{Partition: in.Partition}
	fronttag.Records{Purpose: fronttag.Redrive, List: share.EncodeWaiting(letters.Found)}.Attach(&part.UnknownTags)
	fronttag.Lease{Incarnation: letters.Incarnation}.Attach(&part.UnknownTags)
	detailsOf(letters.States...).Attach(&part.UnknownTags)
	resp.Topics = []kmsg.AlterShareGroupOffsetsResponseTopic{{Topic: in.Topic, TopicID: s.idOf(in.Topic),
		Partitions: []kmsg.AlterShareGroupOffsetsResponseTopicPartition{part}}}
}
