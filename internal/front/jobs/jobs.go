// Package jobs is the queue worker of the Go API.
//
// One goroutine takes records for the free slots, and while jobs are short some more (take.go, slots.go). In a slot,
// each record gets a goroutine that runs the user's function (call.go). No transaction is open during the work, so a
// long job holds back no reader. Afterwards one short transaction stores the output and claims the record; exactly-once
// rests on that claim.
//
// Jobs that begin together share their timers (watch.go). Those that finish together share that transaction, or the
// request that accepts them (rounds.go). So a short job that succeeds has no timer of its own, and no goroutine waits
// for it. All other requests take turns, so that a worker needs few connections however many jobs it has (turns.go).
package jobs

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
	"sekali/internal/front"
)

const (
	// callWait bounds a call, so that an outage is logged.
	callWait = 10 * time.Second
	// txnTimeout is the first timeout of a commit, and so how long a worker that dies in one holds back readers. It
	// doubles up to txnTimeoutMax for an output that needs longer, such as one under a quota.
	txnTimeout, txnTimeoutMax = 10 * time.Second, 160 * time.Second
	// stopGrace is how long jobs may go on reporting their outcomes after they are interrupted.
	stopGrace = 2 * time.Second
	// hangWait is how long a function has to return after the end of its context, at most.
	hangWait = 5 * time.Second
	// The pause after a failed call doubles from the first to the last.
	pauseFirst, pauseLast = 10 * time.Millisecond, time.Second
	// So does the delay of a failed job, in a queue without a backoff.
	backoffFirst, backoffLast = 5 * time.Second, 15 * time.Minute

	warnEvery = time.Minute
)

// Config describes a worker. Only Grace may be zero.
type Config struct {
	Caller       front.Caller
	Queue, Topic string
	Jobs         int           // at once
	Timeout      time.Duration // of Work
	Grace        time.Duration // for the running jobs, after the end of the worker's context
	Work         func(context.Context, Delivery) ([]Output, error)
	Log          *slog.Logger
	Clock        clock.Clock
}

// Delivery is the input of a job.
type Delivery struct {
	front.Stored
	Receipt front.Receipt
	Lock    time.Duration
}

// Output is what a job appends to one topic.
type Output struct {
	Topic   string
	Records []front.Record
}

// worker ends in four stages, each with a context of its own.
type worker struct {
	Config
	asked      context.Context // that of Run
	taking     context.Context // ends when the worker takes no more records; its cause is the error of Run
	working    context.Context // ends when the running jobs are interrupted
	committing context.Context // ends half of stopGrace later, until when commits outside a round may begin
	reporting  context.Context // ends with stopGrace, until when the jobs give their records back

	stopTaking, interrupt context.CancelCauseFunc

	slots      *slots
	running    sync.WaitGroup // the jobs
	calls      sync.WaitGroup // their functions, which may outlive them
	background sync.WaitGroup // the goroutines that end with reporting
	lastIn     *int32         // the partition in which a last delivery waits for this worker

	queueBacksOff     atomic.Bool
	rounds            *rounds
	commits, failures turns
	renewals, returns *batcher

	mu     sync.Mutex
	idle   []*writer // the most recently used last, so that a quiet worker needs one transactional id
	warned map[string]time.Duration
}

// Run works until ctx ends, or until an error that no retry can mend. It returns once all its jobs have.
func Run(ctx context.Context, c Config) error {
	w := &worker{Config: c, slots: newSlots(c.Jobs, c.Clock.Mono), rounds: newRounds(), warned: map[string]time.Duration{}}
	w.commits, w.failures = make(turns, reportsAtOnce), make(turns, reportsAtOnce)
	w.renewals = w.newBatcher(renewalsAtOnce, w.renew)
	w.returns = w.newBatcher(reportsAtOnce, func(jobs []*job) { w.postpone(front.Verdict{}, receiptsOf(jobs)...) })

	end := w.begin(ctx)
	defer end()

	// A worker that may not commit must find out before a job has any effect.
	first := w.borrow()
	err := w.retry(w.taking, func() error { return w.open(w.taking, first, txnTimeout) })
	w.giveBack(first)
	if err == nil {
		err = w.retry(w.taking, func() error { return w.Caller.CheckVerdicts(w.taking, w.Topic) })
	}

	for err == nil {
		err = w.retry(w.taking, w.take)
	}
	if w.taking.Err() == nil {
		w.halt(err)
	}

	w.returnReady(math.MaxInt64)
	w.running.Wait()
	close(w.rounds.handed)
	if c.Grace == 0 {
		w.calls.Wait()
	}

	if ctx.Err() != nil {
		return ctx.Err()
	}
	return context.Cause(w.taking)
}

// begin makes the worker's contexts, which the end of ctx ends one after the other. The result ends all at once.
func (w *worker) begin(ctx context.Context) (end func()) {
	w.asked = ctx
	w.taking, w.stopTaking = context.WithCancelCause(ctx)
	if w.Grace == 0 {
		w.working, w.interrupt = context.WithCancelCause(ctx)
	} else {
		w.working, w.interrupt = context.WithCancelCause(context.WithoutCancel(ctx))
	}
	reporting, endReports := context.WithCancel(context.WithoutCancel(ctx))
	committing, endCommits := context.WithCancel(reporting)
	w.committing, w.reporting = committing, reporting

	w.background.Go(func() {
		select {
		case <-w.working.Done():
		case <-ctx.Done():
			clock.SleepUnless(w.Clock, w.Grace, w.working.Done())
			w.interrupt(context.Cause(ctx))
		}

		clock.SleepUnless(w.Clock, stopGrace/2, reporting.Done())
		endCommits()
		clock.SleepUnless(w.Clock, stopGrace/2, reporting.Done())
		endReports()
	})

	return func() {
		w.halt(nil)
		endReports()
		w.background.Wait()
	}
}

// halt stops the worker without a grace, for an error after which its jobs could not commit.
func (w *worker) halt(err error) {
	w.stopTaking(err)
	w.interrupt(err)
}

// interrupted reports whether the running jobs are to end. The end of a context reaches its children one by one, so
// this can be true while a job's context is still alive.
func (w *worker) interrupted() bool {
	return w.working.Err() != nil || (w.Grace == 0 && w.asked.Err() != nil)
}

// retry repeats a call for as long as it fails through an outage, and ctx lasts.
func (w *worker) retry(ctx context.Context, call func() error) error {
	for pause := pauseFirst; ; pause = min(2*pause, pauseLast) {
		err := call()
		if ctx.Err() != nil || !front.Temporary(err) || errors.Is(err, front.ErrClosed) {
			return err
		}

		w.warn("sekali: the worker retries after an error", "err", err)
		clock.SleepUnless(w.Clock, pause, ctx.Done())
	}
}

// warn logs each message at most once in warnEvery.
func (w *worker) warn(msg string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if at, ok := w.warned[msg]; !ok || w.Clock.Mono()-at >= warnEvery {
		w.warned[msg] = w.Clock.Mono()
		w.Log.Warn(msg, args...)
	}
}

// writer is a transactional id, which one job or round at a time commits with.
type writer struct {
	*front.Writer // nil at first, and after a failure
	id            string
	timeout       time.Duration
}

func (w *worker) borrow() *writer {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.idle) == 0 {
		return &writer{id: w.Queue + "." + strings.ToLower(rand.Text())}
	}

	last := w.idle[len(w.idle)-1]
	w.idle = w.idle[:len(w.idle)-1]
	return last
}

func (w *worker) giveBack(by *writer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.idle = append(w.idle, by)
}

// open takes the writer's id anew if need be, which also settles a transaction whose outcome is unknown.
func (w *worker) open(ctx context.Context, by *writer, timeout time.Duration) (err error) {
	if by.Writer == nil || by.timeout != timeout {
		ctx, cancel := context.WithTimeout(ctx, callWait)
		defer cancel()
		by.timeout = timeout
		by.Writer, err = w.Caller.Writer(ctx, by.id, timeout)
	}
	return err
}
