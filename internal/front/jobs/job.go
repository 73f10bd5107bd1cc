package jobs

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"sekali/internal/clock"
	"sekali/internal/front"
)

// job is the work on one delivery.
type job struct {
	*worker
	Delivery
	cohort *cohort
	slot   slot

	// The function's result, which counts once returned is closed.
	returned chan struct{}
	outputs  []Output
	failed   *failure

	passesUntil time.Duration // if it finishes before then, its slot may pass to a successor
	successor   *job
}

// run calls the user's function while it renews the record's lock, and reports the outcome. The function's context ends
// when the lock is lost, the Timeout has passed, or the worker interrupts its jobs.
func (j *job) run() {
	locked, unlock := context.WithCancelCause(j.reporting)
	defer unlock(nil)

	working, interrupt := context.WithCancelCause(j.working)
	defer interrupt(nil)
	working, cancel := context.WithTimeout(working, j.Timeout)
	defer cancel()

	defer j.keepLock(locked, func(why error) {
		unlock(why)
		interrupt(why)
	})()

	j.returned = make(chan struct{})
	j.calls.Go(func() { j.call(working) })
	select {
	case <-j.returned:
	case <-working.Done(): // the record goes back at once, since a function that hangs may never return
	}

	// The end of its context fails a job even after nil: the function may have left its work undone.
	switch {
	case working.Err() == nil && j.failed == nil:
		j.finish(locked)
	case working.Err() == nil:
		j.fail(locked, j.failed)
	case j.working.Err() != nil:
		j.abandon(0)
	case locked.Err() == nil:
		j.fail(locked, failureOf(fmt.Errorf("the job took longer than the worker's Timeout of %v", j.Timeout)))
	default:
		j.warnOf("sekali: a job has lost its lock", context.Cause(locked))
	}

	unlock(nil)
	j.awaitReturn()
}

// call makes a failure of every way in which the function can end, so that one bad record costs no other a delivery.
func (j *job) call(ctx context.Context) {
	defer close(j.returned)
	defer func() {
		if p := recover(); p != nil {
			j.failed = failureOf(fmt.Errorf("panic: %v", p))
			j.warnOf("sekali: a job panicked", j.failed.cause, "stack", string(debug.Stack()))
		}
	}()

	// This result stays only if the function neither returns nor panics.
	j.failed = exited
	outputs, err := j.Work(ctx, j.Delivery)
	if err != nil {
		j.failed = failureOf(err)
		return
	}
	j.outputs, j.failed = outputs, nil
}

var exited = failureOf(errors.New("the job ended its goroutine with runtime.Goexit"))

// awaitReturn keeps the job's slot for a function that is slow to notice the end of its context. One that hangs loses
// the slot, or its record would take one more with each delivery, until the worker stands still. A worker with one job
// keeps waiting, since its function may rely on never running twice at once.
func (j *job) awaitReturn() {
	select {
	case <-j.returned:
		return
	default:
	}

	if !clock.SleepUnless(j.Clock, min(j.Timeout, hangWait), j.returned) {
		return
	}
	j.warnOf("sekali: a job hangs", errors.New("its function has not returned since its context ended"))

	if j.Jobs == 1 {
		select {
		case <-j.returned:
		case <-j.taking.Done():
		}
	}
}

// keepLock runs renew from the first renewal on, so that a short job needs no goroutine for it. The job calls the
// result as it ends.
func (j *job) keepLock(locked context.Context, unlock context.CancelCauseFunc) (end func()) {
	granted := j.Clock.Mono()
	j.running.Add(1)
	first := j.Clock.AfterFunc(j.Lock/3, func() {
		defer j.running.Done()
		unlock(j.renew(locked, granted))
	})

	return func() {
		if first.Stop() {
			j.running.Done()
		}
	}
}

// renew keeps the lock until ctx ends, or returns why it is lost. Only the broker's word counts, since a lock may
// outlast an outage. A queue that allows no renewals rejects them alike, so the job keeps the time that it was granted.
func (j *job) renew(ctx context.Context, renewed time.Duration) error {
	for due := ctx.Err() == nil; due; due = clock.SleepUnless(j.Clock, j.Lock/3, ctx.Done()) {
		switch err := j.Caller.Acknowledge(ctx, front.Renew, j.Receipt); {
		case err == nil:
			renewed = j.Clock.Mono()
		case errors.Is(err, front.ErrClosed):
			j.halt(err)
		case !front.Temporary(err) && j.Clock.Mono()-renewed >= j.Lock:
			return err
		}
	}
	return nil
}

// finish commits the outcome of a job that has succeeded.
func (j *job) finish(ctx context.Context) {
	err := j.report(ctx)
	is := func(kind error) bool { return errors.Is(err, kind) }
	switch {
	case err == nil:
	case is(front.ErrLockLost), ctx.Err() != nil:
		j.warnOf("sekali: a job was not confirmed; its record returns unless it is done", err)
	case is(front.ErrClosed), is(front.ErrUncommitted): // no job can commit
		j.halt(err)
		j.abandon(0)
	case is(front.ErrDenied), is(front.ErrNotFound), is(front.ErrDedupOff):
		// Probably every record would fail alike, and none must be given up for that. But this one alone may have named
		// the topic. So the other jobs finish, and the delay lets the next worker begin with other records.
		j.stopTaking(err)
		j.abandon(j.ownBackoff())
	default:
		j.fail(ctx, failureOf(fmt.Errorf("the output cannot be stored: %w", err)))
	}
}

// commit stores the outputs and accepts the record, and retries through an outage. A repeat is safe after an unknown
// outcome too: of all claims of a record, one commits.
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
		err = by.Transact(ctx, func(tx *front.Tx) error { return j.stage(ctx, tx, outputs) })
		if err != nil {
			// The outcome may be unknown. The next open takes the id anew, which settles it.
			by.Writer = nil
		}
		if ctx.Err() != nil {
			timeout = min(2*timeout, txnTimeoutMax)
		}
		return err
	})
}

// stage appends the outputs, and claims the record last. An abort after the claim releases the record, whereas after a
// failed append the job still has its lock, and can try again without repeating its work.
//
// The topics go one after another. Side by side, two jobs with the same message ids could each wait for the other.
func (j *job) stage(ctx context.Context, tx *front.Tx, outputs []Output) error {
	for _, o := range outputs {
		if _, err := tx.Append(ctx, o.Topic, o.Records, front.AppendOptions{}); err != nil {
			return err
		}
	}
	return tx.Accept(ctx, j.Receipt)
}

func (j *job) warnOf(msg string, err error, more ...any) {
	j.warn(msg, append([]any{"partition", j.At.Partition, "offset", j.At.Offset, "delivery", j.Receipt.Count, "err", err},
		more...)...)
}
