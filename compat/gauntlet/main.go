// Command gauntlet runs payment services through faults, and judges their ledgers and their bank: each acknowledged
// payment must be charged and booked once. The rows of a round run side by side on a cluster of three, each under a
// prefix of its own. run.sh builds the services, and README.md describes the faults.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"

	"sekali/internal/localcluster"
	"sekali/internal/testkit/porttest"
)

// stepLimit only ends a step that hangs, so it leaves room for a busy machine.
const stepLimit = 7 * time.Minute

// rowsPerCore bounds the rows that run at once. With many more, nodes are fenced for being slow, and a JVM takes
// minutes to start.
const rowsPerCore = 6

// lockTime is how long a queue's worker has a record unless it renews the lock.
const lockTime = 10 * time.Second

var nodeSettings = []string{
	"auto.create.topics.enable=false",
	"group.initial.rebalance.delay.ms=0",
	"offsets.topic.num.partitions=3",
	"transaction.state.log.num.partitions=3",
	"group.share.min.record.lock.duration.ms=" + lockTime.String(),
	"group.share.record.lock.duration.ms=" + lockTime.String(),
}

var verbose = flag.Bool("v", false, "print each step as it ends")

// cluster is what the trials of a round share.
type cluster struct {
	*localcluster.Cluster
	dir  string   // for the logs
	urls []string // of the nodes' HTTP API
}

func main() {
	dir := flag.String("dir", "", "an empty folder for data and logs")
	only := flag.String("run", "", "regular expression: only these rows")
	flag.Parse()

	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer cancel()

	if err := run(ctx, *dir, *only); err != nil {
		fmt.Fprintln(os.Stderr, "gauntlet:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, dir, only string) error {
	pattern, err := regexp.Compile(only)
	if err != nil {
		return err
	}
	chosen := slices.DeleteFunc(rows(), func(r row) bool { return !pattern.MatchString(r.name) })
	if dir == "" || len(chosen) == 0 {
		return errors.New("give -dir, and a -run that matches a row")
	}

	// Neighbouring rows have the same client, so dealing them out spreads the JVMs over the rounds.
	rounds := make([][]row, 1+(len(chosen)-1)/(rowsPerCore*runtime.NumCPU()))
	for i, r := range chosen {
		rounds[i%len(rounds)] = append(rounds[i%len(rounds)], r)
	}

	var trials []*trial
	for i, round := range rounds {
		ran, err := runRound(ctx, filepath.Join(dir, fmt.Sprint("round", i+1)), round)
		trials = append(trials, ran...)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return errors.Join(err, report(trials))
		}
	}
	return report(trials)
}

// runRound runs rows side by side on a new cluster.
func runRound(ctx context.Context, dir string, chosen []row) (trials []*trial, err error) {
	if err := os.Mkdir(dir, 0o750); err != nil {
		return nil, err
	}

	on, err := startCluster(ctx, dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, on.Close()) }()

	for _, r := range chosen {
		t, err := newTrial(ctx, on, r)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", r.name, err)
		}
		defer t.close()
		trials = append(trials, t)
	}

	each(trials, func(t *trial) { t.runFaults(ctx) })
	if err := killLeader(ctx, on, trials); err != nil {
		for _, t := range trials {
			t.err = cmp.Or(t.err, err)
		}
	}
	return trials, nil
}

func startCluster(ctx context.Context, dir string) (*cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()

	web, err := porttest.Free(localcluster.Size)
	if err != nil {
		return nil, err
	}
	on := &cluster{dir: dir}
	for _, addr := range web {
		on.urls = append(on.urls, "http://"+addr)
	}

	on.Cluster, err = localcluster.Start(ctx, dir, func(c *localcluster.Cluster, n *localcluster.Node) ([]string, error) {
		command, err := localcluster.Sekali("sekali", nodeSettings...)(c, n)
		return append(command, "--http", web[n.ID-1]), err
	})
	return on, err
}

// each runs do for all trials at once.
func each(trials []*trial, do func(*trial)) {
	var all sync.WaitGroup
	for _, t := range trials {
		all.Go(func() { do(t) })
	}
	all.Wait()
}

// report prints a line for each row, and fails unless all ended as expected.
func report(trials []*trial) error {
	failed := 0
	for _, t := range trials {
		switch {
		case t.only == bareFaults && t.err == nil:
			fmt.Printf("ok   %s: %d payments read, %d restarts\n", t.name, len(t.ledger.payments()), t.restarts())
		case t.lacks == nil && t.err == nil:
			fmt.Printf("ok   %s: %d payments charged and booked once, %d restarts\n",
				t.name, len(t.ledger.payments()), t.restarts())
		case t.lacks != nil && errors.Is(t.err, t.lacks.harm):
			fmt.Printf("ok   %s fails as expected, at %v\n", t.name, t.err)
		case t.lacks != nil:
			failed++
			fmt.Printf("FAIL %s: got %v, want that %v\n%s", t.name, t.err, t.lacks.harm, t.logs())
		default:
			failed++
			fmt.Printf("FAIL %s, at %v\n%s", t.name, t.err, t.logs())
		}
	}

	fmt.Printf("%d passed, %d failed\n", len(trials)-failed, failed)
	if failed > 0 {
		return errors.New("some rows failed")
	}
	return nil
}
