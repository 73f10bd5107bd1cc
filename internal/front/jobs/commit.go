package jobs

import (
	"context"
	"errors"

	"sekali/internal/front"
)

var errThrottled = errors.New("a quota throttles the worker")

// undecidedMax is how many transactions may lack their decision while the next round begins.
const undecidedMax = 2

// commitAll stores the outputs of jobs and claims their records, in one transaction.
//
// Once both are durable it calls pass, so that the next round begins while the transaction is decided. The order of a
// key holds all the same, since the queue grants its next record only after the marker.
func (w *worker) commitAll(ctx context.Context, jobs []*job, pass func()) error {
	by := w.borrow()
	if err := w.open(ctx, by, txnTimeout); err != nil {
		w.giveBack(by)
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, txnTimeout)
	defer cancel()

	staged := false
	err := by.Transact(ctx, func(tx *front.Tx) error {
		if err := w.stageAll(ctx, tx, jobs); err != nil {
			pass() // the abort may wait for a node that is down
			return err
		}

		staged = true
		if w.rounds.undecided.Add(1) <= undecidedMax {
			pass()
		}
		return nil
	})
	if staged {
		w.rounds.undecided.Add(-1)
	}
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

// stageAll is job.stage for a round, in which no job may cost another its delivery. So the claim is a trial, or with an
// earlier broker comes after all that one job can make fail or wait.
func (w *worker) stageAll(ctx context.Context, tx *front.Tx, jobs []*job) error {
	if w.Caller.HasTrials(ctx, w.Topic) {
		return tx.Try(ctx, receiptsOf(jobs), func() error { return w.appendAll(ctx, tx, jobs) })
	}

	if err := w.appendAll(ctx, tx, jobs); err != nil {
		return err
	}
	if w.throttled() {
		return errThrottled
	}
	return tx.Accept(ctx, receiptsOf(jobs)...)
}

func (w *worker) appendAll(ctx context.Context, tx *front.Tx, jobs []*job) error {
	if w.Jobs > 1 { // otherwise a slow output holds up nobody
		limited, cancel := context.WithTimeout(ctx, sharedWait)
		defer cancel()
		ctx = limited
	}

	// A pending message id is worth waiting for only if it may be that of an earlier round, which is about to commit.
	noWait := w.rounds.undecided.Load() == 0
	_, _, err := tx.AppendAll(ctx, outputsByTopic(jobs), noWait)
	return err
}

// outputsByTopic joins the outputs of jobs. The records of each job keep their order within a topic.
func outputsByTopic(jobs []*job) (all []front.Write) {
	counts := map[string]int{}
	for _, j := range jobs {
		for _, o := range j.outputs {
			counts[o.Topic] += len(o.Records)
		}
	}

	places := map[string]int{}
	for _, j := range jobs {
		for _, o := range j.outputs {
			i, found := places[o.Topic]
			if !found {
				i = len(all)
				places[o.Topic] = i
				all = append(all, front.Write{Topic: o.Topic, Records: make([]front.Record, 0, counts[o.Topic])})
			}
			all[i].Records = append(all[i].Records, o.Records...)
		}
	}
	return all
}
