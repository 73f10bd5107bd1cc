// Command clusterdamage tests that a fault in the files of one node costs a cluster nothing. Each round founds a
// cluster of three daemons, kills one or all in mid-write, harms the files of one, and starts them in a random order.
// It prints a table of harms and outcomes, and exits with status 1 if a round failed.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"
)

var (
	binary   = flag.String("sekali", "./sekali", "the daemon")
	rounds   = flag.Int("rounds", 300, "how many")
	seed     = flag.Uint64("seed", 1, "of the first round; the next round has the next")
	only     = flag.String("only", "", "regular expression; seeds whose printed plan does not match are skipped")
	parallel = flag.Int("parallel", min(3*runtime.NumCPU(), 16), "clusters side by side")
	patience = flag.Duration("patience", time.Minute, "after which a step counts as stuck")
	dir      = flag.String("dir", "", "where data and logs go; default: the temporary directory")
	keep     = flag.Bool("keep", false, "keep the files of all rounds, not only of those that fail")
	tiered   = flag.Bool("tier", false, "tier every topic to a directory that the nodes share")
	recent   = flag.Bool("recent", false, "kill all nodes, and damage another of each partition's latest batches on each")
)

func main() {
	flag.Parse()
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	passed, err := run(ctx)
	cancel()
	switch {
	case err != nil:
		fmt.Fprintln(os.Stderr, "clusterdamage:", err)
		os.Exit(2)
	case !passed:
		os.Exit(1)
	}
}

func run(ctx context.Context) (passed bool, err error) {
	if *rounds < 1 || *parallel < 1 || *patience <= 0 {
		return false, errors.New("-rounds, -parallel and -patience must be above 0")
	}
	if _, err := exec.LookPath(*binary); err != nil {
		return false, fmt.Errorf("-sekali: %w", err)
	}
	plans, err := choosePlans(*seed, *rounds, *only)
	if err != nil {
		return false, err
	}
	home, err := os.MkdirTemp(*dir, "cluster-damage-")
	if err != nil {
		return false, err
	}
	if home, err = filepath.Abs(home); err != nil {
		return false, err
	}
	began := time.Now()
	var results []result
	for r := range playAll(ctx, home, plans) {
		fmt.Print(r)
		results = append(results, r)
	}
	fmt.Printf("\n%s\nThe rounds took %v.\n", summary(results), time.Since(began).Round(time.Second))
	passed = !slices.ContainsFunc(results, func(r result) bool { return r.err != nil })
	if passed && !*keep {
		return true, errors.Join(ctx.Err(), os.RemoveAll(home))
	}
	fmt.Printf("Logs and directories are in %s. To repeat a round: make cluster-damage SEED=N\n", home)
	return passed, ctx.Err()
}

// skippedMax ends the search for a plan that matches.
const skippedMax = 100_000

func choosePlans(seed uint64, count int, only string) (plans []plan, _ error) {
	pattern, err := regexp.Compile(only)
	if err != nil {
		return nil, fmt.Errorf("-only: %w", err)
	}
	for skipped := 0; len(plans) < count; seed++ {
		if p := newPlan(seed); pattern.MatchString(p.String()) {
			plans, skipped = append(plans, p), 0
		} else if skipped++; skipped == skippedMax {
			return nil, fmt.Errorf("-only matches no plan; one reads %q", p)
		}
	}
	return plans, nil
}

// playAll sends a result for each round that ends before ctx does.
func playAll(ctx context.Context, home string, plans []plan) <-chan result {
	todo, results := make(chan plan, len(plans)), make(chan result)
	for _, p := range plans {
		todo <- p
	}
	close(todo)
	var players sync.WaitGroup
	for range *parallel {
		players.Go(func() {
			for p := range todo {
				r := play(ctx, filepath.Join(home, fmt.Sprint("seed-", p.seed)), p)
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
