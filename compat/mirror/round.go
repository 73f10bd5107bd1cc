package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/localcluster"
)

// A round owns a source, a target, the mirror between them and their clients.
type round struct {
	options
	plan
	home     string
	log      *log.Logger
	fail     context.CancelCauseFunc // ends the round from any goroutine
	from, to *site
	mirror   *process
	sent     history
	prepared preparedTxn
	counts   tally
	delayed  atomic.Int64 // WriteTxnMarkers requests

	mu       sync.Mutex
	cleanups []func()
}

type playFunc = func(*round, context.Context) error

// inRound calls play in a new directory, and ends all that it started. The directory of a failed round stays.
func inRound(ctx context.Context, o options, p plan, play playFunc) (tally, error) {
	began := time.Now()
	home, err := os.MkdirTemp(o.dir, "mirror-"+strings.ReplaceAll(p.name, "/", "-")+"-")
	if err != nil {
		return tally{}, err
	}
	r := &round{options: o, plan: p, home: home}
	file, err := os.Create(r.path("round.log"))
	if err != nil {
		return tally{}, err
	}
	r.log = log.New(file, "", log.Ltime|log.Lmicroseconds)
	ctx, cancel := context.WithTimeout(ctx, o.limit)
	ctx, r.fail = context.WithCancelCause(ctx)
	if err = play(r, ctx); !errors.Is(err, context.Cause(ctx)) {
		err = errors.Join(context.Cause(ctx), err)
	}
	cancel()
	for _, cleanup := range slices.Backward(r.cleanups) {
		cleanup()
	}
	r.counts[colSeconds] = int(time.Since(began).Round(time.Second).Seconds())
	if err = errors.Join(err, file.Close()); err != nil {
		return r.counts, fmt.Errorf("%w\n--- round.log\n%s--- mirror.log\n%s--- all files are in %s", err,
			localcluster.Tail(file.Name()), localcluster.Tail(r.path("mirror.log")), home)
	}
	if o.keep {
		return r.counts, nil
	}
	return r.counts, os.RemoveAll(home)
}

func (r *round) play(ctx context.Context) error {
	takeOver := r.promote
	if r.loss == notLost {
		takeOver = r.switchOver
	}
	return r.steps(ctx,
		step{"start both sides", together(r.startSource, r.startTarget)},
		step{"create the topics", r.createTopics},
		step{"grant the rights", r.grantRights},
		step{"prepare a transaction", func(ctx context.Context) error { return r.prepare(ctx, decided) }},
		step{"start the clients", r.startPipeline},
		step{"start the mirror", r.startMirror},
		step{"await outputs", r.awaitProgress},
		step{"await the first cut", r.awaitCut},
		step{"kill leaders and the mirror", together(r.killSourceLeader, r.killTargetLeader, r.killMirror)},
		step{"await outputs after the kills", r.awaitProgress},
		step{"take over", takeOver},
		step{"check what was copied", r.checkCopy},
		step{"check the rights", r.checkRights},
		step{"send the message ids again", r.repeatIDs},
		step{"finish on the target", r.finishPipeline},
		step{"repeat the takeover", r.repeatTakeover},
		step{"count the outputs", r.checkOutputs},
		step{"check the target's files", r.checkFiles})
}

type action = func(context.Context) error

type step struct {
	name string
	do   action
}

func (r *round) steps(ctx context.Context, all ...step) error {
	for _, s := range all {
		r.log.Print(s.name)
		if err := s.do(ctx); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	r.log.Print("done")
	return nil
}

// together runs actions at the same time, and waits for all of them.
func together(all ...action) action {
	return func(ctx context.Context) error {
		var wg sync.WaitGroup
		errs := make([]error, len(all))
		for i, do := range all {
			wg.Go(func() { errs[i] = do(ctx) })
		}
		wg.Wait()
		return errors.Join(errs...)
	}
}

func (r *round) path(name string) string { return filepath.Join(r.home, name) }

func (r *round) atEnd(cleanup func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cleanups = append(r.cleanups, cleanup)
}

// command runs a command of the build under test, logs it, and returns all that it printed.
func (r *round) command(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, r.sekali, args...)
	cmd.Env = localcluster.Environ()
	out, err := cmd.CombinedOutput()
	r.log.Printf("sekali %s: %v\n%s", strings.Join(args, " "), cmd.ProcessState, out)
	if err != nil {
		err = fmt.Errorf("sekali %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out)), err
}

// pause waits for a random time below most. It paces loads and scatters kills; no check depends on it.
func pause(ctx context.Context, most time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(rand.N(most)):
	}
}

// await repeats try until it succeeds, and returns its last error when ctx ends.
func await(ctx context.Context, try func() error) error {
	for {
		err := try()
		if err == nil {
			return nil
		}
		if pause(ctx, 200*time.Millisecond); ctx.Err() != nil {
			return err
		}
	}
}
