package jobs

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"sekali/internal/front"
)

// lease is a job's hold on the lock of its record.
type lease struct {
	once   sync.Once
	ctx    context.Context // nil until the first renewal, or until the job is reported outside a round
	cancel context.CancelCauseFunc

	renewed time.Duration // 0: never; only the sender of its partition's renewals uses it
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

// keepLock asks for a renewal of the job's lock. It does not wait.
func (j *job) keepLock() {
	j.locked() // renew relies on that context
	j.renewals.add(j)
}

// renew renews the locks of jobs of one partition.
func (w *worker) renew(jobs []*job) {
	ctx, cancel := context.WithTimeout(w.reporting, jobs[0].Lock)
	defer cancel()
	w.renewSome(ctx, jobs)
}

// renewSome cuts off each job whose lock is lost. Only the broker's word counts, since a lock may outlast an outage. A
// queue that allows no renewals rejects them alike, so a job keeps the time that it was granted.
func (w *worker) renewSome(ctx context.Context, jobs []*job) {
	jobs = slices.DeleteFunc(jobs, func(j *job) bool { return j.lease.ctx.Err() != nil })
	if len(jobs) == 0 {
		return
	}

	err := w.Caller.Acknowledge(ctx, front.Renew, receiptsOf(jobs)...)
	switch j, now := jobs[0], w.Clock.Mono(); {
	case err == nil:
		for _, j := range jobs {
			j.lease.renewed = now
		}
	case errors.Is(err, front.ErrClosed):
		w.halt(err)
	case front.Temporary(err), ctx.Err() != nil:
	case len(jobs) > 1: // one stale receipt fails the whole request
		w.renewSome(ctx, jobs[:len(jobs)/2])
		w.renewSome(ctx, jobs[len(jobs)/2:])
	case now-max(j.taken, j.lease.renewed) >= j.Lock:
		j.lease.cancel(err)
		j.call.cancel(err)
		j.cutOff()
	}
}
