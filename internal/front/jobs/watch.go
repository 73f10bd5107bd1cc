package jobs

import (
	"context"
	"sync"
	"time"

	"sekali/internal/clock"
)

// A watch admits jobs for a thousandth of the Timeout, and for admitMax at most. A job that starts later, as after
// waiting for a core, gets a new watch. So no job loses more than that of its Timeout.
const admitShare, admitMax = 1000, time.Millisecond

// watches has the mutex of the watches of one take, and the watch that its next job enters.
type watches struct {
	mu     sync.Mutex
	latest *watch
}

// watch has the timers of jobs that begin at the same time: for their Timeout, and for their renewals.
type watch struct {
	began   time.Duration
	ctx     context.Context // the parent of the functions' contexts
	cancel  context.CancelFunc
	unwatch func() bool // keeps the end of ctx from cutting jobs off
	renewal clock.Timer

	jobs   []*job // nil for one that has left, so that a slow job keeps no other's record in memory
	gone   int    // how many jobs have left
	closed bool   // to further jobs
}

// place is where a job is in its watch.
type place struct {
	watch *watch
	index int
}

// enterWatch starts the job's time, and makes the context of its function.
func (j *job) enterWatch() {
	all := j.watches
	all.mu.Lock()
	defer all.mu.Unlock()

	w := all.latest
	if w == nil || w.closed || j.Clock.Mono()-w.began > min(j.Timeout/admitShare, admitMax) {
		w = j.newWatch(all)
		all.latest = w
	}

	j.place = place{w, len(w.jobs)}
	w.jobs = append(w.jobs, j)
	j.call.ctx, j.call.cancel = context.WithCancelCause(w.ctx)
}

func (j *job) newWatch(all *watches) *watch {
	w := &watch{began: j.Clock.Mono()}
	every := j.Lock / 3

	w.ctx, w.cancel = context.WithTimeout(j.working, j.Timeout)
	w.unwatch = context.AfterFunc(w.ctx, func() { all.alert(w, (*job).cutOff) })
	w.renewal = j.Clock.AfterFunc(every, func() {
		all.alert(w, (*job).keepLock)
		all.renewAgain(w, every)
	})
	return w
}

// renewAgain sets the timer for the next renewal, unless all jobs have left.
func (all *watches) renewAgain(w *watch, after time.Duration) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if w.gone < len(w.jobs) {
		w.renewal.Reset(after)
	}
}

// alert calls do for each job that is still in a watch. None can leave meanwhile, so do must not wait.
func (all *watches) alert(w *watch, do func(*job)) {
	all.mu.Lock()
	defer all.mu.Unlock()

	w.closed = true // a later job would miss this alert
	for _, j := range w.jobs {
		if j != nil {
			do(j)
		}
	}
}

// leaveWatch ends the job's alerts. The last job stops the timers.
func (j *job) leaveWatch() {
	all, w := j.watches, j.place.watch
	all.mu.Lock()
	defer all.mu.Unlock()

	w.jobs[j.place.index] = nil
	w.gone++
	if w.gone < len(w.jobs) {
		return
	}

	w.closed = true
	w.renewal.Stop()
	w.unwatch()
	w.cancel()
}
