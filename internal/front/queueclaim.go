package front

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
	"sekali/internal/share"
	"sekali/internal/twophase"
)

// ErrUncommitted is why a queue rejects every claim.
var ErrUncommitted = errors.New("it may deliver records of aborted transactions; set its share.isolation.level to " +
	"read_committed")

// Accept claims deliveries for the transaction: their records are done if it commits, and return if it aborts. Like
// any step that fails, a claim that is rejected or gets no response keeps the transaction from committing.
func (tx *Tx) Accept(ctx context.Context, receipts ...Receipt) error {
	return tx.accept(ctx, share.ClaimMember, receipts)
}

// AcceptDead is Accept for records that wait for their dead letters. It needs one of a node's own transactions.
func (tx *Tx) AcceptDead(ctx context.Context, receipts ...Receipt) error {
	return tx.accept(ctx, share.DeadMember, receipts)
}

// AcceptLetters is Accept for open letters, which the commit closes.
func (tx *Tx) AcceptLetters(ctx context.Context, receipts ...Receipt) error {
	return tx.accept(ctx, share.LetterMember, receipts)
}

func (tx *Tx) accept(ctx context.Context, member string, receipts []Receipt) error {
	t := tx.t
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.usable(); err != nil {
		return err
	}

	all, err := gather(receipts)
	if len(all) > 0 {
		t.begun = true
		if member == share.ClaimMember {
			t.receipts = append(t.receipts, receipts...)
			t.taker = tx.caller
		}
		err = tx.caller.claim(ctx, &t.w.producer, claimKind{member: member}, all, &t.filled)
	}
	return t.doom(err).orNil()
}

// claim stages receipts in a producer's transaction. A request has one group, and each partition once. It sets filled
// if an attempt may have staged some.
func (c Caller) claim(ctx context.Context, by *producer, kind claimKind, all []held, filled *bool) *Error {
	for len(all) > 0 {
		n := 1
		for n < len(all) && all[n].Group == all[0].Group && all[n].TP != all[n-1].TP {
			n++
		}

		if err := c.claimTogether(ctx, by, kind, all[:n], filled); err != nil {
			return err
		}
		all = all[n:]
	}
	return nil
}

// claimTogether stages receipts of one group, each of another partition, with one request. Of the partitions' errors it
// prefers ErrDenied.
func (c Caller) claimTogether(ctx context.Context, by *producer, kind claimKind, all []held, filled *bool) *Error {
	key := groupKey(all[0].Group)
	req := &kmsg.TxnOffsetCommitRequest{Version: 6, TransactionalID: *by.txnID, ProducerID: by.pid,
		ProducerEpoch: by.epoch, Group: key.name, MemberID: kind.member, Generation: 1}
	if kind.trial {
		fronttag.Mark(&req.UnknownTags)
	}

	for i, h := range all {
		if i == 0 || h.ID != all[i-1].ID {
			req.Topics = append(req.Topics, kmsg.TxnOffsetCommitRequestTopic{TopicID: h.ID})
		}
		p := kmsg.TxnOffsetCommitRequestTopicPartition{Partition: h.Partition, LeaderEpoch: -1,
			Metadata: new(share.FormatReceipts(h.spans))}
		fronttag.Lease{Incarnation: h.Incarnation}.Attach(&p.UnknownTags)
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}

	err := c.c.retry(ctx, func() *Error {
		err := coordinate(ctx, c, key, req, func(resp *kmsg.TxnOffsetCommitResponse) (err *Error) {
			partitions := 0
			for _, t := range resp.Topics {
				for _, p := range t.Partitions {
					partitions++
					if !err.is(ErrDenied) {
						err = cmp.Or(key.error(p.ErrorCode), err)
					}
				}
			}
			if err == nil && partitions != len(all) {
				return malformed("a partition")
			}
			return err
		})
		*filled = *filled || !err.is(ErrFenced)
		return err
	})

	switch {
	case err.hasCode(kerr.IllegalGeneration, kerr.GroupIDNotFound, kerr.UnknownMemberID), err.is(ErrNotFound):
		return lockLost(key.name)
	case err.hasCode(kerr.InvalidRequest):
		err.Message = fmt.Sprintf("queue %.300q", key.name)
		err.Cause = ErrUncommitted
	}
	return err
}

// PrepareAccepting prepares the open transaction of another producer, and claims deliveries for it.
//
// Only prepare proves that the transaction is the caller's, so the claim follows it. No token is returned without the
// claim, and a transaction whose token is not stored aborts at the next recovery.
func (c Caller) PrepareAccepting(ctx context.Context, id string, owner twophase.Claim,
	receipts []Receipt) (twophase.Token, error) {
	all, failed := gather(receipts)
	for i := 0; failed == nil && i < len(all); i++ {
		if i == 0 || all[i].Group != all[i-1].Group {
			failed = c.addGroup(ctx, txnKey(id), all[i].Group) // a prepared transaction takes no new group
		}
	}
	if failed != nil {
		return twophase.Token{}, failed
	}

	token, err := c.TwoPhase().Prepare(ctx, id, owner)
	if err != nil {
		return twophase.Token{}, err
	}

	by := &producer{pid: token.PID, epoch: token.Epoch, txnID: &id}
	failed = c.claim(ctx, by, claimKind{member: share.ClaimMember}, all, new(bool))
	if failed == nil {
		return token, nil
	}

	// This fences the producer, which could else commit without the claim. An abort would be wrong if the request is a
	// late duplicate, and the token has been stored.
	if !Temporary(failed) {
		if _, _, err := c.TwoPhase().Recover(ctx, id); err != nil {
			return twophase.Token{}, err
		}
	}
	return twophase.Token{}, failed
}

// addGroup registers a group with the open transaction of an id. It opens none: after a timeout, an empty transaction
// would be prepared in place of the one that had the output.
func (c Caller) addGroup(ctx context.Context, key coordinatorKey, group string) *Error {
	describe := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{key.name}}
	return c.c.retry(ctx, func() *Error {
		return coordinate(ctx, c, key, describe, func(resp *kmsg.DescribeTransactionsResponse) *Error {
			if len(resp.TransactionStates) != 1 {
				return malformed("the transaction")
			}

			now := &resp.TransactionStates[0]
			if err := key.error(now.ErrorCode); err != nil && !err.hasCode(kerr.TransactionalIDNotFound) {
				return err
			}
			if now.State != "Ongoing" {
				return nil // prepare says why
			}

			add := &kmsg.AddOffsetsToTxnRequest{Version: 3, TransactionalID: key.name, ProducerID: now.ProducerID,
				ProducerEpoch: now.ProducerEpoch, Group: group}
			return coordinate(ctx, c, key, add, func(r *kmsg.AddOffsetsToTxnResponse) *Error { return key.error(r.ErrorCode) })
		})
	})
}
