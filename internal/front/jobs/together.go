package jobs

import (
	"context"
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

// report starts the commit of a job that has succeeded, in a round if it can. It does not wait.
func (j *job) report() {
	bytes := sizeOf(j.outputs)
	if len(j.outputs) > 0 && (bytes > sharedBytesMax || j.throttled()) {
		go j.reportAlone(func(locked context.Context) { j.finish(locked, j.commit(locked, j.outputs)) })
		return
	}
	j.rounds.join(j, bytes)
}

// sendRound reports the jobs of a round, and ends them.
func (w *worker) sendRound(r *round) {
	send := w.acceptAll
	if r.hasOutputs() {
		send = w.commitAll
	}

	err := send(r)
	w.rounds.pass(r)

	for _, j := range r.jobs {
		if err == nil {
			j.end()
		} else {
			go j.reportAlone(func(locked context.Context) { j.finish(locked, j.fallBack(locked)) })
		}
	}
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
func (w *worker) acceptAll(r *round) error {
	jobs := r.jobs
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
