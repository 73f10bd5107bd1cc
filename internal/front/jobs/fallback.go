package jobs

import (
	"context"
	"maps"
	"slices"
	"sync"
)

// fallbacksMax is how many jobs of failed rounds report at once. Each needs connections of its own, with their logins,
// and with an output a transactional id. A thousand at once would stall the worker for seconds.
const fallbacksMax = 16

// fallbacks are the jobs of failed rounds.
type fallbacks struct {
	turns     chan struct{} // an element for each that commits
	over      chan struct{} // closed when a worker that stops has only the time left to give records back
	returning chan struct{} // holds an element while one job gives back the records of all that wait

	mu      sync.Mutex
	waiting map[*job]bool
}

func newFallbacks() *fallbacks {
	return &fallbacks{turns: make(chan struct{}, fallbacksMax), over: make(chan struct{}),
		returning: make(chan struct{}, 1), waiting: map[*job]bool{}}
}

func (f *fallbacks) add(j *job) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.waiting[j] = true
}

// remove reports false if removeAll has taken the job.
func (f *fallbacks) remove(j *job) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	found := f.waiting[j]
	delete(f.waiting, j)
	return found
}

func (f *fallbacks) removeAll() []*job {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := slices.Collect(maps.Keys(f.waiting))
	clear(f.waiting)
	return all
}

// awaitTurn reports false if ctx ends first, or if the worker stops. In that case the record is given back as that of
// an interrupted job is, or it would lose a delivery for the jobs before it.
func (j *job) awaitTurn(ctx context.Context) bool {
	f := j.fallbacks
	select {
	case f.turns <- struct{}{}:
		return true
	default:
		f.add(j)
	}

	select {
	case f.turns <- struct{}{}:
		if f.remove(j) {
			return true
		}
		<-f.turns
	case <-ctx.Done():
		f.remove(j)
	case <-f.over:
		f.returning <- struct{}{}
		j.abandonAll(0, receiptsOf(f.removeAll())...)
		<-f.returning
	}
	return false
}

// fallBack is commit for a job whose round has failed. It waits for its turn. A commit that takes longer than
// sharedWait makes room for the next, so that outputs for a partition which is down cannot block all others.
func (j *job) fallBack(ctx context.Context) error {
	if !j.awaitTurn(ctx) {
		return context.Cause(ctx) // nil if the record was given back
	}

	makeRoom := func() { <-j.fallbacks.turns }
	slow := j.Clock.AfterFunc(sharedWait, makeRoom)
	defer func() {
		if slow.Stop() {
			makeRoom()
		}
	}()

	return j.commit(ctx, j.outputs)
}
