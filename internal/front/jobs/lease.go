package jobs

import (
	"context"
	"errors"
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/front"
)

// lease is a job's hold on the lock of its record.
type lease struct {
	once   sync.Once
	ctx    context.Context // nil until the first renewal, or until the job is reported outside a round
	cancel context.CancelCauseFunc
}

// locked returns the context that ends when the lock is lost, the job is reported, or the time for reports is over.
func (j *job) locked() context.Context {
	l := &j.lease
	l.once.Do(func() { l.ctx, l.cancel = context.WithCancelCause(j.reporting) })
	return l.ctx
}

// end stops the renewals. The job must have left its watch, which could otherwise still begin them.
func (l *lease) end() {
	if l.ctx != nil {
		l.cancel(nil)
	}
}

// keepLock renews the lock from now on, until the job is reported. If the lock is lost, it cuts the job off.
func (j *job) keepLock(granted time.Duration) {
	locked := j.locked()
	j.running.Go(func() {
		if lost := j.renew(locked, granted); lost != nil {
			j.lease.cancel(lost)
			j.call.cancel(lost)
			j.cutOff()
		}
	})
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
