package queue

import (
	"context"
	"errors"
	"time"

	"sekali/internal/front"
)

// Events that a campaign must meet.
const (
	abortedTrials   = "receipts that outlast a trial"
	contestedTrials = "trials beside another claim"
)

// byTrial signs the outputs of these trials.
const byTrial = "trial"

// try makes a trial of jobs that their worker is about to commit. Either the two race, or the trial aborts first.
func (w *world) try(c client, jobs []job) {
	if w.oneIn(2) {
		w.count(contestedTrials)
		w.running.Go(func() { _ = w.commit(byTrial, c.p, &trialWorker{goWorker{client: c}, w.oneIn(3)}, jobs) })
		return
	}

	k := &trialWorker{goWorker{client: c}, true}
	if err := w.commit(byTrial, c.p, k, jobs); !errors.Is(err, errAbort) {
		return
	}

	// The trial was staged, so the receipts were current. Only the end of their locks may change that.
	for _, j := range jobs {
		err := c.p.call(func(ctx context.Context) error { return k.acknowledge(ctx, j, renew) })
		w.ledger.with(j.value, func(h *history) {
			if err == nil {
				w.count(abortedTrials)
			} else if errors.Is(err, front.ErrLockLost) && time.Since(h.asked[j.count]) < lockTime {
				w.failf("the abort of a trial has ended the delivery %v", j)
			}
		})
	}
}

// trialWorker claims its jobs beside their outputs.
type trialWorker struct {
	goWorker
	aborts bool
}

func (k *trialWorker) commit(ctx context.Context, jobs []job, by string) error {
	var records []front.Record
	var receipts []front.Receipt
	for _, j := range jobs {
		records = append(records, front.Record{Value: []byte(outputOf(j, by))})
		receipts = append(receipts, front.ParseReceipt(j.receipt))
	}

	w := k.p.w
	return k.Transact(ctx, func(tx *front.Tx) error {
		err := tx.Try(ctx, receipts, func() error {
			_, err := tx.Append(ctx, output, records, front.AppendOptions{})
			return err
		})
		if err != nil {
			return err
		}

		sleep(ctx, w.upTo(100*ms))
		if k.aborts {
			return errAbort
		}
		w.ledger.ending(jobs...)
		return nil
	})
}
