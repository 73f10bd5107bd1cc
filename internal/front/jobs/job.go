package jobs

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/share"
)

// Failure is an error of Config.Work that says what becomes of the record. Any other releases it.
type Failure struct {
	Ack   front.Ack
	Delay *time.Duration // of a release; nil: the queue's backoff
	Cause error          // may be nil
}

// Error is the text of the cause.
func (f *Failure) Error() string {
	if f.Cause == nil {
		return "the job gave no reason"
	}
	return f.Cause.Error()
}

// Unwrap returns the cause.
func (f *Failure) Unwrap() error { return f.Cause }

// job is the work on one delivery.
type job struct {
	*worker
	Delivery
}

func (j *job) run(ctx context.Context) {
	locked, unlock := context.WithCancelCause(j.reporting)
	defer unlock(nil)
	j.running.Go(func() { unlock(j.renew(locked)) })

	working, interrupt := context.WithCancelCause(ctx)
	defer interrupt(nil)
	defer context.AfterFunc(locked, func() { interrupt(context.Cause(locked)) })()
	working, cancel := context.WithTimeout(working, j.Timeout)
	defer cancel()

	// The record goes back at once, since a function that hangs may never return.
	givenBack := make(chan struct{})
	inTime := context.AfterFunc(working, func() {
		defer close(givenBack)
		defer unlock(nil)
		if ctx.Err() != nil {
			j.abandon()
		} else if locked.Err() == nil {
			j.fail(locked, fmt.Errorf("the job took longer than the worker's Timeout of %v", j.Timeout))
		} else {
			j.warnOf("sekali: a job has lost its lock", context.Cause(locked))
		}
	})
	outputs, err := j.call(working)
	switch {
	case working.Err() != nil || !inTime(): // even after nil: the function may have left its work undone
		<-givenBack
	case err != nil:
		j.fail(locked, err)
	default:
		j.finish(locked, outputs)
	}
}

// call makes an error of a panic, so that one bad record costs the other jobs no delivery.
func (j *job) call(ctx context.Context) (_ []Output, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
			j.warnOf("sekali: a job panicked", err, "stack", string(debug.Stack()))
		}
	}()
	return j.Work(ctx, j.Delivery)
}

// renew keeps the lock until ctx ends, or returns why it is lost. Only the broker's word counts, since a lock may
// outlast an outage. A queue that allows no renewals rejects them alike, so the job keeps the time that it was granted.
func (j *job) renew(ctx context.Context) error {
	for renewed := j.Clock.Mono(); clock.SleepUnless(j.Clock, j.Lock/3, ctx.Done()); {
		switch err := j.Caller.Acknowledge(ctx, front.Renew, j.Receipt); {
		case err == nil:
			renewed = j.Clock.Mono()
		case errors.Is(err, front.ErrClosed):
			j.stop(err)
		case !front.Temporary(err) && j.Clock.Mono()-renewed >= j.Lock:
			return err
		}
	}
	return nil
}

// finish commits the outcome of a job that has succeeded.
func (j *job) finish(ctx context.Context, outputs []Output) {
	err := j.commit(ctx, outputs)
	is := func(kind error) bool { return errors.Is(err, kind) }
	switch {
	case err == nil:
	case is(front.ErrLockLost), ctx.Err() != nil:
		j.warnOf("sekali: a job was not confirmed; its record returns unless it is done", err)
	case slices.ContainsFunc([]error{front.ErrDenied, front.ErrNotFound, front.ErrDedupOff, front.ErrClosed}, is),
		is(front.ErrUncommitted): // every other record would fail alike
		j.stop(err)
		j.abandon()
	default:
		j.fail(ctx, fmt.Errorf("the output cannot be stored: %w", err))
	}
}

// commit outlasts an outage. A repeat is safe after an unknown outcome too: of all claims of a record, one commits.
func (j *job) commit(ctx context.Context, outputs []Output) error {
	if len(outputs) == 0 {
		return j.retry(ctx, func() error { return j.Caller.Acknowledge(ctx, front.Accept, j.Receipt) })
	}
	by, timeout := j.borrow(), txnTimeout
	defer j.giveBack(by)
	return j.retry(ctx, func() error {
		err := j.open(ctx, by, timeout)
		if errors.Is(err, front.ErrInvalid) && timeout > txnTimeout { // past transaction.max.timeout.ms
			timeout /= 2
			err = j.open(ctx, by, timeout)
		}
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		if err = by.Transact(ctx, func(tx *front.Tx) error { return j.stage(ctx, tx, outputs) }); err != nil {
			by.Writer = nil
		}
		if ctx.Err() != nil {
			timeout = min(2*timeout, txnTimeoutMax)
		}
		return err
	})
}

// stage claims last. An abort after the claim releases the record, whereas after a failed append the job still has
// its lock, and can try again without repeating its work.
func (j *job) stage(ctx context.Context, tx *front.Tx, outputs []Output) error {
	for _, o := range outputs {
		if _, err := tx.Append(ctx, o.Topic, o.Records, front.AppendOptions{}); err != nil {
			return err
		}
	}
	return tx.Accept(ctx, j.Receipt)
}

// fail releases or rejects the record, with the error as the reason.
func (j *job) fail(ctx context.Context, cause error) {
	v := front.Verdict{Ack: front.Release, Reason: cause.Error()}
	if f, ok := errors.AsType[*Failure](cause); ok {
		v.Ack, v.Delay = f.Ack, f.Delay
	}
	if v.Ack == front.Reject {
		j.warnOf("sekali: a job rejected its record", cause)
	} else {
		j.warnOf("sekali: a job failed", cause)
	}
	named := v.Delay != nil
	if v.Ack == front.Release && !named {
		v.Delay = j.ownBackoff(ctx)
	}
	settle := func() error { return j.Caller.Settle(ctx, v, j.Receipt) }
	err := j.retry(ctx, settle)
	for ; err != nil && v.Delay != nil && ctx.Err() == nil; named = false {
		j.warnOf("sekali: a job's delay was rejected, so the queue's backoff applies", err)
		if v.Delay = nil; named {
			v.Delay = j.ownBackoff(ctx)
		}
		err = j.retry(ctx, settle)
	}
	if err != nil {
		j.warnOf("sekali: a job's failure was not confirmed; its lock will expire", err)
	}
}

// ownBackoff returns a delay if the queue has no backoff, where an outage would use up all deliveries within seconds.
// It looks again at each failure, until the queue has one or its settings prove to be hidden.
func (j *job) ownBackoff(ctx context.Context) *time.Duration {
	if j.queueBacksOff.Load() {
		return nil
	}
	var settings map[string]string
	err := j.retry(ctx, func() (err error) { // a guess during an outage could cut the queue's backoff short
		settings, err = j.Caller.GroupSettings(ctx, j.Queue)
		return err
	})
	if settings[share.BackoffSetting] != "" || errors.Is(err, front.ErrDenied) {
		j.queueBacksOff.Store(true)
		return nil
	}
	return new(min(backoffFirst<<min(j.Receipt.Count-1, 16), backoffLast))
}

// abandon gives the record back as the worker stops, so that another need not wait for the lock.
func (j *job) abandon() {
	_ = j.Caller.Acknowledge(j.reporting, front.Return, j.Receipt) // or else the lock expires
}

func (j *job) warnOf(msg string, err error, more ...any) {
	j.warn(msg, append([]any{"partition", j.At.Partition, "offset", j.At.Offset, "delivery", j.Receipt.Count, "err", err},
		more...)...)
}
