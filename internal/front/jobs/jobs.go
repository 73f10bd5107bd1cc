// Package jobs is the queue worker of the Go API.
//
// One goroutine takes as many records as there are free slots. Each record gets a goroutine that runs the user's
// function, and another that renews its lock. No transaction is open during the work, so a long job holds back no
// reader. Afterwards one short transaction stores the output and claims the record; exactly-once rests on that claim.
package jobs

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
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
	// stopGrace is how long jobs may go on reporting their outcomes after the worker is stopped.
	stopGrace = 2 * time.Second
	// The pause after a failed call doubles from the first to the last.
	pauseFirst, pauseLast = 10 * time.Millisecond, time.Second
	// So does the delay of a failed job, in a queue without a backoff.
	backoffFirst, backoffLast = 5 * time.Second, 15 * time.Minute

	warnEvery = time.Minute
)

// Config describes a worker. No field may be zero.
type Config struct {
	Caller       front.Caller
	Queue, Topic string
	Jobs         int           // at once
	Timeout      time.Duration // of Work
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

type worker struct {
	Config
	stop      context.CancelCauseFunc // ends Run with that error
	reporting context.Context         // ends stopGrace after the worker
	slots     chan struct{}           // an element for each job that runs
	running   sync.WaitGroup

	queueBacksOff atomic.Bool

	mu     sync.Mutex
	idle   []*writer // the most recently used last, so that a quiet worker needs one transactional id
	warned map[string]time.Duration
}

// Run works until ctx ends, or until an error that no retry can mend. It returns once all its jobs have.
func Run(parent context.Context, c Config) error {
	ctx, stop := context.WithCancelCause(parent)
	reporting, endReports := context.WithCancel(context.WithoutCancel(ctx))
	defer endReports()
	w := &worker{Config: c, stop: stop, reporting: reporting, slots: make(chan struct{}, c.Jobs),
		warned: map[string]time.Duration{}}

	// A worker that may not commit must find out before a job has any effect.
	first := w.borrow()
	err := w.retry(ctx, func() error { return w.open(ctx, first, txnTimeout) })
	for w.giveBack(first); err == nil; {
		err = w.retry(ctx, func() error { return w.take(ctx) })
	}
	stop(err)
	defer c.Clock.AfterFunc(stopGrace, endReports).Stop()
	if w.running.Wait(); parent.Err() != nil {
		return parent.Err()
	}
	return context.Cause(ctx)
}

// take waits for a free slot, and starts jobs. It locks no record that would have to wait.
func (w *worker) take(ctx context.Context) error {
	select {
	case w.slots <- struct{}{}:
		<-w.slots // only this goroutine fills slots
	case <-ctx.Done():
		return ctx.Err()
	}
	calling, cancel := context.WithTimeout(ctx, 2*callWait)
	defer cancel()
	taken, err := w.Caller.Take(calling, w.Queue, w.Topic,
		front.TakeOptions{MaxRecords: w.Jobs - len(w.slots), Wait: callWait})
	if err != nil {
		return err
	}
	if ctx.Err() != nil {
		w.Caller.Unsend(taken.Receipts...)
		return ctx.Err()
	}
	page, err := taken.Page(0, 0)
	if err != nil {
		w.Caller.Excuse(taken.Receipts...) // other records go on while these stay locked
		return err
	}
	for i, receipt := range taken.Receipts {
		w.slots <- struct{}{}
		w.running.Go(func() {
			defer func() { <-w.slots }()
			j := job{w, Delivery{page.Records[i], receipt, taken.Lock}}
			j.run(ctx)
		})
	}
	return nil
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

// writer is a transactional id, which one job at a time commits with.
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
