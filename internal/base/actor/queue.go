// Package actor is the run queue and the timers of a coordinator shard: functions run one at a time, in the order in
// which they were posted, so the state that only they touch needs no lock.
package actor

import (
	"sync"

	"sekali/internal/check"
)

// Options configure a Queue.
type Options struct {
	// Name identifies the queue when a function that Call runs panics.
	Name string
	// Inline means that there is no goroutine: whoever posts to an idle queue runs it until it is empty. The order of
	// everything is then that of the calls, which makes a simulation repeatable.
	Inline bool
	// AfterStep, if set, runs after each function.
	AfterStep func()
	// Finished, if set, is asked whenever the queue runs empty; true stops it. It may read the owner's state, and must
	// not block or use the queue.
	Finished func() bool
}

// Queue runs functions one at a time. Whoever finds it idle and adds a function has the turn, and either runs the
// queue or passes the turn to the goroutine in Run. Any goroutine may use it, also from a function that it runs.
type Queue struct {
	opts Options
	wake chan struct{} // passes the turn to Run
	idle []func()      // the other of two buffers; belongs to who has the turn

	mu      sync.Mutex
	queue   []func()
	running bool // somebody has the turn
	stopped bool
}

// NewQueue returns an empty queue. Unless it is inline, the caller starts one goroutine with Run.
func NewQueue(o Options) *Queue { return &Queue{opts: o, wake: make(chan struct{}, 1)} }

// Run is the goroutine of the queue. It returns when the queue has stopped and is empty.
func (q *Queue) Run() {
	for range q.wake {
		if q.drain() {
			return
		}
	}
}

// Post adds fn to the end of the queue. False: the queue has stopped and fn will not run.
func (q *Queue) Post(fn func()) bool {
	ok, turn := q.enqueue(fn)
	switch {
	case !turn:
		// Whoever has the turn will run fn, if it was accepted.
	case q.opts.Inline:
		q.drain()
	default:
		q.wake <- struct{}{}
	}
	return ok
}

// Call is Post for a caller that holds no lock and will wait for the outcome of fn. It runs an idle queue itself, at
// most passes times, which saves waking the goroutine and being woken in turn. What others post meanwhile runs with
// it: a write of theirs that stalls holds the caller too, even if it has its response.
func (q *Queue) Call(fn func(), passes int) bool {
	if q.opts.Inline {
		return q.Post(fn)
	}
	ok, turn := q.enqueue(fn)
	if turn && !q.borrow(passes) {
		q.wake <- struct{}{}
	}
	return ok
}

// Stop rejects further functions; those already queued still run. Only a function that the queue runs may call it.
func (q *Queue) Stop() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.stopped = true
}

// Len is the number of functions that wait for the next pass.
func (q *Queue) Len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.queue)
}

// borrow runs the queue for a while. False: the turn goes to the goroutine, which has more to do or has to end.
func (q *Queue) borrow(passes int) (done bool) {
	defer func() {
		// A caller may catch a panic and go on. The owner's state, left in the middle of a step, cannot.
		if v := recover(); v != nil {
			check.Fail("%s: %v", q.opts.Name, v)
		}
	}()

	for range passes {
		if ran, stopped := q.pass(); !ran {
			return !stopped
		}
	}
	return false
}

// enqueue reports whether fn was accepted, and whether the caller has the turn now.
func (q *Queue) enqueue(fn func()) (ok, turn bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.stopped {
		return false, false
	}

	q.queue = append(q.queue, fn)
	turn = !q.running
	q.running = true
	return true, turn
}

// drain runs the queue until it is empty and reports whether it has stopped.
func (q *Queue) drain() bool {
	for {
		if ran, stopped := q.pass(); !ran {
			return stopped
		}
	}
}

// pass runs what is in the queue now. If there is nothing it gives the turn back and reports whether the queue has
// stopped. Only who has the turn calls it.
func (q *Queue) pass() (ran, stopped bool) {
	q.mu.Lock()
	fns := q.queue
	if len(fns) == 0 {
		q.running = false
		q.stopped = q.stopped || (q.opts.Finished != nil && q.opts.Finished())
		stopped = q.stopped
		q.mu.Unlock()
		return false, stopped
	}

	// The two buffers change places, so that others can post while these functions run without the lock.
	q.queue, q.idle = q.idle[:0], nil
	q.mu.Unlock()

	for i, fn := range fns {
		fns[i] = nil
		fn()
		if q.opts.AfterStep != nil {
			q.opts.AfterStep()
		}
	}
	q.idle = fns
	return true, false
}
