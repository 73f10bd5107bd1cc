package queue

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/front/jobs"
)

// byRounds signs the outputs of the worker behind DB.Work.
const byRounds = "Work"

// Events that a campaign must meet.
const (
	sharedCommits    = "adjacent outputs of Work"
	staleInRounds    = "stale receipts of Work"
	rejectedInRounds = "rejected outputs of Work"
)

// workInRounds runs the worker of DB.Work, in one short life after another.
func (w *world) workInRounds() {
	for sleep(w.ctx, w.upTo(500*ms)) {
		c, ok := w.connect()
		if !ok {
			continue
		}

		life := &roundsWorker{client: c, w: w, began: time.Now()}
		ctx, cancel := context.WithTimeout(c.p.ctx, time.Second+w.upTo(4*time.Second))
		atOnce := max(1, w.intN(11)-2) // often one, since only such a worker takes successors
		err := jobs.Run(ctx, jobs.Config{Caller: c.Caller, Queue: queueName, Topic: input, Jobs: atOnce,
			Timeout: time.Minute, Grace: time.Duration(w.intN(2)) * time.Second, Work: life.work,
			Log: slog.New(slog.DiscardHandler), Clock: clock.Real()})
		cancel()
		w.tracef("%s on node %d ends: %v", byRounds, c.p.id, err)
	}
}

// roundsWorker is one life of that worker.
type roundsWorker struct {
	client
	w       *world
	began   time.Time // none of its takes was asked for earlier
	running atomic.Int32
}

func (k *roundsWorker) work(ctx context.Context, d jobs.Delivery) ([]jobs.Output, error) {
	w := k.w
	if k.p.dead() { // its node may have granted the record after the power went
		return nil, errAbort
	}

	// The job has no receipt for the ledger, since a worker that stops gives its records back without a backoff.
	j := job{value: string(d.Value), partition: d.At.Partition, offset: d.At.Offset, count: int(d.Receipt.Count)}
	j.others = int(k.running.Add(1)) - 1
	defer k.running.Add(-1)

	w.tracef("%s takes %v", byRounds, j)
	w.ledger.delivered(j, k.began)
	sleep(ctx, w.upTo(3*ms))

	switch kind := kindOf(j.value); {
	case kind == poison, kind == outage && j.count <= w.limit:
		return nil, errAbort
	case kind == invalid:
		return nil, &jobs.Failure{Ack: front.Reject, Cause: errors.New("invalid")}
	case w.mishap(10): // the job succeeds, but its round has a stale receipt
		w.count(staleInRounds)
		_ = k.Acknowledge(ctx, front.Release, d.Receipt)
	case w.mishap(12): // its round aborts a trial
		w.count(rejectedInRounds)
		return []jobs.Output{{Topic: output, Records: []front.Record{{Time: time.Unix(-1, 0)}}}}, nil
	}

	w.ledger.ending(j)
	if kindOf(j.value) == noOutput {
		return nil, nil
	}
	return []jobs.Output{{Topic: output, Records: []front.Record{{Value: []byte(outputOf(j, byRounds))}}}}, nil
}

// countShared counts the outputs of that worker which no marker separates.
func (r *run) countShared(out []front.Stored) {
	isOurs := func(i int) bool { return strings.HasSuffix(string(out[i].Value), byRounds) }
	for i := 1; i < len(out); i++ {
		if isOurs(i) && isOurs(i-1) && out[i].At.Offset == out[i-1].At.Offset+1 {
			r.count(sharedCommits)
		}
	}
}
