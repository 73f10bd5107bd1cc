package mirror

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/retry"
	"sekali/internal/mirror/source"
	"sekali/internal/mirror/status"
	"sekali/internal/mirror/target"
)

// ErrSuperseded means that another process took the mirror, and no takeover followed.
var ErrSuperseded = errors.New("another process has taken this mirror")

// errTakenOver ends a run without an error.
var errTakenOver = errors.New("the target has taken over")

// Options configure Run.
type Options struct {
	Name   string
	Source *source.Client
	Target *target.Client

	Topics        string        // a regular expression for whole names; empty for all that do not begin with __
	ExcludeGroups string        // the same for groups; empty for none
	Interval      time.Duration // between rounds; 0 is a second
	NoACLs        bool
	Adopt         bool // continue topics that the target has, if the source continues them
	Loose         bool // make no cuts, and read no internal topic

	Flags  string // those that name the two clusters in an advised command, each after a space
	Log    *slog.Logger
	Report func(status.Status) // called with each state that is saved; it must not block
}

// Run follows the source until ctx ends, and outlasts failures of both sides. It returns nil after a takeover.
func Run(ctx context.Context, o Options) error {
	o.Interval = cmp.Or(o.Interval, time.Second)
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))

	r := newRun(o)
	err := r.follow(ctx)
	for errors.Is(err, journal.ErrDamaged) && retry.Sleep(ctx, r.tick) {
		o.Log.Warn("the held batches are fetched again", "reason", err)
		r = newRun(o)
		r.heldLost = true
		err = r.follow(ctx)
	}

	if errors.Is(err, target.ErrFenced) || errors.Is(err, journal.ErrNoMirror) {
		err = r.awaitSuccessor(ctx)
	}
	if errors.Is(err, errTakenOver) {
		o.Log.Info("the target has taken over; to use this name again, delete its journal",
			"journal", target.JournalTopic(o.Name))
		return nil
	}
	return cmp.Or(ctx.Err(), err)
}

func newRun(o Options) *run {
	return &run{
		Options: o, tick: min(o.Interval, time.Second), topics: map[string]*topic{}, feeds: map[cut.Partition]*feed{},
		lanes: map[laneID]bool{}, slots: map[int32]int{}, troubles: troubles{log: o.Log},
		fed: newSignal(), held: newSignal(), unopened: newSignal(), again: newSignal(), outdated: newSignal(),
	}
}

// run is one generation of a mirror.
type run struct {
	Options
	tick     time.Duration // the pace of everything but rounds
	heldLost bool          // the last generation could not read all held batches
	filter   journal.Filter
	finder   *cut.Finder
	stop     context.CancelCauseFunc
	workers  sync.WaitGroup
	troubles troubles
	lull     lull

	// These belong to keepHeld.
	unreadable   error
	unreadableAt time.Time

	fed      signal // a cut may be ready, or may have reached the partitions
	held     signal // drain has work
	unopened signal // mend has work
	again    signal // the next round should not wait for the interval
	outdated signal // the source's metadata may have changed

	// journalMu makes an append to the journal and its effect on the state one step. It is taken before mu.
	journalMu sync.Mutex
	journal   *journal.Writer

	mu       sync.Mutex    // not held across a request
	state    journal.State // without its topics; its slices are replaced, never changed
	saved    time.Time
	meter    meter
	metadata *source.Metadata
	topics   map[string]*topic
	feeds    map[cut.Partition]*feed
	lanes    map[laneID]bool
	slots    map[int32]int // by leader, how many feeds were given one
	rounds   rounds

	savedLogged int64 // Logged of the cut that the journal has
}

func (r *run) follow(ctx context.Context) error {
	ctx, r.stop = context.WithCancelCause(ctx)
	defer r.stop(nil)
	if err := r.start(ctx); err != nil {
		return err
	}

	r.loop(ctx, taskDiscover, r.tick, r.outdated, (&discovery{run: r, ownSettings: map[string]policy.Settings{}}).discover)
	r.loop(ctx, taskRound, r.Interval, r.again, (&rounder{run: r}).round)
	r.loop(ctx, taskAdvance, r.tick, r.fed, (&advancer{run: r, copiedQueues: map[string]copiedQueue{}}).advance)
	r.loop(ctx, taskDrain, r.tick, r.held, r.drain)
	r.loop(ctx, taskMend, r.tick/4, r.unopened, r.mend)
	r.loop(ctx, taskHeartbeat, r.tick/2, nil, r.heartbeat)

	r.workers.Wait()
	return context.Cause(ctx)
}

// loop runs a step at an interval, and when it is woken.
func (r *run) loop(ctx context.Context, t task, every time.Duration, wake signal, step func(context.Context) error) {
	r.workers.Go(func() {
		ticker := time.NewTicker(max(every, time.Millisecond))
		defer ticker.Stop()

		for ctx.Err() == nil {
			if err := step(ctx); ctx.Err() == nil {
				r.troubles.set(t, err)
				r.stopIfFatal(err)
			}
			select {
			case <-ticker.C:
			case <-wake:
			case <-ctx.Done():
			}
		}
	})
}

func (r *run) locked(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	do()
}

// signal wakes a loop.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}
