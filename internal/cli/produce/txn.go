package produce

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/base/shell"
)

func millis(d time.Duration) int32 { return int32(min(d.Milliseconds(), math.MaxInt32)) }

// enlist gets a producer id if one is needed, and adds the partitions to the transaction if there is one.
func (p *producer) enlist(ctx context.Context, partitions []int32) error {
	if p.id < 0 && p.Acks == -1 {
		if err := retry(ctx, func() error { return p.initProducer(ctx) }); err != nil {
			return err
		}
	}
	if p.TransactionalID == "" {
		return nil
	}

	topic := kmsg.AddPartitionsToTxnRequestTopic{Topic: p.Topic}
	for _, partition := range partitions {
		if !p.inTxn[partition] {
			p.inTxn[partition] = true
			topic.Partitions = append(topic.Partitions, partition)
		}
	}
	if len(topic.Partitions) == 0 {
		return nil
	}

	return retry(ctx, func() error {
		req := kmsg.NewPtrAddPartitionsToTxnRequest()
		req.TransactionalID = p.TransactionalID
		req.ProducerID, req.ProducerEpoch = p.id, p.epoch
		req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{topic}
		resp, err := req.RequestWith(ctx, p.cl)
		if err != nil {
			return err
		}

		// OPERATION_NOT_ATTEMPTED only says that another partition has failed, so any other error replaces it.
		for _, t := range resp.Topics {
			for _, r := range t.Partitions {
				if r.ErrorCode != 0 && (err == nil || errors.Is(err, kerr.OperationNotAttempted)) {
					err = kerr.ErrorForCode(r.ErrorCode)
				}
			}
		}
		return err
	})
}

func (p *producer) initProducer(ctx context.Context) error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.ProducerID, req.ProducerEpoch = -1, -1
	if p.TransactionalID != "" {
		req.TransactionalID, req.TransactionTimeoutMillis = &p.TransactionalID, millis(p.TransactionTimeout)
	}
	resp, err := req.RequestWith(ctx, p.cl)
	if err != nil {
		return err
	}

	switch code := kerr.TypedErrorForCode(resp.ErrorCode); code {
	case nil:
		p.id, p.epoch = resp.ProducerID, resp.ProducerEpoch
		p.sequence = map[int32]int32{}
		return nil
	case kerr.InvalidTransactionTimeout:
		return &rejection{code, fmt.Sprintf("--transaction-timeout %v is above the broker's transaction.max.timeout.ms",
			p.TransactionTimeout)}
	case kerr.TransactionalIDAuthorizationFailed:
		return &rejection{code, fmt.Sprintf("no ACL allows the transactional id %q; name another with --transactional-id",
			p.TransactionalID)}
	case kerr.ClusterAuthorizationFailed:
		return &rejection{code, "no ACL allows this user to write to any topic; see: sekali acl list"}
	default:
		return code
	}
}

// endTransaction commits, or aborts if there is a cause to, and records the outcome.
func (p *producer) endTransaction(ctx context.Context, cause error) error {
	var err error
	lost := false // the response to an attempt, which may have committed
	if len(p.inTxn) > 0 {
		ctx, cancel := context.WithTimeout(ctx, p.Timeout)
		defer cancel()
		err = retry(ctx, func() error {
			req := kmsg.NewPtrEndTxnRequest()
			req.TransactionalID = p.TransactionalID
			req.ProducerID, req.ProducerEpoch = p.id, p.epoch
			req.Commit = cause == nil

			// Sent to the coordinator by hand, because the client's own retries would hide a lost response.
			coordinator, err := p.coordinator(ctx)
			if err != nil {
				return err
			}
			resp, err := req.RequestWith(ctx, coordinator)
			if err == nil {
				err = kerr.ErrorForCode(resp.ErrorCode)
			}
			if err != nil && transient(err) {
				lost = true
			}
			return err
		})
	}

	switch {
	case cause != nil && (fenced(err) || errors.Is(err, kerr.InvalidProducerIDMapping)):
		p.result.Transaction = p.fencedOutcome(ctx)
		return cause
	case cause != nil && err != nil:
		p.result.Transaction = Abandoned
		return cause
	case cause != nil:
		p.result.Transaction = Aborted
		return cause
	case err == nil:
		p.result.Transaction = Committed
		return nil
	}

	// The commit has failed. Being fenced says that it did not happen only if no earlier response was lost.
	if fenced(err) && !lost {
		p.result.Transaction = p.fencedOutcome(ctx)
		return fmt.Errorf("commit: %w; %s", err, p.fencedText())
	}
	p.result.Transaction = Undecided
	return fmt.Errorf("commit: %w; see: %s", err, shell.Command("sekali txn describe", p.TransactionalID))
}

// fencedOutcome asks what became of a transaction that this producer has not committed and can no longer end. A timeout
// or a successor aborts it and raises the epoch. A prepared one keeps its epoch until it is decided, and the decision
// retires its producer id.
func (p *producer) fencedOutcome(ctx context.Context) Outcome {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()

	all, err := kadm.NewClient(p.cl).DescribeTransactions(ctx, p.TransactionalID)
	now, found := all[p.TransactionalID]
	if err != nil || !found || now.Err != nil || now.ProducerID != p.id || now.ProducerEpoch <= p.epoch {
		return Taken
	}
	if now.ProducerEpoch == p.epoch+1 && strings.HasSuffix(now.State, "Commit") { // decided, and not yet retired
		return Taken
	}
	return Aborted
}

func (p *producer) coordinator(ctx context.Context) (*kgo.Broker, error) {
	found := kadm.NewClient(p.cl).FindTxnCoordinators(ctx, p.TransactionalID)[p.TransactionalID]
	return p.cl.Broker(int(found.NodeID)), found.Err
}

func fenced(err error) bool {
	return errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidProducerEpoch) ||
		errors.Is(err, kerr.InvalidTxnState)
}

func (p *producer) fencedText() string {
	return fmt.Sprintf("the transaction took longer than %v (--transaction-timeout), or another producer has taken "+
		"its transactional id", p.TransactionTimeout)
}
