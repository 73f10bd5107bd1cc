// Package cluster measures three nodes of sekali and of Apache Kafka, never at the same time: the pause in
// acknowledgements at each kind of fault, throughput, idle memory, and stability under load. Every topic has three
// replicas, two of which must be in sync. With -released it compares with an earlier release of sekali instead.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
	"sekali/internal/localcluster"
)

const ours, apache = "sekali", "kafka"

var (
	opt = suite.Options{Rounds: 3, Turn: 3 * time.Second, Warm: 45 * time.Second, Sides: []string{ours, apache},
		Page: "bench/results/three-nodes.md"}
	settle = opt.Flags.Duration("settle", time.Second, "before a fault, and after the acknowledgements have resumed")
	steady = opt.Flags.Duration("steady", 20*time.Second, "of full load, in which nothing may be elected or fenced")
	logs   = opt.Flags.Bool("logs", false, "print the end of each node's log after every row, not only after an error")
)

// Run is the suite.
func Run(ctx context.Context, args []string) (met bool, err error) {
	var names []string
	for _, r := range rows {
		names = append(names, r.name)
	}
	if err := opt.Parse("cluster", args, names...); err != nil {
		return false, err
	}
	pattern, err := suite.Matcher(opt.Rows)
	if err != nil {
		return false, fmt.Errorf("-rows: %w", err)
	}
	chosen := slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return !pattern.MatchString(r.name) })
	switch {
	case *released != "":
		return runPaired(ctx, pattern)
	case len(chosen) == 0:
		return false, suite.ErrNoRow
	case slices.ContainsFunc(opt.Sides, func(side string) bool { return side != ours && side != apache }):
		return false, fmt.Errorf("-sides takes %s, %s or both", ours, apache)
	}
	results := map[cell]*result{}
	for _, r := range chosen {
		for _, side := range opt.Sides {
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
	unsaved := opt.Publish("Three nodes beside Apache Kafka", func(w io.Writer) {
		run := goal.NewRun("make bench-cluster", opt.Sekali, nil)
		fmt.Fprintf(w, "Written by `%s` on %s.\n%s.\n\n", run.Command, run.Time.Format(time.DateOnly), run.Machine)
		met = printTable(w, chosen, results)
	})
	return met, errors.Join(err, unsaved)
}

// measure runs one row on a new cluster.
func measure(ctx context.Context, side string, r row) (got *result, err error) {
	rounds := time.Duration(opt.Rounds*max(r.repeat, 1) + 1)
	ctx, cancel := context.WithTimeout(ctx, rounds*(3*time.Minute+opt.Turn)+opt.Warm+*steady)
	defer cancel()
	program := localcluster.Sekali(opt.Sekali, r.settings...)
	switch side {
	case earlier:
		program = localcluster.Sekali(*released, r.settings...)
	case apache:
		if program, err = localcluster.Kafka(ctx, opt.Kafka, r.settings...); err != nil {
			return nil, err
		}
	}
	if r.metrics {
		program = program.WithAdmin("127.0.0.1:0")
	}
	if r.network != nil {
		defer r.network.Close()
		program = r.network.Connect(program)
	}
	c, err := opt.Start(ctx, localcluster.Size, program)
	if err != nil {
		return nil, err
	}
	err = c.CreateTopic(ctx, topic, r.partitions, r.topicSettings)
	if err == nil && side == apache && r.warmUp.Clients > 0 {
		_, err = r.warmUp.Over(r.partitions).Run(ctx, c.Cluster, topic, opt.Warm)
	}
	if err == nil {
		got, err = r.measure(ctx, c.Cluster, r.partitions)
	}
	for _, n := range c.Nodes {
		if *logs || err != nil {
			fmt.Fprintf(os.Stderr, "--- %s, node %d\n%s", side, n.ID, n.Tail())
		}
	}
	return got, errors.Join(err, c.Close())
}
