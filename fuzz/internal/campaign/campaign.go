// Package campaign plays seeded rounds against real daemons, several side by side, and prints a table of their
// outcomes. A command supplies the plan of a seed and the steps of a round.
package campaign

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"syscall"
	"time"
)

// Rounds is the size of a whole campaign.
const Rounds = 300

// Campaign is one kind of rounds. P is what a seed decides.
type Campaign[P fmt.Stringer] struct {
	Name     string   // of its make target
	Header   string   // of the table's two first columns, as "a | b"
	Rows     []string // all that a Result may name, in the table's order
	Parallel int      // how many rounds run side by side unless a flag says otherwise
	LastSeed uint64   // if set, the seeds from 1 to this one are all the plans that there are

	Plan    func(seed uint64) P
	Prepare func(ctx context.Context, home string) (daemon string, _ error) // home is for files of all rounds
	Steps   func(*Round, P) []Step
}

// options are the flags that all campaigns have.
type options struct {
	rounds, parallel int
	seed             uint64
	only, dir        string
	patience         time.Duration
	keep             bool
}

// Main parses the flags and plays the rounds. It exits with status 1 if one failed, and 2 if they could not be played.
func (c Campaign[P]) Main() {
	var o options
	flag.IntVar(&o.rounds, "rounds", Rounds, "how many")
	flag.Uint64Var(&o.seed, "seed", 1, "of the first round; the next round has the next")
	flag.StringVar(&o.only, "only", "", "regular expression; seeds whose printed plan does not match are skipped")
	flag.IntVar(&o.parallel, "parallel", c.Parallel, "rounds side by side")
	flag.DurationVar(&o.patience, "patience", time.Minute, "after which a step counts as stuck")
	flag.StringVar(&o.dir, "dir", "", "where data and logs go; default: the temporary directory")
	flag.BoolVar(&o.keep, "keep", false, "keep the files of all rounds, not only of those that fail")
	flag.Parse()
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	passed, err := c.run(ctx, o)
	cancel()
	switch {
	case err != nil:
		fmt.Fprintf(os.Stderr, "%s: %v\n", c.Name, err)
		os.Exit(2)
	case !passed:
		os.Exit(1)
	}
}

func (c Campaign[P]) run(ctx context.Context, o options) (passed bool, err error) {
	if o.rounds < 1 || o.parallel < 1 || o.patience <= 0 {
		return false, errors.New("-rounds, -parallel and -patience must be above 0")
	}
	seeds, err := c.chooseSeeds(o)
	if err != nil {
		return false, err
	}
	home, err := os.MkdirTemp(o.dir, c.Name+"-")
	if err != nil {
		return false, err
	}
	if home, err = filepath.Abs(home); err != nil {
		return false, err
	}
	daemon, err := c.Prepare(ctx, home)
	if err != nil {
		return false, errors.Join(err, os.RemoveAll(home))
	}
	began := time.Now()
	var results []Result
	for r := range playAll(ctx, seeds, o.parallel, func(seed uint64) Result {
		p := c.Plan(seed)
		r := &Round{Result: Result{seed: seed, plan: p.String()}, Daemon: daemon, Patience: o.patience,
			Dir: filepath.Join(home, fmt.Sprint("seed-", seed))}
		return r.play(ctx, c.Steps(r, p), o.keep)
	}) {
		fmt.Print(r)
		results = append(results, r)
	}
	fmt.Printf("\n%s\nThe rounds took %v.\n", summary(c.Header, c.Rows, results), time.Since(began).Round(time.Second))
	passed = !slices.ContainsFunc(results, func(r Result) bool { return r.err != nil })
	if passed && !o.keep {
		return true, errors.Join(ctx.Err(), os.RemoveAll(home))
	}
	fmt.Printf("Logs and directories are in %s. To repeat a round: make %s SEED=N\n", home, c.Name)
	return passed, ctx.Err()
}

// skippedMax ends the search for a plan that matches.
const skippedMax = 100_000

func (c Campaign[P]) chooseSeeds(o options) (seeds []uint64, _ error) {
	pattern, err := regexp.Compile(o.only)
	if err != nil {
		return nil, fmt.Errorf("-only: %w", err)
	}
	for seed, skipped := o.seed, 0; len(seeds) < o.rounds; seed++ {
		if c.LastSeed > 0 && (seed == 0 || seed > c.LastSeed) {
			if len(seeds) > 0 {
				break
			}
			return nil, fmt.Errorf("no plan matches; the seeds are 1 to %d, and the first reads %q", c.LastSeed, c.Plan(1))
		}
		if p := c.Plan(seed); pattern.MatchString(p.String()) {
			seeds, skipped = append(seeds, seed), 0
		} else if skipped++; skipped == skippedMax {
			return nil, fmt.Errorf("-only matches no plan; one reads %q", p)
		}
	}
	return seeds, nil
}

// playAll sends a result for each round that ends before ctx does.
func playAll(ctx context.Context, seeds []uint64, parallel int, play func(uint64) Result) <-chan Result {
	todo, results := make(chan uint64, len(seeds)), make(chan Result)
	for _, seed := range seeds {
		todo <- seed
	}
	close(todo)
	var players sync.WaitGroup
	for range parallel {
		players.Go(func() {
			for seed := range todo {
				r := play(seed)
				if ctx.Err() != nil {
					return
				}
				results <- r
			}
		})
	}
	go func() {
		players.Wait()
		close(results)
	}()
	return results
}

// Pick returns one of the values.
func Pick[T any](rng *rand.Rand, from ...T) T { return from[rng.IntN(len(from))] }
