package twophase

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/clock"
)

// The pause before a call is repeated doubles from the first to the last.
const (
	pauseFirst = 10 * time.Millisecond
	pauseLast  = 500 * time.Millisecond
)

// Client makes the three calls. It repeats one that met a retriable error code or could not connect, until its context
// ends.
type Client struct {
	Via   kmsg.Requestor // sends an EndTxn to the coordinator of its transactional id
	Clock clock.Clock    // nil: the machine's
}

// Error is a call that the broker rejected.
type Error struct {
	Code   *kerr.Error
	Reason string
}

// Error gives the code's name and the reason.
func (e *Error) Error() string {
	if e.Reason == "" {
		return e.Code.Error()
	}
	return e.Code.Message + ": " + e.Reason
}

// Unwrap returns the code.
func (e *Error) Unwrap() error { return e.Code }

// Recover fences the producer of the id and aborts its open transaction, unless that is prepared: then it is kept, and
// its token returned.
func (c Client) Recover(ctx context.Context, txnID string) (Claim, Token, error) {
	r, err := c.do(ctx, txnID, Call{Op: Recover})
	return r.Claim, r.Token, err
}

// Prepare takes the timeout from the open transaction of the id. A repeat returns the same token.
func (c Client) Prepare(ctx context.Context, txnID string, claim Claim) (Token, error) {
	r, err := c.do(ctx, txnID, Call{Op: Prepare, Claim: claim})
	return r.Token, err
}

// Complete decides the prepared transaction that token names, and fences its producer. A repeat succeeds.
func (c Client) Complete(ctx context.Context, txnID string, token Token, commit bool) error {
	_, err := c.do(ctx, txnID, Call{Op: Complete, Token: token, Commit: commit})
	return err
}

func (c Client) do(ctx context.Context, txnID string, call Call) (Result, error) {
	if c.Clock == nil {
		c.Clock = clock.Real()
	}

	for pause := pauseFirst; ; pause = min(2*pause, pauseLast) {
		r, again, err := c.try(ctx, txnID, call)
		if !again {
			return r, err
		}
		if !clock.SleepUnless(c.Clock, pause, ctx.Done()) {
			return Result{}, fmt.Errorf("%w; the last response was %w", ctx.Err(), err)
		}
	}
}

func (c Client) try(ctx context.Context, txnID string, call Call) (r Result, again bool, err error) {
	resp, err := call.Request(txnID).RequestWith(ctx, c.Via)
	if err != nil {
		// A dead coordinator is named until it is fenced, and franz-go dials it only a few times.
		op, ok := errors.AsType[*net.OpError](err)
		return Result{}, ok && op.Op == "dial", err
	}

	r, rejected := outcome(resp)
	if rejected != nil {
		return Result{}, rejected.Code.Retriable || rejected.Code == kerr.ConcurrentTransactions, rejected
	}
	return r, false, nil
}

func outcome(resp *kmsg.EndTxnResponse) (Result, *Error) {
	r, known := ResultOf(resp)
	code := kerr.TypedErrorForCode(resp.ErrorCode)
	switch {
	case !known && (code == nil || code == kerr.InvalidProducerIDMapping):
		return r, &Error{kerr.UnsupportedVersion, "this broker does not support prepared transactions; upgrade it"}
	case code != nil:
		return r, &Error{code, r.Reason}
	}
	return r, nil
}
