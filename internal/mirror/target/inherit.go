package target

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
	"sekali/internal/twophase"
)

// Prepared is a transaction that was prepared on the source.
type Prepared struct {
	ID         string
	Token      twophase.Token
	Partitions []Partition                     // where it is open
	Offsets    map[string]map[Partition]Offset // that it commits, by group
}

// Inherit makes a transaction the prepared one of its id on the target. It cannot be recovered until FinishInheriting.
// Both may be repeated.
func (w *Writer) Inherit(ctx context.Context, t Prepared) error {
	_, err := w.inherit(ctx, t, false)
	return err
}

// StageOffsets adds its offsets to an inherited transaction. They override what the groups have committed before.
func (w *Writer) StageOffsets(ctx context.Context, t Prepared) error {
	if finished, err := w.inherit(ctx, t, false); finished || err != nil {
		return err
	}

	for group, offsets := range t.Offsets {
		if err := w.stage(ctx, t, group, offsets); err != nil {
			return err
		}
	}
	return nil
}

// FinishInheriting fences the producer that has prepared a transaction, and leaves the outcome to the next recover.
func (w *Writer) FinishInheriting(ctx context.Context, t Prepared) error {
	_, err := w.inherit(ctx, t, true)
	return err
}

// inherit reports whether an earlier call has finished the inheritance.
func (w *Writer) inherit(ctx context.Context, t Prepared, finish bool) (finished bool, err error) {
	asked := fronttag.Inheritance{Token: t.Token.String(), Partitions: map[string][]int32{}, Finish: finish}
	for _, p := range t.Partitions {
		asked.Partitions[p.Topic] = append(asked.Partitions[p.Topic], p.Partition)
	}
	for group := range t.Offsets {
		asked.Groups = append(asked.Groups, []byte(group))
	}

	// With the producer id -1, a node that skips the tags rejects the request and ends nothing.
	req := &kmsg.EndTxnRequest{TransactionalID: t.ID, ProducerID: -1, ProducerEpoch: -1}
	asked.Attach(&req.UnknownTags)
	resp, err := w.send(ctx, w.c.kafka, req)
	if err != nil {
		return false, err
	}

	switch code := resp.(*kmsg.EndTxnResponse).ErrorCode; code {
	case kerr.ProducerFenced.Code:
		return true, nil
	case kerr.InvalidTxnState.Code:
		return false, errorOf(code, new("the transactional id has another open transaction on the target"))
	case kerr.InvalidProducerIDMapping.Code, kerr.TransactionalIDAuthorizationFailed.Code:
		return false, errorOf(code, new("upgrade every node of the target, and grant ClusterAction"))
	default:
		return false, transactionError(code)
	}
}

func (w *Writer) stage(ctx context.Context, t Prepared, group string, offsets map[Partition]Offset) error {
	r, err := w.c.routesTo(ctx, slices.Collect(maps.Keys(offsets)))
	if err != nil {
		return err
	}

	req := &kmsg.TxnOffsetCommitRequest{TransactionalID: t.ID, Group: group, Generation: -1,
		ProducerID: t.Token.PID, ProducerEpoch: t.Token.Epoch}
	for p, o := range offsets {
		staged := kmsg.TxnOffsetCommitRequestTopicPartition{Partition: p.Partition, Offset: o.Offset, LeaderEpoch: -1,
			Metadata: new(o.Metadata)}
		req.Topics = append(req.Topics, kmsg.TxnOffsetCommitRequestTopic{Topic: p.Topic, TopicID: r.ids[p.Topic],
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{staged}})
	}

	resp, err := w.send(ctx, w.c.kafka, req)
	if err != nil {
		return err
	}

	topics := resp.(*kmsg.TxnOffsetCommitResponse).Topics
	if len(topics) < len(req.Topics) {
		return errIncomplete
	}
	for _, topic := range topics {
		for _, p := range topic.Partitions {
			if p.ErrorCode != 0 {
				return needs("Read on the group and its topics", transactionError(p.ErrorCode))
			}
		}
	}
	return nil
}

// transactionError returns nil for the code 0. It is not errorOf, for which PRODUCER_FENCED concerns the mirror.
func transactionError(code int16) error {
	if code == kerr.ConcurrentTransactions.Code { // it passes, although package kerr does not call it retriable
		return errors.New("the transaction's coordinator on the target is busy")
	}
	return kerr.ErrorForCode(code)
}
