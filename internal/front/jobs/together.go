package jobs

import (
	"context"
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

	// inheritFor is for how long after a take the only slot of a worker passes from job to job. A successor comes from
	// the leader of the finished job, and is never a last delivery. So the slot must return to the take, which serves
	// those too.
	inheritFor = 200 * time.Millisecond
)

// report starts the commit of a job that has succeeded, in a round if it can. It does not wait.
func (j *job) report() {
	bytes := sizeOf(j.outputs)
	if len(j.outputs) > 0 && (bytes > sharedBytesMax || j.throttled()) {
		go j.commitAlone()
		return
	}

	// With one slot, a crash is to repeat one job at most, and outputs are to keep their order if a commit is repeated.
	if j.Jobs > 1 {
		j.slots.finish(j)
	}
	j.rounds.join(j, bytes)
}

// sendRound reports the jobs of a round, and ends them.
func (w *worker) sendRound(r *round) {
	pass := func() { w.rounds.pass(r) }
	err := w.send(w.reporting, r.jobs, pass)
	pass()
	w.afterSend(r.jobs, err)
}

// send makes one attempt to report jobs of one lane together. It may call pass, as commitAll does.
func (w *worker) send(ctx context.Context, jobs []*job, pass func()) error {
	if len(jobs[0].outputs) == 0 {
		return w.acceptAll(ctx, jobs)
	}
	return w.commitAll(ctx, jobs, pass)
}

// afterSend ends the jobs, or after an error lets them try again.
func (w *worker) afterSend(jobs []*job, err error) {
	if err != nil {
		w.slots.forbidExtra()
		w.fallBack(jobs)
		return
	}

	w.slots.allowExtra(len(jobs))
	w.end(jobs...)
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

// acceptAll accepts jobs without an output. A worker with one slot can take nothing ahead, so it takes its job's
// successor with the same request.
func (w *worker) acceptAll(ctx context.Context, jobs []*job) error {
	ctx, cancel := context.WithTimeout(ctx, callWait)
	defer cancel()

	passesUntil := jobs[0].passesUntil
	if w.Clock.Mono() >= passesUntil || w.taking.Err() != nil {
		return w.Caller.Acknowledge(ctx, front.Accept, receiptsOf(jobs)...)
	}

	successor, err := w.Caller.AcceptAndTake(ctx, receiptsOf(jobs), 1)
	if err == nil {
		_ = w.start(successor, passesUntil) // the worker's own take meets the same error, and deals with it
	}
	return err
}
