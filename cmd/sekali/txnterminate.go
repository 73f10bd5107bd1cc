package main

import (
	"context"
	"errors"
	"fmt"

	"sekali/internal/clock"
	"sekali/internal/front/fronttag"
	"sekali/internal/twophase"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type txnState = kmsg.DescribeTransactionsResponseTransactionState

// terminatedTxn is the JSON of txn terminate without a token. It has either Would or Outcome.
type terminatedTxn struct {
	txnResult
	Would      string            `json:"would,omitempty"`
	Started    int64             `json:"started_ms"`
	Partitions []topicPartitions `json:"partitions"`
}

// abortOpen is txn terminate for a transaction that is not prepared.
func (c *txnTerminateCmd) abortOpen(io streams) error {
	return c.withClient(func(ctx context.Context, cl *kgo.Client) error {
		open, err := describeUnprepared(ctx, cl, c.ID)
		if err != nil {
			return err
		}
		if open.State != "Ongoing" {
			return fmt.Errorf("%s has no open transaction: it is %s", cell(c.ID), open.State)
		}

		r := terminatedTxn{txnResult{ID: c.ID, Base64: exactName(c.ID)}, "abort", open.StartTimestamp, []topicPartitions{}}
		for _, t := range open.Topics {
			r.Partitions = append(r.Partitions, topicPartitions{t.Topic, t.Partitions})
		}

		verb, hint := "would abort", "Nothing was changed; add --execute.\n"
		if c.Execute {
			if err := abortTransaction(ctx, cl, open); err != nil {
				return err
			}
			r.Would, r.Outcome = "", "aborted"
			verb, hint = "aborted", ""
		}

		if c.JSON {
			return printJSON(io.out, r)
		}
		_, err = fmt.Fprintf(io.out, "%s the transaction of %s, open for %v, in %s\n%s", verb, cell(c.ID), age(r.Started),
			(&preparedTxn{Partitions: r.Partitions}).where(), hint)
		return err
	})
}

// describeUnprepared returns the state of an id, or an error if its transaction is prepared.
func describeUnprepared(ctx context.Context, cl *kgo.Client, id string) (*txnState, error) {
	resp, err := (&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{id}}).RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	if len(resp.TransactionStates) != 1 || resp.TransactionStates[0].ErrorCode == kerr.TransactionalIDNotFound.Code {
		return nil, fmt.Errorf("%s: no such transactional id; see: sekali txn list", cell(id))
	}

	st := &resp.TransactionStates[0]
	if token := twophase.MarkOf(&st.UnknownTags).Token; !token.IsZero() {
		return nil, fmt.Errorf("the transaction of %s is prepared as %s, and its database may have committed: start its "+
			"program, or look the token up in the database and give --token with --commit or --abort", cell(id), token)
	}
	return st, kerr.ErrorForCode(st.ErrorCode)
}

// abortTransaction returns nil once the coordinator has decided to abort. InitProducerId names the epoch and the start
// that were seen, so the coordinator rejects it if a commit or a prepare came first.
func abortTransaction(ctx context.Context, cl *kgo.Client, open *txnState) error {
	id := open.TransactionalID
	req := &kmsg.InitProducerIDRequest{TransactionalID: &id, ProducerID: open.ProducerID,
		ProducerEpoch: open.ProducerEpoch, TransactionTimeoutMillis: open.TimeoutMillis}
	fronttag.AttachStart(&req.UnknownTags, open.StartTimestamp)

	for {
		coordinator := kadm.NewClient(cl).FindTxnCoordinators(ctx, id)[id]
		err := coordinator.Err
		if err == nil {
			err = sendAbort(ctx, cl.Broker(int(coordinator.NodeID)), req)
		}
		if err == nil {
			return nil
		}

		code, rejected := errors.AsType[*kerr.Error](err)
		final := rejected && !code.Retriable &&
			!errors.Is(err, kerr.ConcurrentTransactions) && !errors.Is(err, kerr.ProducerFenced)
		if errors.Is(err, errOldCoordinator) || final {
			return fmt.Errorf("terminate %s: %w", cell(id), err)
		}

		// The abort may have begun all the same, by an attempt whose response was lost.
		clock.SleepUnless(clock.Real(), listPause, ctx.Done())
		now, err := describeUnprepared(ctx, cl, id)
		if err != nil {
			return err
		}

		same := now.StartTimestamp == open.StartTimestamp
		switch {
		case same && (now.State == "PrepareAbort" || now.State == "CompleteAbort"):
			return nil
		case same && (now.State == "PrepareCommit" || now.State == "CompleteCommit"):
			return fmt.Errorf("the producer of %s committed the transaction first", cell(id))
		case !same || now.State == "Empty":
			return fmt.Errorf("the transaction of %s has ended, but the id has moved on to %s, which hides whether it "+
				"was aborted or committed first", cell(id), now.State)
		}
	}
}

var errOldCoordinator = errors.New("the coordinator cannot end one given transaction; finish the upgrade, " +
	"restart the producer or wait for the transaction's timeout")

// sendAbort sends req only to a node that knows its tag. Any other would fence the producer even after a commit, and
// so hide that commit from it.
func sendAbort(ctx context.Context, node kmsg.Requestor, req *kmsg.InitProducerIDRequest) error {
	probe := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{*req.TransactionalID}}
	fronttag.Mark(&probe.UnknownTags)
	if known, err := probe.RequestWith(ctx, node); err != nil {
		return err
	} else if !fronttag.Marked(&known.UnknownTags) {
		return errOldCoordinator
	}

	resp, err := req.RequestWith(ctx, node)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}
