package front

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
)

// The calls of this file name a topic by its id, so they never mix up the offsets of two topics with one name.

// Settled returns a group's offset, or -1, for each partition in which no open transaction has staged one.
func (c Caller) Settled(ctx context.Context, group string, t *Topic) (map[int32]int64, error) {
	asked := kmsg.OffsetFetchRequestGroupTopic{TopicID: t.ID}
	for p := range int32(len(t.Partitions)) {
		asked.Partitions = append(asked.Partitions, p)
	}
	req := &kmsg.OffsetFetchRequest{Version: 10, RequireStable: true, Groups: []kmsg.OffsetFetchRequestGroup{
		{Group: group, MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{asked}}}}

	key, offsets := groupKey(group), map[int32]int64{}
	err := c.c.retry(ctx, func() *Error {
		return coordinate(ctx, c, key, req, func(resp *kmsg.OffsetFetchResponse) *Error {
			clear(offsets)
			if len(resp.Groups) != 1 {
				return malformed("the group")
			}

			err := key.error(resp.Groups[0].ErrorCode)
			for _, topic := range resp.Groups[0].Topics {
				for _, p := range topic.Partitions {
					if p.ErrorCode != kerr.UnstableOffsetCommit.Code {
						offsets[p.Partition] = p.Offset
						err = cmp.Or(err, codeError(p.ErrorCode, nil, "topic", t.Name))
					}
				}
			}
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	return offsets, nil
}

// Move is a change of a group's offset in one partition. From is -1 for none.
type Move struct {
	Partition int32
	From, To  int64
}

// Claim is Advance for several partitions, without the wait. It returns those whose offsets are staged; in the others
// another transaction was first. If there are none, the error is ErrMoved.
func (tx *Tx) Claim(ctx context.Context, group string, topic *Topic, moves []Move) (map[int32]bool, error) {
	t, w := tx.t, tx.t.w
	key := groupKey(group)
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.usable(); err != nil {
		return nil, err
	}

	asked := kmsg.TxnOffsetCommitRequestTopic{TopicID: topic.ID}
	for _, m := range moves {
		p := kmsg.TxnOffsetCommitRequestTopicPartition{Partition: m.Partition, Offset: m.To, LeaderEpoch: -1}
		fronttag.AttachFrom(&p.UnknownTags, m.From)
		asked.Partitions = append(asked.Partitions, p)
	}

	req := &kmsg.TxnOffsetCommitRequest{Version: 6, TransactionalID: w.key.name, Group: group, Generation: -1,
		ProducerID: w.producer.pid, ProducerEpoch: w.producer.epoch, Topics: []kmsg.TxnOffsetCommitRequestTopic{asked}}
	t.begun, t.filled = true, true
	t.claimed = [2]string{group, topic.Name}

	won, attempts := map[int32]bool{}, 0
	err := tx.caller.c.retry(ctx, func() *Error {
		attempts++
		return coordinate(ctx, tx.caller, key, req, func(resp *kmsg.TxnOffsetCommitResponse) *Error {
			clear(won)
			if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != len(moves) {
				return malformed("a partition")
			}
			for _, p := range resp.Topics[0].Partitions {
				if err := key.error(p.ErrorCode); err == nil {
					won[p.Partition] = true
				} else if !err.is(ErrPending) && !err.is(ErrOutOfRange) {
					return err
				}
			}
			return nil
		})
	})

	// An earlier attempt may stage an offset that the last one did not get. A commit would then skip its records.
	maySkip := attempts > 1 && len(won) < len(moves)
	if err == nil && (len(won) == 0 || maySkip) {
		err = errorf(ErrMoved, "another transaction has moved group %q", group)
	}
	return won, t.doom(err).orNil()
}

// Step runs a step that sends no request. Like any other, it runs alone, and dooms the transaction if it fails.
func (tx *Tx) Step(step func() *Error) error {
	tx.t.mu.Lock()
	defer tx.t.mu.Unlock()
	if err := tx.t.usable(); err != nil {
		return err
	}
	return tx.t.doom(step()).orNil()
}

// Failed returns the error of the step that has doomed the transaction, or nil.
func (tx *Tx) Failed() error {
	tx.t.mu.Lock()
	defer tx.t.mu.Unlock()
	return tx.t.failed.orNil()
}

// Temporary reports whether a new transaction, of a new Writer, may succeed where a call has failed with err.
func Temporary(err error) bool {
	e, _ := errors.AsType[*Error](err)
	return e.is(ErrUnavailable) || e.is(ErrUnknownOutcome) || e.is(ErrFenced) || e.is(ErrPending) || e.is(ErrFull) ||
		e.is(ErrStorage) || e.hasCode(kerr.OutOfOrderSequenceNumber, kerr.UnknownProducerID)
}
