package jobs

import (
	"context"
	"errors"
	"fmt"
	"time"

	"sekali/internal/front"
)

// job is the work on one delivery. One goroutine reports and ends it: the sender of its round, or that of reportAlone.
type job struct {
	*worker
	Delivery
	taken   time.Duration
	watches *watches // of its take
	slot    slot
	place   place
	call    call
	lease   lease

	// The function's result, which must not be read if the job was cut off.
	outputs []Output
	failed  *failure

	passesUntil time.Duration // if it finishes before then, its slot may pass to a successor
}

// conclude decides how a job whose function has returned is reported. It does not wait.
func (j *job) conclude() {
	switch {
	case j.call.ctx.Err() != nil: // even after nil, since the function may have left its work undone
		go j.reportAlone(j.giveUp)
	case j.failed != nil && j.interrupted(): // the function may have seen the stop before its own context did
		j.halt(context.Cause(j.asked)) // or the worker could take the record again
		go j.reportAlone(j.giveUp)
	case j.failed != nil:
		go j.reportAlone(func(locked context.Context) { j.fail(locked, j.failed) })
	default:
		j.report()
	}
}

// reportAlone runs a report that no other job shares, and ends the job. The report's context ends with the lock.
func (j *job) reportAlone(report func(locked context.Context)) {
	report(j.locked())
	j.end(j)
}

// giveUp reports a job whose function's context has ended.
func (j *job) giveUp(locked context.Context) {
	switch {
	case j.working.Err() != nil:
		j.abandon(j)
	case locked.Err() == nil:
		j.fail(locked, failureOf(fmt.Errorf("the job took longer than the worker's Timeout of %v", j.Timeout)))
	default:
		j.warnOf("sekali: a job has lost its lock", context.Cause(locked))
	}
}

// end follows the report of jobs. It waits only for one that was cut off.
func (w *worker) end(jobs ...*job) {
	for _, j := range jobs {
		j.leaveWatch() // first, so that no renewal begins after the lease has ended
		j.lease.end()
		j.call.cancel(nil)
		j.awaitReturn()
	}

	w.slots.leave(jobs)
	w.running.Add(-len(jobs))
}

// finish deals with the result of a job's own commit.
func (j *job) finish(ctx context.Context, err error) {
	is := func(kind error) bool { return errors.Is(err, kind) }
	switch {
	case err == nil:
	case is(front.ErrLockLost), ctx.Err() != nil:
		j.warnOf("sekali: a job was not confirmed; its record returns unless it is done", err)
	case is(front.ErrClosed), is(front.ErrUncommitted): // no job can commit
		j.halt(err)
		j.abandon(j)
	case is(front.ErrDenied), is(front.ErrNotFound), is(front.ErrDedupOff):
		// Probably every record would fail alike, and none must be given up for that. But this one alone may have named
		// the topic. So the other jobs finish, and the delay lets the next worker begin with other records.
		j.stopTaking(err)
		j.postpone(front.Verdict{Delay: new(j.ownBackoff()), Reason: unstorable(err).Error()}, j.Receipt)
	default:
		j.fail(ctx, failureOf(unstorable(err)))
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
