package front

import (
	"context"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// wasAborted reports whether a transaction that this Writer failed to end has certainly aborted. A timeout or a
// successor aborts it and raises the epoch. A prepared one keeps its epoch until it is decided, and the decision
// retires its producer id.
func (w *Writer) wasAborted(ctx context.Context) (aborted bool) {
	req := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{w.key.name}}
	err := w.caller.c.retry(ctx, func() *Error {
		return coordinate(ctx, w.caller, w.key, req, func(resp *kmsg.DescribeTransactionsResponse) *Error {
			if len(resp.TransactionStates) != 1 {
				return malformed("the transaction")
			}

			now, p := resp.TransactionStates[0], &w.producer
			// A commit raises the epoch too, by one, and only the state tells it from an abort.
			committing := now.ProducerEpoch == p.epoch+1 && strings.HasSuffix(now.State, "Commit")
			aborted = now.ProducerID == p.pid && now.ProducerEpoch > p.epoch && !committing
			return w.key.error(now.ErrorCode)
		})
	})
	return err == nil && aborted
}

// unconfirmed is the error of a transaction whose abort failed, so that another program may commit it. It matches the
// cause too, and ErrFenced if the abort does.
func unconfirmed(cause error, abort *Error) *Error {
	if abort.is(ErrFenced) && !errors.Is(cause, ErrFenced) {
		cause = &Error{Kind: ErrFenced, Cause: cause}
	}
	return &Error{Kind: ErrUnknownOutcome, Cause: cause,
		Message: "the abort was not confirmed; the transaction commits only if another program has prepared it"}
}
