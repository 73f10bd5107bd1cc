package jobs

import (
	"context"
	"sync"

	"sekali/internal/front"
)

// Each request under way needs a connection of its own, with its login, and each commit a transactional id. Thousands
// of jobs at once would use up the broker's connections, so those that report outside a round take turns.
const (
	reportsAtOnce  = 16 // of each kind: commits, failures and returns
	renewalsAtOnce = 4  // they wait for no flush
)

// turns has an element for each request of one kind that is under way.
type turns chan struct{}

// inTurn waits for a turn and calls send. It reports false if ctx ends first. A send that takes longer than sharedWait
// makes room for the next, so that requests for a partition which is down cannot block all others.
func (w *worker) inTurn(ctx context.Context, t turns, send func()) bool {
	if ctx.Err() != nil {
		return false
	}
	select {
	case t <- struct{}{}:
	case <-ctx.Done():
		return false
	}

	makeRoom := func() { <-t }
	slow := w.Clock.AfterFunc(sharedWait, makeRoom)
	send()
	if slow.Stop() {
		makeRoom()
	}
	return true
}

// batcher sends one kind of acknowledgement for many jobs. Each partition has one batch under way, and the jobs that
// come meanwhile make its next.
type batcher struct {
	*worker
	turns turns
	send  func([]*job)

	mu   sync.Mutex
	next map[front.Queue]*jobBatch // a partition has an entry for as long as it has a sender
}

type jobBatch struct {
	jobs []*job
	sent chan struct{}
}

func newJobBatch() *jobBatch { return &jobBatch{sent: make(chan struct{})} }

func (w *worker) newBatcher(atOnce int, send func([]*job)) *batcher {
	return &batcher{worker: w, turns: make(turns, atOnce), send: send, next: map[front.Queue]*jobBatch{}}
}

// add does not wait. Its result is closed when the job's batch is sent, or the time for reports is over.
func (b *batcher) add(j *job) <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()

	partition := j.Receipt.Queue
	batch := b.next[partition]
	if batch == nil {
		batch = newJobBatch()
		b.next[partition] = batch
		b.background.Go(func() { b.sendAll(partition) })
	}

	batch.jobs = append(batch.jobs, j)
	return batch.sent
}

func (b *batcher) sendAll(partition front.Queue) {
	for batch := b.takeNext(partition); batch != nil; batch = b.takeNext(partition) {
		b.inTurn(b.reporting, b.turns, func() { b.send(batch.jobs) })
		close(batch.sent)
	}
}

// takeNext returns nil if no job waits, and the partition's sender must then end.
func (b *batcher) takeNext(partition front.Queue) *jobBatch {
	b.mu.Lock()
	defer b.mu.Unlock()

	batch := b.next[partition]
	if len(batch.jobs) == 0 {
		delete(b.next, partition)
		return nil
	}
	b.next[partition] = newJobBatch()
	return batch
}
