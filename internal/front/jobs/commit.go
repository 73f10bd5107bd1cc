package jobs

import (
	"context"
	"errors"

	"sekali/internal/front"
)

var errThrottled = errors.New("a quota throttles the worker")

// commitAll stores the outputs of a round and claims its records, in one transaction.
//
// Once both are durable, the worker goes on while the transaction is decided. The order of a key holds all the same,
// since the queue grants its next record only after the marker. A worker with one job does not go on: a crash is to
// repeat one record at most, and its outputs are to keep the order of its jobs even if a commit has to be repeated.
func (w *worker) commitAll(r *round) error {
	by := w.borrow()
	if err := w.open(w.reporting, by, txnTimeout); err != nil {
		w.giveBack(by)
		return err
	}

	ctx, cancel := context.WithTimeout(w.reporting, txnTimeout)
	defer cancel()

	began := w.Clock.Mono()
	err := by.Transact(ctx, func(tx *front.Tx) error {
		if err := w.stageAll(ctx, tx, r.jobs); err != nil {
			w.rounds.pass(r) // the abort may wait for a node that is down
			return err
		}
		if w.Jobs > 1 && w.slots.freeEarly(r.jobs) {
			w.rounds.pass(r)
		}
		return nil
	})
	if err == nil {
		w.rounds.commitTook.Store(int64(w.Clock.Mono() - began))
		w.giveBack(by)
		w.slots.freeAll(r.jobs)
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
	noWait := !w.slots.anyUndecided()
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
