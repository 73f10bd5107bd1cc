package front

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
	"sekali/internal/protect"
)

// trimWait is how long a leader may wait for its followers to store a new log start.
const trimWait = 30 * time.Second

// Trim deletes the records of a partition below an offset, of the topic that has the name when the call begins. The
// offset -1 stands for the oldest record, so nothing goes.
func (c Caller) Trim(ctx context.Context, before Position) error {
	if before.Offset < -1 {
		return errorf(ErrInvalid, "the offset %d is below -1", before.Offset)
	}
	before.Offset = max(before.Offset, 0) // to DeleteRecords, -1 means all records

	t, err := c.topic(ctx, before.Topic)
	if err != nil {
		return err
	}

	tried := false
	err = c.c.retry(ctx, func() *Error {
		addr, err := c.checkTrim(ctx, t.ID, before)
		if err != nil {
			return err
		}

		err = c.deleteRecords(ctx, addr, t.ID, before)
		if err.is(ErrStorage) {
			err.retriable = false
		}

		// A leader that fails to store the new start, or to replicate it, may have applied it.
		if err != nil {
			leaderFailed := err.Code != nil && (err.retriable || err.is(ErrStorage))
			tried = tried || err.sent || leaderFailed
		}
		return err
	})

	if err != nil && tried && !err.is(ErrNotFound) {
		return err.unknown("the records may be deleted")
	}
	return err.orNil()
}

// checkTrim returns the partition's leader if the topic is still the one with that id, and has only decided records
// below the offset. DeleteRecords itself would take the first records of an open transaction, whose rest could then
// commit. A transaction that begins later lies above the stable offset, so the check cannot go stale.
func (c Caller) checkTrim(ctx context.Context, id [16]byte, before Position) (leader string, _ *Error) {
	r, err := c.freshRoute(ctx, before.Topic)
	if err != nil {
		return "", err
	}
	if r.ID != id {
		return "", errorf(ErrNotFound, "topic %q was deleted meanwhile; the new one of that name is not trimmed", r.Name)
	}
	if leader, err = r.leader(before.Partition); err != nil {
		return "", err
	}

	found, err := c.bounds(ctx, leader, r.Name, []int32{before.Partition})
	if err != nil {
		return "", err
	}
	switch b := found[0]; {
	case before.Offset > b.End:
		err = errorf(ErrOutOfRange, "partition %d of topic %q ends at offset %d, before %d; nothing was deleted",
			before.Partition, r.Name, b.End, before.Offset)
		err.Start, err.End = b.Start, b.End
	case before.Offset > max(b.Stable, b.Start):
		err = errorf(ErrRejected, "partition %d of topic %q has an open transaction from offset %d, which would lose "+
			"records; nothing was deleted. Trim up to there", before.Partition, r.Name, b.Stable)
	}
	return leader, err
}

func (c Caller) deleteRecords(ctx context.Context, addr string, id [16]byte, before Position) *Error {
	t := kmsg.DeleteRecordsRequestTopic{Topic: before.Topic,
		Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: before.Partition, Offset: before.Offset}}}
	fronttag.AttachTopicID(&t.UnknownTags, id)
	got, err := c.send(ctx, addr, &kmsg.DeleteRecordsRequest{Version: 2,
		TimeoutMillis: int32(trimWait.Milliseconds()), Topics: []kmsg.DeleteRecordsRequestTopic{t}}, trimWait)
	if err != nil {
		return err
	}

	resp := got.(*kmsg.DeleteRecordsResponse)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		err = malformed("the partition")
		err.sent = true
		return err
	}

	code := resp.Topics[0].Partitions[0].ErrorCode
	reason := trimReasons[code]
	if fronttag.Marked(&resp.Topics[0].Partitions[0].UnknownTags) {
		reason = protect.Trim(before.Topic, before.Partition, before.Offset).Error()
	}
	return partitionError(code, &reason, before.Topic)
}

// trimReasons explains the codes whose own texts say little, since the response has no message.
var trimReasons = map[int16]string{
	kerr.InvalidTopicException.Code: "an internal topic cannot be trimmed",
	kerr.PolicyViolation.Code:       "it cannot be trimmed: its cleanup.policy lacks delete, or a mirror owns it",
}
