package front

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/twophase"
)

const (
	// ownTimeout is the timeout of a node's own transactions.
	ownTimeout = 10 * time.Second
	// abortWait is how long an abort is tried, also after the caller's context has ended.
	abortWait = 2 * time.Second
)

// Writer is the producer of a transactional id. Its transactions run one after another.
type Writer struct {
	turn    chan struct{} // holds an element while a transaction runs; it guards the rest
	caller  Caller
	key     coordinatorKey
	timeout time.Duration
	claim   twophase.Claim // 0: not from Recover
	own     bool           // one of the node's ReservedIDs

	producer producer
	owed     *bool  // a commit (true) or abort that got no response
	stale    bool   // the epoch has ended, by a timeout or by a successor
	ended    *Error // of every later transaction
}

func (c Caller) newWriter(id string, timeout time.Duration) *Writer {
	return &Writer{turn: make(chan struct{}, 1), caller: c, key: txnKey(id), timeout: timeout,
		producer: producer{pid: -1, epoch: -1, txnID: &id}}
}

// Writer fences the producer that had a transactional id, and aborts its open transaction. It waits while that is
// prepared.
func (c Caller) Writer(ctx context.Context, id string, timeout time.Duration) (*Writer, error) {
	w := c.newWriter(id, timeout)
	if _, err := w.init(ctx); err != nil {
		if err.hasCode(kerr.ConcurrentTransactions) {
			err.Message += " (if the id has a prepared transaction, use Recover)"
		}
		return nil, err
	}
	return w, nil
}

// init gets the next epoch. repeated: an attempt without a response may have got one before.
func (w *Writer) init(ctx context.Context) (repeated bool, _ *Error) {
	err := w.caller.c.retry(ctx, func() *Error {
		err := w.caller.initProducer(ctx, &w.producer, int32(w.timeout.Milliseconds()))
		repeated = repeated || mayHaveHappened(err)
		return err
	})
	return repeated, err
}

// mayHaveHappened reports whether a coordinator may have done what it responded to with err.
func mayHaveHappened(err *Error) bool {
	return err != nil && (err.sent || err.hasCode(kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.RequestTimedOut))
}

// TwoPhase returns the three calls of prepared transactions.
func (c Caller) TwoPhase() twophase.Client { return twophase.Client{Via: c, Clock: c.c.clk} }

// twoPhaseError gives the error of one of those calls a kind.
func twoPhaseError(err error, id string) error {
	if rejected, ok := errors.AsType[*twophase.Error](err); ok {
		return codeError(rejected.Code.Code, &rejected.Reason, "transactional id", id)
	}
	return err
}

// Recover returns a Writer that can prepare. It first decides a transaction that the id has left prepared: that commits
// if stored returns its token. stored must fence earlier instances in the database, and may be called more than once.
func (c Caller) Recover(ctx context.Context, id string, timeout time.Duration,
	stored func(context.Context) (twophase.Token, error)) (*Writer, error) {
	for {
		claim, kept, err := c.TwoPhase().Recover(ctx, id)
		if err != nil {
			return nil, twoPhaseError(err, id)
		}
		token, err := stored(ctx)
		if err != nil {
			return nil, err
		}

		if !kept.IsZero() {
			if err := c.TwoPhase().Complete(ctx, id, kept, kept == token); err != nil {
				return nil, twoPhaseError(err, id)
			}
		}

		w := c.newWriter(id, timeout)
		w.claim = claim
		switch repeated, err := w.init(ctx); {
		case err != nil:
			return nil, err
		case !repeated: // else the claim may be void: it holds for exactly one InitProducerId
			return w, nil
		}
	}
}

// Transact runs fn in a transaction with one of the node's own ids, which times out after 10 s. It needs a client of a
// node in this process. If the id has expired since its last use, the first step fails and fn runs a second time.
func (c Caller) Transact(ctx context.Context, fn func(*Tx) error) error {
	if c.c.local == nil {
		return errorf(ErrInvalid, "only a node has transactional ids of its own")
	}

	lent, failed := c.c.writers.borrow(ctx, c.c)
	if failed != nil {
		return failed
	}
	defer c.c.writers.giveBack(lent)

	c.as.Reserved = true

	// The Writer of the last use serves again if it has left nothing open. If its id turns out to have expired before the
	// transaction held anything, fn can safely run again with a new one.
	if w := lent.item; w != nil && w.owed == nil && !w.stale && w.ended == nil {
		w.caller = c
		filled := false
		err := w.Transact(ctx, func(tx *Tx) error {
			defer func() { filled = tx.t.filled }()
			return fn(tx)
		})
		if filled || !w.stale {
			return err
		}
	}

	w := c.newWriter(fmt.Sprintf("%s%d.%d", ReservedIDs, c.c.local.Node, lent.n), ownTimeout)
	if _, err := w.init(ctx); err != nil {
		return err
	}
	w.own = true
	lent.item = w
	return w.Transact(ctx, fn)
}

// Transact runs fn once. It commits if fn returns nil and no step has failed, and aborts otherwise, also on a panic.
// After Tx.Prepare it aborts nothing: a failure is ErrInDoubt and ends the Writer.
func (w *Writer) Transact(ctx context.Context, fn func(*Tx) error) error {
	if err := w.awaitTurn(ctx); err != nil {
		return err
	}
	defer func() { <-w.turn }()

	if err := w.ready(ctx); err != nil {
		return err
	}

	t := &transaction{w: w}
	if err := w.caller.c.running.begin(t); err != nil {
		return err
	}
	defer w.caller.c.running.end(t)

	returned := false
	defer func() {
		if !returned {
			t.close()
			_ = t.fail(ctx, errors.New("the function panicked"))
		}
	}()
	err := fn(&Tx{t, w.caller})
	returned = true

	t.close()
	if err == nil {
		err = t.failed.orNil()
	}
	if err == nil {
		err = t.commit(ctx).orNil()
	}
	if err != nil {
		return t.fail(ctx, err)
	}
	return nil
}

// awaitTurn waits until no other transaction of the Writer runs. It gives up when the function of that transaction has
// run for the whole timeout, because the caller may be inside it.
func (w *Writer) awaitTurn(ctx context.Context) *Error {
	select {
	case w.turn <- struct{}{}:
		return nil
	default:
	}

	c := w.caller.c
	for {
		left := w.timeout - c.running.age(w, c.clk.Mono())
		if left <= 0 {
			return errorf(ErrPending, "the function of another transaction of %q has run for its whole timeout of %v; "+
				"if that function makes this call, pass its Tx on instead", w.key.name, w.timeout)
		}

		over := make(chan struct{})
		timer := c.clk.AfterFunc(left, func() { close(over) })
		select {
		case w.turn <- struct{}{}:
			timer.Stop()
			return nil
		case <-ctx.Done():
			timer.Stop()
			return &Error{Kind: ErrUnavailable, Message: "another transaction of this Writer runs", Cause: ctx.Err()}
		case <-over:
		}
	}
}

// ready finishes what the last transaction has left.
func (w *Writer) ready(ctx context.Context) *Error {
	if w.ended != nil {
		return w.ended
	}
	if err := w.caller.c.ended(ctx); err != nil {
		return err
	}

	// A commit or abort that got no response is repeated first.
	if w.owed != nil {
		if _, err := w.end(ctx, *w.owed); w.owed != nil {
			return err
		}
	}

	// A stale Writer asks for the next epoch. It names its own, so if there is a successor it fails and fences nobody.
	if w.stale {
		_, err := w.init(ctx)
		if err.is(ErrFenced) {
			w.ended = errorf(ErrFenced, "another writer has taken the transactional id %q", w.key.name)
			return w.ended
		}
		w.stale = err != nil
		return err
	}
	return nil
}

// end commits or aborts. uncertain: an attempt may have done so although the error says otherwise.
func (w *Writer) end(ctx context.Context, commit bool) (uncertain bool, _ *Error) {
	p, uncertain := &w.producer, w.owed != nil
	req := &kmsg.EndTxnRequest{Version: 5, TransactionalID: w.key.name, ProducerID: p.pid, ProducerEpoch: p.epoch,
		Commit: commit}
	err := w.caller.c.retry(ctx, func() *Error {
		err := coordinate(ctx, w.caller, w.key, req, func(resp *kmsg.EndTxnResponse) *Error {
			if resp.ErrorCode == 0 {
				p.pid, p.epoch = resp.ProducerID, resp.ProducerEpoch
				clear(p.sequences)
			}
			return w.key.error(resp.ErrorCode)
		})
		uncertain = uncertain || mayHaveHappened(err)
		return err
	})

	// An end that has failed is owed to the next transaction. If a commit surely did not happen, its abort is owed.
	w.owed = nil
	if err.is(ErrFenced) {
		w.stale = true
	} else if err != nil {
		w.owed = new(commit && uncertain)
	}
	return uncertain, err
}
