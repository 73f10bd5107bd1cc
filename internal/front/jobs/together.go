package jobs

import (
	"context"
	"errors"
	"slices"
	"time"

	"sekali/internal/front"
)

const (
	// sharedBytesMax is the largest output that shares a transaction.
	sharedBytesMax = 64 << 10
	// recordCost is what a record or a header counts towards it, beside its bytes.
	recordCost = 16

	// sharedWait is how long the outputs of a round may take. One that is slower holds up the others no longer.
	sharedWait = time.Second

	// inheritFor is for how long after a take its slots pass from job to job. Successors come from the leader of the
	// finished jobs, and are never last deliveries. So the slots must return to the take, which serves those too.
	inheritFor = 200 * time.Millisecond
)

var errThrottled = errors.New("a quota throttles the worker")

// report commits a job that has succeeded, in a round if it can.
func (j *job) report(ctx context.Context) error {
	send, bytes := j.acceptAll, sizeOf(j.outputs)
	if len(j.outputs) > 0 {
		if j.Jobs == 1 || bytes > sharedBytesMax || j.throttled() {
			return j.commit(ctx, j.outputs)
		}
		send = j.commitAll
	}

	if j.rounds.join(j, bytes, send) {
		return nil
	}
	return j.fallBack(ctx)
}

// throttled reports whether a quota could keep a commit waiting until its transaction times out.
func (w *worker) throttled() bool { return w.Caller.MutedFor() > sharedWait }

func sizeOf(outputs []Output) (bytes int) {
	for _, o := range outputs {
		for i := range o.Records {
			r := &o.Records[i]
			bytes += recordCost + len(r.ID) + len(r.Key) + len(r.Value)
			for _, h := range r.Headers {
				bytes += recordCost + len(h.Name) + len(h.Value)
			}
		}
	}
	return bytes
}

func receiptsOf(jobs []*job) []front.Receipt {
	all := make([]front.Receipt, len(jobs))
	for i, j := range jobs {
		all[i] = j.Receipt
	}
	return all
}

// acceptAll accepts jobs without an output, and takes their successors with the same request. Each inherits the slot of
// a finished job, so none is locked that would have to wait.
func (w *worker) acceptAll(jobs []*job) error {
	ctx, cancel := context.WithTimeout(w.reporting, callWait)
	defer cancel()

	now := w.Clock.Mono()
	passing := slices.DeleteFunc(slices.Clone(jobs), func(j *job) bool { return now >= j.passesUntil })
	if len(passing) == 0 || w.taking.Err() != nil {
		return w.Caller.Acknowledge(ctx, front.Accept, receiptsOf(jobs)...)
	}

	taken, err := w.Caller.AcceptAndTake(ctx, receiptsOf(jobs), len(passing))
	if err != nil {
		return err
	}

	successors, _ := w.jobsOf(taken) // the worker's own take meets the same error, and deals with it
	for i, next := range successors {
		next.passesUntil = passing[i].passesUntil
		passing[i].successor = next
	}
	return nil
}

// commitAll stores the outputs of jobs and claims their records, in one transaction.
func (w *worker) commitAll(jobs []*job) error {
	by := w.borrow()
	if err := w.open(w.reporting, by, txnTimeout); err != nil {
		w.giveBack(by)
		return err
	}

	ctx, cancel := context.WithTimeout(w.reporting, txnTimeout)
	defer cancel()
	err := by.Transact(ctx, func(tx *front.Tx) error { return w.stageAll(ctx, tx, jobs) })
	if err == nil {
		w.giveBack(by)
		return nil
	}

	// To take the id anew settles the transaction. That may wait for the partition of one job's output, so no job does.
	by.Writer = nil
	w.running.Go(func() {
		defer w.giveBack(by)
		_ = w.open(w.reporting, by, txnTimeout) // after a failure its next user tries again
	})
	return err
}

// stageAll is job.stage for a round. Whatever one job can make fail or wait comes before the claim, and so costs no
// other job its delivery.
func (w *worker) stageAll(ctx context.Context, tx *front.Tx, jobs []*job) error {
	appending, cancel := context.WithTimeout(ctx, sharedWait)
	defer cancel()

	for _, o := range outputsByTopic(jobs) {
		if _, err := tx.Append(appending, o.Topic, o.Records, front.AppendOptions{NoWait: true}); err != nil {
			return err
		}
	}

	if w.throttled() {
		return errThrottled
	}
	return tx.Accept(ctx, receiptsOf(jobs)...)
}

// outputsByTopic joins the outputs of jobs. The records of each job keep their order within a topic.
func outputsByTopic(jobs []*job) (all []Output) {
	for _, j := range jobs {
		for _, o := range j.outputs {
			i := slices.IndexFunc(all, func(other Output) bool { return other.Topic == o.Topic })
			if i < 0 {
				i = len(all)
				all = append(all, Output{Topic: o.Topic})
			}
			all[i].Records = append(all[i].Records, o.Records...)
		}
	}
	return all
}
