// Package size measures three idle nodes of sekali with many partitions: creation, a failover, a stop and a start.
// Every node holds every partition.
package size

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"
	"time"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
	"sekali/internal/localcluster"
)

var (
	opt   = suite.Options{Rounds: 3, Page: "bench/results/size.md"}
	sizes = []string{"1000", "4000", "12000"}
)

// limitMet matches the lines of a node's log which say that a time limit was too short, since no disk is slow here.
var limitMet = regexp.MustCompile(`.*(without handing over|before all was closed|to the disk hang|demoted a node).*`)

// Run is the suite. Its target is that no node meets a time limit.
func Run(ctx context.Context, args []string) (met bool, err error) {
	if err := opt.Parse("size", args, sizes...); err != nil {
		return false, err
	}
	chosen, err := suite.Matcher(opt.Rows)
	if err != nil {
		return false, fmt.Errorf("-rows: %w", err)
	}

	var figures suite.Figures
	met = true
	for _, size := range sizes {
		if !chosen.MatchString(size) {
			continue
		}

		partitions, _ := strconv.Atoi(size) // the names are numbers
		limits, err := measure(ctx, partitions, func(what, unit string, v float64) { figures.Add(what, unit, size, v) })
		if err != nil {
			return false, fmt.Errorf("%s partitions: %w", size, err)
		}
		met = met && limits == 0
	}
	if len(figures) == 0 {
		return false, suite.ErrNoRow
	}

	return met, opt.Publish("Three nodes with many partitions", func(w io.Writer) {
		run := goal.NewRun("make bench-size", opt.Sekali, nil)
		fmt.Fprintf(w, "Written by `%s` on %s.\n%s.\n\n", run.Command, run.Time.Format(time.DateOnly), run.Machine)
		fmt.Fprintf(w, "The columns are numbers of partitions, and the figures medians of %d rounds with their range.\n"+
			"[The suite's page](../README.md#the-size-of-a-cluster) describes the rows.\n\n%s", opt.Rounds, figures.Table(sizes))
	})
}

// measure runs all rounds on a new cluster, and returns how many time limits its nodes have met.
func measure(ctx context.Context, partitions int, note func(what, unit string, v float64)) (limits int, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(opt.Rounds+1)*4*time.Minute)
	defer cancel()

	brokers, err := opt.Start(ctx, localcluster.Size, localcluster.Sekali(opt.Sekali))
	if err != nil {
		return 0, err
	}
	err = newCluster(brokers, partitions, note).play(ctx)

	for _, n := range brokers.Nodes {
		log, unread := os.ReadFile(n.Log)
		if err = errors.Join(err, unread); err != nil {
			fmt.Fprintf(os.Stderr, "--- node %d\n%s", n.ID, n.Tail())
		}

		for _, line := range limitMet.FindAll(log, -1) {
			fmt.Fprintf(os.Stderr, "node %d: %s\n", n.ID, line)
			limits++
		}
	}

	note("time limits that a node has met", "count", float64(limits))
	return limits, errors.Join(err, brokers.Close())
}
