package front

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
	"sekali/internal/share"
)

// Ack is what a worker says of a delivery, with its number in the protocol.
type Ack int8

// The acknowledgements.
const (
	gap Ack = iota // the offset has no record
	Accept
	Release
	Reject
	Renew
	Return // a Release through no fault of the record, to which neither the delivery limit nor the backoff applies

	Postpone = Ack(share.Postpone)
	SetAside = Ack(share.SetAside)
	GiveUp   = Ack(share.GiveUp)
)

// acksAtOnce is how many requests of one call are in flight, so that they share a flush.
const acksAtOnce = 16

// Acknowledge applies ack to the receipts, and returns once that is durable. Each partition may fail by itself.
func (c Caller) Acknowledge(ctx context.Context, ack Ack, receipts ...Receipt) error {
	return c.Settle(ctx, Verdict{Ack: ack}, receipts...)
}

// Settle is Acknowledge with a delay or a reason.
func (c Caller) Settle(ctx context.Context, v Verdict, receipts ...Receipt) error {
	if v.Delay != nil && *v.Delay < 0 {
		return errorf(ErrInvalid, "the delay %v is negative", *v.Delay)
	}

	all, failed := gather(receipts)
	for some := range slices.Chunk(all, acksAtOnce) {
		errs := make([]*Error, len(some))
		var wg sync.WaitGroup
		for i := 1; i < len(some); i++ {
			wg.Go(func() { errs[i] = c.acknowledge(ctx, v, &some[i]) })
		}
		errs[0] = c.acknowledge(ctx, v, &some[0])
		wg.Wait()
		failed = cmp.Or(failed, cmp.Or(errs...))
	}
	return failed.orNil()
}

// acknowledge applies a verdict to the receipts of one request. If it fails after an attempt that may have been
// applied, the error can be ErrUnknownOutcome.
func (c Caller) acknowledge(ctx context.Context, v Verdict, h *held) *Error {
	uncertain := false
	err := c.c.retry(ctx, func() *Error {
		return c.withRoute(ctx, h.Topic, func(to *route) *Error {
			if to.ID != h.ID {
				return topicGone(h.Topic)
			}
			addr, err := to.leader(h.Partition)
			if err != nil {
				return err
			}

			got, err := c.send(ctx, addr, h.request(v, c.workerID()), 0)
			if err == nil {
				err = h.outcome(v, got.(*kmsg.ShareAcknowledgeResponse))
			} else if ctx.Err() == nil {
				c.c.passOver(addr) // a lock would not outlast asking a silent node for its successor too
			}
			uncertain = uncertain || mayHaveHappened(err) || err.hasCode(kerr.NotLeaderForPartition)
			return err
		})
	})

	if err.is(ErrNotFound) {
		return topicGone(h.Topic)
	}
	// A lost lock is certain, unless the verdict is Reject: only that fails because of its own earlier attempt.
	if err != nil && uncertain && (v.Ack == Reject || !err.is(ErrLockLost)) {
		return err.unknown("an earlier attempt may have been applied")
	}
	return err
}

// batches are the receipts as a request has them.
func (h *held) batches(v Verdict) (all []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch) {
	for _, s := range h.spans {
		b := kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
			FirstOffset: s.First, LastOffset: s.Last, AcknowledgeTypes: []int8{int8(v.Ack)}}
		fronttag.Lease{Incarnation: h.Incarnation, Count: s.Count}.Attach(&b.UnknownTags)
		v.remark().Attach(&b.UnknownTags)
		all = append(all, b)
	}
	return all
}

func (h *held) request(v Verdict, worker *string) *kmsg.ShareAcknowledgeRequest {
	p := kmsg.ShareAcknowledgeRequestTopicPartition{Partition: h.Partition, AcknowledgementBatches: h.batches(v)}
	req := &kmsg.ShareAcknowledgeRequest{Version: 2, GroupID: &h.Group, MemberID: worker, IsRenewAck: v.Ack == Renew,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{
			{TopicID: h.ID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{p}}}}
	fronttag.Mark(&req.UnknownTags)
	return req
}

func (h *held) outcome(v Verdict, resp *kmsg.ShareAcknowledgeResponse) *Error {
	err := queueError(resp.ErrorCode, resp.ErrorMessage, h.Group)
	if err == nil {
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return malformed("the partition")
		}
		p := &resp.Topics[0].Partitions[0]
		err = partitionError(p.ErrorCode, p.ErrorMessage, h.Topic)
	}

	if err.hasCode(kerr.InvalidRecordState, kerr.GroupIDNotFound) {
		return lockLost(h.Group)
	}
	if err == nil && v.Delay != nil && !fronttag.Marked(&resp.UnknownTags) {
		return &Error{Kind: ErrRejected, Cause: errors.ErrUnsupported,
			Message: "the broker is too old for delays, and has released the records at once"}
	}
	return err
}

// CheckVerdicts fails if the broker may reject Postpone, SetAside and GiveUp, as 0.4.0 and earlier releases do. A job
// would then run again although it was rejected, or before the time that it has named. It leaves a lasting error of
// the topic, such as its absence, to Take.
func (c Caller) CheckVerdicts(ctx context.Context, topic string) error {
	to, _, err := c.route(ctx, topic)
	if Temporary(err.orNil()) {
		return err
	}

	if err == nil && !to.QueueRules && !to.AwaitsLevel {
		return &Error{Kind: ErrRejected, Cause: errors.ErrUnsupported,
			Message: "a worker needs feature level 6; upgrade every node, and see sekali cluster status"}
	}
	return nil
}

// queueError is codeError for the whole of a share group's request.
func queueError(code int16, message *string, group string) *Error {
	err := codeError(code, message, "queue", group)
	switch {
	case err.hasCode(kerr.GroupIDNotFound):
		err.Message = fmt.Sprintf("%.300q is a consumer group; give the queue another name", group)
	case err.hasCode(kerr.UnsupportedVersion):
		err.Cause = errors.ErrUnsupported
	}
	return err
}

func lockLost(group string) *Error {
	return errorf(ErrLockLost, "a receipt of queue %.300q is stale: its lock has expired, its record was already "+
		"acknowledged, or the queue was reset or deleted; take again", group)
}

func topicGone(topic string) *Error {
	return errorf(ErrLockLost, "the topic %q of a receipt was deleted", topic)
}
