package jobs

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"runtime/pprof"
	"sync"

	"sekali/internal/clock"
)

// call is the run of a job's function. The job is reported by leaveCall or by cutOff, whichever comes first.
type call struct {
	ctx    context.Context // ends with the lock, the Timeout or the job, or when the worker interrupts its jobs
	cancel context.CancelCauseFunc

	mu       sync.Mutex
	over     bool          // leaveCall or cutOff has run
	returned chan struct{} // nil unless cutOff came first; closed by leaveCall
}

var exited = failureOf(errors.New("the job ended its goroutine with runtime.Goexit"))

// launch calls the function on a new goroutine, which serves nothing else. The function may hang, call
// runtime.Goexit, or leave the goroutine locked to a thread that it has changed.
func (j *job) launch() {
	j.calls.Add(1)
	go j.run()
}

// run makes a failure of every way in which the function can end, so that one bad record costs no other a delivery.
func (j *job) run() {
	pprof.SetGoroutineLabels(j.reporting) // those of the worker, in place of any that the slot's last function has set
	j.enterWatch()
	defer j.calls.Done()
	defer j.leaveCall()
	defer func() {
		if p := recover(); p != nil {
			j.failed = failureOf(fmt.Errorf("panic: %v", p))
			j.warnOf("sekali: a job panicked", j.failed.cause, "stack", string(debug.Stack()))
		}
	}()

	// This result stays only if the function neither returns nor panics.
	j.failed = exited
	outputs, err := j.Work(j.call.ctx, j.Delivery)
	if err != nil {
		j.failed = failureOf(err)
		return
	}
	j.outputs, j.failed = outputs, nil
}

// leaveCall follows the function, however that has ended.
func (j *job) leaveCall() {
	c := &j.call
	c.mu.Lock()
	wasCutOff := c.over
	c.over = true
	c.mu.Unlock()

	if wasCutOff {
		close(c.returned)
		return
	}
	j.conclude()
}

// cutOff is for a job whose function's context is ending. If the function still runs, the record goes back at once,
// since a function that hangs may never return. It does not wait.
func (j *job) cutOff() {
	c := &j.call
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.over {
		return
	}

	c.over, c.returned = true, make(chan struct{})
	go func() {
		<-c.ctx.Done() // the watch's context ends its children one by one
		j.reportAlone(j.giveUp)
	}()
}

// awaitReturn keeps the job's slot for a function that is slow to notice the end of its context. One that hangs loses
// the slot, or its record would take one more with each delivery, until the worker stands still. A worker with one job
// keeps waiting, since its function may rely on never running twice at once.
func (j *job) awaitReturn() {
	returned := j.call.returned
	if returned == nil {
		return
	}
	select {
	case <-returned:
		return
	default:
	}

	if !clock.SleepUnless(j.Clock, min(j.Timeout, hangWait), returned) {
		return
	}
	j.warnOf("sekali: a job hangs", errors.New("its function has not returned since its context ended"))

	if j.Jobs == 1 {
		select {
		case <-returned:
		case <-j.taking.Done():
		}
	}
}
