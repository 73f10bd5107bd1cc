package jobs

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"sekali/internal/front"
	"sekali/internal/share"
)

// Failure is an error of Config.Work that says what becomes of the record. Any other releases it.
type Failure struct {
	Ack   front.Ack      // Release, Postpone or Reject
	Delay *time.Duration // nil: the queue's backoff
	Cause error          // may be nil
}

// Error is the text of the cause.
func (f *Failure) Error() string {
	switch {
	case f.Cause != nil:
		return f.Cause.Error()
	case f.Ack == front.Postpone:
		return "the job was postponed"
	}
	return "the job gave no reason"
}

// Unwrap returns the cause.
func (f *Failure) Unwrap() error { return f.Cause }

// failure is the error of a job, with what it asks for.
type failure struct {
	front.Verdict
	cause error
}

// failureOf turns a job's error into a verdict. It calls methods of the error, which may panic.
func failureOf(cause error) *failure {
	v := front.Verdict{Ack: front.Release, Reason: cause.Error()}
	if f, ok := errors.AsType[*Failure](cause); ok {
		v.Ack, v.Delay = f.Ack, f.Delay
	}
	return &failure{v, cause}
}

// unstorable is the reason of a job whose output was rejected.
func unstorable(rejection error) error { return fmt.Errorf("%s: %w", share.Unstorable, rejection) }

// fail ends a delivery that has not succeeded.
func (j *job) fail(ctx context.Context, f *failure) {
	var err error
	if !j.inTurn(ctx, j.failures, func() { err = j.sendFailure(ctx, f) }) {
		err = context.Cause(ctx)
	}
	if err != nil {
		j.warnOf("sekali: a job's failure was not confirmed; its lock will expire", err)
	}
}

func (j *job) sendFailure(ctx context.Context, f *failure) error {
	switch f.Ack {
	case front.Reject:
		j.warnOf("sekali: a job rejected its record", f.cause)
		return j.settle(ctx, f.Verdict, front.GiveUp)
	case front.Postpone:
		return j.delay(ctx, f.Verdict, front.Postpone)
	default:
		j.warnOf("sekali: a job failed", f.cause)
		return j.release(ctx, f.Verdict)
	}
}

func (j *job) settle(ctx context.Context, v front.Verdict, ack front.Ack) error {
	v.Ack = ack
	return j.retry(ctx, func() error { return j.Caller.Settle(ctx, v, j.Receipt) })
}

// release gives back a delivery that has failed. A delay that is over already does not cut the backoff short.
func (j *job) release(ctx context.Context, v front.Verdict) error {
	if v.Delay == nil || *v.Delay < 0 {
		return j.backOff(ctx, v.Reason)
	}
	return j.delay(ctx, v, front.Release)
}

// delay gives the record back until the time that the job has named. If the queue cannot keep it that long, the record
// waits for a redrive instead, since an early payment cannot be taken back.
func (j *job) delay(ctx context.Context, v front.Verdict, ack front.Ack) error {
	refusal := j.settle(ctx, v, ack)
	if refusal == nil || ctx.Err() != nil {
		return refusal
	}

	if errors.Is(refusal, front.ErrInvalid) {
		reason := fmt.Sprintf("the job asked for a delay of %v, which was rejected: %v; %s", *v.Delay, refusal, v.Reason)
		if j.settle(ctx, front.Verdict{Reason: reason}, front.SetAside) == nil {
			j.warnOf("sekali: a job's delay was rejected, so its record waits for a redrive", refusal)
			return nil
		}
	}

	j.warnOf("sekali: a job's delay was rejected, so the queue's backoff applies", refusal)
	return j.backOff(ctx, v.Reason)
}

// backOff releases the record with the queue's backoff, or else with the worker's own.
func (j *job) backOff(ctx context.Context, reason string) error {
	v := front.Verdict{Reason: reason}
	if !j.queueHasBackoff(ctx) {
		v.Delay = new(j.ownBackoff())
	}

	err := j.settle(ctx, v, front.Release)
	if err == nil || v.Delay == nil || ctx.Err() != nil {
		return err
	}

	j.warnOf("sekali: a job's delay was rejected, so the queue's backoff applies", err)
	v.Delay = nil
	return j.settle(ctx, v, front.Release)
}

// queueHasBackoff reports whether the queue delays a failed record itself. Without a backoff, an outage would use up
// all deliveries within seconds. It looks again at each failure, until the queue has one or its settings prove to be
// hidden.
func (j *job) queueHasBackoff(ctx context.Context) bool {
	if j.queueBacksOff.Load() {
		return true
	}

	settings, err := j.settings(ctx)
	has := settings[share.BackoffSetting] != "" || errors.Is(err, front.ErrDenied)
	if has {
		j.queueBacksOff.Store(true)
	}
	return has
}

// settings reads the queue's settings. It waits out an outage, since a guess could cut the queue's backoff short.
func (j *job) settings(ctx context.Context) (settings map[string]string, err error) {
	err = j.retry(ctx, func() (err error) {
		settings, err = j.Caller.GroupSettings(ctx, j.Queue)
		return err
	})
	return settings, err
}

// ownBackoff returns the delay in a queue without a backoff. It doubles with each delivery, and has a random part as a
// queue's backoff does.
func (j *job) ownBackoff() time.Duration {
	backoff := min(backoffFirst<<min(j.Receipt.Count-1, 16), backoffLast)
	return backoff + rand.N(backoff/share.SpreadShare)
}

// abandon gives back the records of jobs that this worker will not finish, so that another need not wait for the locks.
func (w *worker) abandon(jobs ...*job) {
	sent := make([]<-chan struct{}, len(jobs))
	for i, j := range jobs {
		sent[i] = w.returns.add(j)
	}
	for _, batch := range sent {
		<-batch
	}
}

// postpone gives records back without using a delivery, since they have not failed. If it does not get through, their
// locks expire.
func (w *worker) postpone(v front.Verdict, receipts ...front.Receipt) {
	v.Ack = front.Postpone
	_ = w.Caller.Settle(w.reporting, v, receipts...)
}
