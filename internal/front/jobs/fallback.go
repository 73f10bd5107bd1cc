package jobs

import (
	"cmp"
	"context"
	"slices"
)

// partsMax is into how many parts the jobs of a failed round are divided, and again those of a part that fails. One bad
// output among 2,000 thus costs some 30 transactions, and a slow one holds up its last neighbors for four sharedWait.
const partsMax = 8

// fallBack reports jobs that have failed to commit together, in smaller parts. It does not wait.
func (w *worker) fallBack(jobs []*job) {
	size := (len(jobs) + partsMax - 1) / partsMax
	if w.throttled() { // each further attempt would use up more of the quota
		size = 1
	}

	// In this order a part has no more spans of receipts than the whole, so it too fits one request.
	slices.SortFunc(jobs, func(a, b *job) int {
		return cmp.Or(cmp.Compare(a.At.Partition, b.At.Partition), cmp.Compare(a.At.Offset, b.At.Offset))
	})
	for part := range slices.Chunk(jobs, size) {
		if len(part) == 1 {
			go part[0].commitAlone()
		} else {
			go w.sendPart(part)
		}
	}
}

// sendPart is sendRound for a part of a failed round.
func (w *worker) sendPart(jobs []*job) {
	var err error
	if w.inTurn(w.committing, w.commits, func() { err = w.send(w.committing, jobs, func() {}) }) {
		w.afterSend(jobs, err)
		return
	}

	w.abandon(jobs...)
	w.end(jobs...)
}

// commitAlone reports a job that has succeeded, and ends it. If the worker stops before the job has its turn, the
// record is given back as that of an interrupted job is, or it would lose a delivery for the jobs before it.
func (j *job) commitAlone() {
	j.reportAlone(func(locked context.Context) {
		var err error
		if j.inTurn(j.committing, j.commits, func() { err = j.commit(locked, j.outputs) }) {
			j.finish(locked, err)
		} else {
			j.abandon(j)
		}
	})
}
