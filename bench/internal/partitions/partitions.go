// Package partitions measures what flushing every write costs when keys are spread over many partitions: on one node,
// on a slow disk and on three nodes, beside Apache Kafka. The brokers of a setup run at the same time and take the load
// in turn. It prints the targets and the figures.
package partitions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
)

var (
	opt = suite.Options{Rounds: 3, Turn: 3 * time.Second, Warm: 100 * time.Second, Sides: allSides,
		Page: "bench/results/partitions.md"}
	before = opt.Flags.String("baseline", "", "another build for the side baseline; default: sekali.wal=false")
	cpus   = opt.Flags.String("cpus", "", "the processors of every broker, as for taskset -c; default: the clients'")
)

// Run is the suite.
func Run(ctx context.Context, args []string) (met bool, err error) {
	if err := opt.Parse("partitions", args, rowNames()...); err != nil {
		return false, err
	}
	chosen, err := choose(opt.Rows, opt.Sides)
	if err != nil {
		return false, err
	}
	found := figures{}
	for rest := chosen; len(rest) > 0 && ctx.Err() == nil; {
		n := 1
		for n < len(rest) && rest[n].setup == rest[0].setup {
			n++
		}
		if failure := measure(ctx, rest[:n], found); failure != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", rest[0].setup.name, failure))
		}
		rest = rest[n:]
	}
	command := fmt.Sprintf("make bench-partitions ARGS='-rounds %d -turn %v -warm %v'", opt.Rounds, opt.Turn, opt.Warm)
	if *cpus != "" {
		command = strings.TrimSuffix(command, "'") + " -cpus " + *cpus + "'"
	}
	if err = cmp.Or(ctx.Err(), err); err != nil {
		opt.Page = ""
	}
	unsaved := opt.Publish("Many partitions beside Apache Kafka", func(w io.Writer) {
		met = printTables(w, goal.NewRun(command, opt.Sekali, judge(found)), chosen, found)
	})
	return met, errors.Join(err, unsaved)
}

// choose returns the rows whose names match, with only these sides.
func choose(pattern string, sides []string) ([]row, error) {
	matcher, err := suite.Choose(pattern, sides, allSides)
	if err != nil {
		return nil, err
	}
	keep := func(of []string) []string {
		return slices.DeleteFunc(slices.Clone(of), func(side string) bool { return !slices.Contains(sides, side) })
	}
	var chosen []row
	for _, r := range rows {
		if r.sides, r.once = keep(r.sides), keep(r.once); matcher.MatchString(r.name) && len(r.sidesOf(0)) > 0 {
			chosen = append(chosen, r)
		}
	}
	if len(chosen) == 0 {
		return nil, suite.ErrNoRow
	}
	return chosen, nil
}

// measure runs the rows of one setup. The order of the sides is reversed in every other round.
func measure(ctx context.Context, rows []row, found figures) (err error) {
	ctx, cancel := context.WithTimeout(ctx,
		10*time.Minute+4*opt.Warm+time.Duration(opt.Rounds*len(rows)*len(allSides))*opt.Turn)
	defer cancel()
	brokers := map[string]*broker{}
	defer func() {
		for _, b := range brokers {
			err = errors.Join(err, b.Close())
		}
	}()
	if err := prepare(ctx, rows, brokers); err != nil {
		return err
	}
	for round := range opt.Rounds {
		for _, r := range rows {
			for _, side := range r.sidesOf(round) {
				values, err := brokers[programOf(side)].measure(ctx, r, side)
				if err != nil {
					return fmt.Errorf("%s, %s: %w", r.name, side, err)
				}
				for unit, value := range values {
					at := cell{r.name, side, unit}
					found[at] = append(found[at], value)
					fmt.Fprintf(os.Stderr, "round %d, %s, %s: %s %s\n", round+1, r.name, side, goal.Short(value), unit)
				}
			}
		}
	}
	return nil
}

// prepare starts the brokers that the rows need, and has each create and write its topics.
func prepare(ctx context.Context, rows []row, brokers map[string]*broker) error {
	for _, program := range allSides {
		own := slices.DeleteFunc(slices.Clone(rows), func(r row) bool {
			return !slices.ContainsFunc(r.sidesOf(0), func(side string) bool { return programOf(side) == program })
		})
		if len(own) == 0 {
			continue
		}
		b, err := startBroker(ctx, rows[0].setup, program)
		if err == nil {
			brokers[program] = b
			err = b.warmUp(ctx, own)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", program, err)
		}
	}
	return nil
}
