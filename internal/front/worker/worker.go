// Package worker is the read-process-write loop of the Go API.
//
// Instances of a worker do not know of each other, and each has a transactional id of its own. A transaction first
// claims its input: it stages the group's next offsets on the condition that the group is where the records begin. The
// coordinator grants that to one transaction at a time, so exactly-once rests on the claim alone, and what an instance
// believes of the group's offsets may be stale. An instance that loses a partition goes on with the others.
package worker

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/front/state"
)

const (
	// refreshEvery is how often the topic and the group's offsets are read; refreshSoon, while a partition is paused.
	refreshEvery, refreshSoon = time.Second, 100 * time.Millisecond
	// The pause after a failure doubles from the first to the last.
	pauseFirst, pauseLast = 5 * time.Millisecond, time.Second
	// callWait bounds a call outside a transaction, so that an outage is logged.
	callWait = 10 * time.Second
	// stopGrace is how long a commit may go on after the worker is stopped. An open transaction holds back readers.
	stopGrace = 2 * time.Second
	warnEvery = time.Minute
)

// Config describes a worker. Only MaxRecords, SkipDeleted and what concerns the state may be zero.
type Config struct {
	Caller       front.Caller
	Group, Topic string
	MaxRecords   int           // of a transaction
	Timeout      time.Duration // of a transaction
	SkipDeleted  bool
	Process      func(context.Context, *front.Tx, *state.Change, []front.Stored) error
	Log          *slog.Logger
	Clock        clock.Clock

	State         string // its topic
	MaxStateBytes int64
}

type worker struct {
	Config
	id     string
	writer *front.Writer // nil after a failure
	fenced bool          // the last transaction was fenced before it had claimed anything
	feed   *front.Feed

	input      front.Topic
	partitions []partition
	turn       int // the partition that goes first into the next transaction
	limit      limit
	refreshAt  time.Duration // on Clock.Mono
	warned     map[string]time.Duration

	state      *state.Keeper // nil without Config.State
	standUntil time.Duration // on Clock.Mono
}

// finalError ends the worker, whatever its cause matches.
type finalError struct{ cause error }

func (e *finalError) Error() string { return e.cause.Error() }

// Run works until ctx ends, or until an error that no retry can mend.
func Run(ctx context.Context, c Config) error {
	w := &worker{Config: c, id: c.Group + "." + strings.ToLower(rand.Text()), feed: c.Caller.Feed(ctx, c.Topic),
		limit: newLimit(c.MaxRecords, c.Timeout), warned: map[string]time.Duration{}}
	defer w.feed.Close()
	if c.State != "" {
		w.state = state.NewKeeper(state.Config{Caller: c.Caller, Topic: c.State, MaxMemory: c.MaxStateBytes, Log: c.Log,
			CallWait: callWait}, c.Group, c.Topic)
	}

	for pause := pauseFirst; ctx.Err() == nil; {
		committed, err := w.step(ctx)
		if final, ok := errors.AsType[*finalError](err); ok {
			return final.cause
		}
		switch {
		case committed:
			pause = pauseFirst
		case err == nil, ctx.Err() != nil:
		case errors.Is(err, front.ErrGroupActive):
			return fmt.Errorf("%w: Kafka consumers have joined group %q; give the worker a group of its own",
				front.ErrRejected, w.Group)
		case !w.temporary(err):
			return err
		default:
			w.warn("sekali: the worker retries after an error", "err", err)
			clock.SleepUnless(w.Clock, pause, ctx.Done())
			pause = min(2*pause, pauseLast)
			w.refreshAt = 0
		}
	}
	return ctx.Err()
}

// temporary reports whether the worker retries after an error. A missing input topic counts only once the worker has
// seen it.
func (w *worker) temporary(err error) bool {
	inputGone := errors.Is(err, front.ErrNotFound) && w.partitions != nil
	return front.Temporary(err) || errors.Is(err, front.ErrRecreated) || inputGone
}

// warn logs each message at most once in warnEvery.
func (w *worker) warn(msg string, args ...any) {
	if at, ok := w.warned[msg]; !ok || w.Clock.Mono()-at >= warnEvery {
		w.warned[msg] = w.Clock.Mono()
		w.Log.Warn(msg, args...)
	}
}

// step runs one transaction, or else waits briefly for records.
func (w *worker) step(ctx context.Context) (committed bool, _ error) {
	if w.writer == nil || w.Clock.Mono() >= w.refreshAt {
		if standing, err := w.loadState(ctx); standing || err != nil {
			return false, err
		}
		if err := w.refresh(ctx); err != nil {
			return false, err
		}
	}

	if w.state != nil && !w.partitions[0].active { // no transaction can begin before the next refresh
		clock.SleepUnless(w.Clock, w.refreshAt-w.Clock.Mono(), ctx.Done())
		return false, nil
	}

	shares := w.nextShares()
	if w.state != nil {
		shares = w.withFirstPartition(shares)
	}
	if len(shares) == 0 {
		return false, w.poll()
	}

	won, err := w.transact(ctx, shares)

	// After a lost claim or an error the group's offset is not known, so the partition waits for a refresh.
	for _, s := range shares {
		if err == nil && won[s.Partition] {
			w.advance(s)
		} else {
			w.pause(s.Partition)
		}
	}

	// The id of an instance expires when it has had no work for days. That is a failure only if a new Writer fails too.
	again := w.fenced
	w.fenced = len(won) == 0 && errors.Is(err, front.ErrFenced)
	if w.fenced && !again {
		w.writer = nil
		return false, nil
	}

	if errors.Is(err, front.ErrMoved) && !errors.Is(err, front.ErrUnknownOutcome) {
		return false, nil
	}
	if err != nil {
		w.writer = nil
	}
	return err == nil, err
}

// transact processes the shares that it can claim, and returns their partitions.
func (w *worker) transact(ctx context.Context, shares []share) (won map[int32]bool, err error) {
	working, stopWork := context.WithTimeout(ctx, w.Timeout)
	defer stopWork()

	// The commit or abort may outlast the work by stopGrace, since an open transaction holds back readers.
	ending, stopEnd := context.WithCancel(context.WithoutCancel(ctx))
	defer stopEnd()
	defer context.AfterFunc(working, func() {
		clock.SleepUnless(w.Clock, stopGrace, ending.Done())
		stopEnd()
	})()

	moves := make([]front.Move, len(shares))
	for i, s := range shares {
		moves[i] = s.Move
	}

	var records []front.Stored
	var call time.Duration
	began := w.Clock.Mono()
	err = w.writer.Transact(ending, func(tx *front.Tx) (err error) {
		if won, err = tx.Claim(working, w.Group, &w.input, moves); err != nil {
			return err
		}
		for _, s := range shares {
			if !won[s.Partition] {
				continue
			}
			if err := w.checkGap(s); err != nil {
				return err
			}
			if records == nil {
				records = slices.Clip(s.records) // only a second share costs a copy
			} else {
				records = append(records, s.records...)
			}
		}

		return w.withState(working, tx, moves, won, func(change *state.Change) error {
			called := w.Clock.Mono()
			err := w.process(working, tx, change, records)
			call = w.Clock.Mono() - called
			return err
		})
	})

	// If a read was held back, the appends for earlier records may be the cause.
	tooMany := working.Err() != nil || errors.Is(err, front.ErrPending)
	if err == nil {
		w.limit.committed(len(records), call, w.Clock.Mono()-began)
	} else if tooMany && len(records) > 0 {
		w.limit.exceeded(len(records))
	}
	return won, err
}

// process calls the user's function. Its error is final unless the broker or the end of ctx has caused it.
func (w *worker) process(ctx context.Context, tx *front.Tx, change *state.Change, records []front.Stored) error {
	if len(records) == 0 {
		return nil
	}

	err := w.Process(ctx, tx, change, records)
	if err == nil { // a function that has left because ctx ended may have passed over records
		err = ctx.Err()
	}

	switch failed := tx.Failed(); {
	case err == nil && failed == nil:
		return nil
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return &front.Error{Kind: front.ErrUnavailable,
			Message: fmt.Sprintf("%d records were not processed within the Timeout of %v: %v", len(records), w.Timeout, err)}
	case front.Temporary(failed):
		return failed
	case errors.Is(errors.Join(err, failed), front.ErrTooLarge) && w.limit.shrink(len(records)):
		return &front.Error{Kind: front.ErrUnavailable, Cause: cmp.Or(failed, err),
			Message: fmt.Sprintf("%d records were too many for one transaction", len(records))}
	case errors.Is(err, front.ErrPending) && failed == nil: // the abort may be what the other transaction waits for
		return &front.Error{Kind: front.ErrPending, Message: "the function has failed", Cause: err}
	case err == nil:
		err = failed
	}
	return &finalError{err}
}
