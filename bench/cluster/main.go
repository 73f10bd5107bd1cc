// Command cluster measures three nodes of sekali and of Apache Kafka, never at the same time: the pause in
// acknowledgements at each kind of fault, throughput, idle memory, and stability under load. Every topic has three
// replicas, two of which must be in sync. It prints a table, and exits with status 1 if sekali misses a target.
// With -released it compares with an earlier release of sekali instead.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"sekali/internal/localcluster"
)

const ours, apache = "sekali", "kafka"

var (
	binary = flag.String("sekali", "./sekali", "the daemon")
	kafka  = flag.String("kafka", "compat/kafka", "the folder whose libraries.sh fetches Apache Kafka")
	dir    = flag.String("dir", "", "where data are kept meanwhile; default: the temporary directory")
	sides  = flag.String("sides", ours+","+apache, "what to measure")
	only   = flag.String("rows", "", "regular expression for rows: "+
		"kill, kill-1000, pause, follower, rolling, throughput, memory, steady, coordinator, txn-1, txn-16, move")
	rounds = flag.Int("rounds", 3, "of each fault, and of the throughput")
	turn   = flag.Duration("turn", 3*time.Second, "of one round of the throughput")
	warm   = flag.Duration("warm", 45*time.Second, "of load before Kafka's throughput is measured, for its JIT compiler")
	steady = flag.Duration("steady", 20*time.Second, "of full load, in which nothing may be elected or fenced")
	logs   = flag.Bool("logs", false, "print the end of each node's log after every row, not only after an error")
)

var errNoRow = errors.New("-rows matches no row; -h lists them")

func main() {
	flag.Parse()
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	met, err := run(ctx)
	cancel()
	switch {
	case err != nil:
		fmt.Fprintln(os.Stderr, "cluster:", err)
		os.Exit(2)
	case !met:
		os.Exit(1)
	}
}

func run(ctx context.Context) (met bool, err error) {
	pattern, err := regexp.Compile("^(" + cmp.Or(*only, ".*") + ")$")
	if err != nil {
		return false, fmt.Errorf("-rows: %w", err)
	}
	chosen := slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return !pattern.MatchString(r.name) })
	names := strings.Split(*sides, ",")
	switch {
	case *rounds < 1 || *turn <= 0 || *warm <= 0 || *steady <= 0 || *healMiB < 1:
		return false, errors.New("-rounds, -turn, -warm, -steady and -heal-mib must be above 0")
	case *released != "":
		return runPaired(ctx, pattern)
	case len(chosen) == 0:
		return false, errNoRow
	case slices.ContainsFunc(names, func(side string) bool { return side != ours && side != apache }):
		return false, fmt.Errorf("-sides takes %s, %s or both", ours, apache)
	}
	results := map[cell]*result{}
	for _, r := range chosen {
		for _, side := range names {
			began := time.Now()
			got, failure := measure(ctx, side, r)
			if ctx.Err() != nil {
				return false, ctx.Err()
			}
			if failure != nil {
				err = errors.Join(err, fmt.Errorf("%s, %s: %w", r.name, side, failure))
				continue
			}
			results[cell{r.name, side}] = got
			fmt.Fprintf(os.Stderr, "%s, %s (%.0f s): %s %.3g\n", r.name, side, time.Since(began).Seconds(), got.text, got.values)
		}
	}
	return printTable(os.Stdout, chosen, results), err
}

// measure runs one row on a new cluster.
func measure(ctx context.Context, side string, r row) (got *result, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(*rounds+1)*(3*time.Minute+*turn)+*warm+*steady)
	defer cancel()
	home, err := os.MkdirTemp(*dir, side)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(home)) }()
	program := localcluster.Sekali(*binary, r.settings...)
	switch side {
	case earlier:
		program = localcluster.Sekali(*released, r.settings...)
	case apache:
		if program, err = localcluster.Kafka(ctx, *kafka, r.settings...); err != nil {
			return nil, err
		}
	}
	if r.metrics {
		program = withMetrics(program)
	}
	c, err := localcluster.Start(ctx, home, program)
	if err != nil {
		return nil, err
	}
	err = c.CreateTopic(ctx, topic, r.partitions, r.topicSettings)
	if err == nil && side == apache && r.warmUp.Clients > 0 {
		_, err = r.warmUp.Over(r.partitions).Run(ctx, c, topic, *warm)
	}
	if err == nil {
		got, err = r.measure(ctx, c, r.partitions)
	}
	for _, n := range c.Nodes {
		if *logs || err != nil {
			fmt.Fprintf(os.Stderr, "--- %s, node %d\n%s", side, n.ID, n.Tail())
		}
	}
	return got, errors.Join(err, c.Close())
}
