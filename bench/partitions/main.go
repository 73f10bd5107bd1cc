// Command partitions measures what flushing every write costs when keys are spread over many partitions: on one node,
// on a slow disk and on three nodes, beside Apache Kafka. The brokers of a setup run at the same time and take the load
// in turn. It prints the targets and the figures, and exits with status 1 if sekali misses a target.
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

	"sekali/bench/goal"
)

var (
	binary = flag.String("sekali", "./sekali", "the daemon")
	before = flag.String("baseline", "", "another build for the side baseline; default: the daemon with sekali.wal=false")
	kafka  = flag.String("kafka", "compat/kafka", "the folder whose libraries.sh fetches Apache Kafka")
	dir    = flag.String("dir", "", "where data are kept meanwhile, on a disk; default: the temporary directory")
	cpus   = flag.String("cpus", "", "the processors of every broker, as for taskset -c; default: those of the clients")
	sides  = flag.String("sides", strings.Join(allSides, ","), "what to measure")
	only   = flag.String("rows", "", "regular expression for rows: "+rowNames())
	rounds = flag.Int("rounds", 3, "of each figure that a target needs; the others are taken once")
	turn   = flag.Duration("turn", 3*time.Second, "of one load")
	warm   = flag.Duration("warm", 100*time.Second, "of load before Kafka is measured; twice as long for three nodes")
)

func main() {
	flag.Parse()
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	met, err := run(ctx)
	cancel()
	switch {
	case err != nil:
		fmt.Fprintln(os.Stderr, "partitions:", err)
		os.Exit(2)
	case !met:
		os.Exit(1)
	}
}

func run(ctx context.Context) (met bool, err error) {
	if *rounds < 1 || *turn <= 0 || *warm <= 0 {
		return false, errors.New("-rounds, -turn and -warm must be above 0")
	}
	chosen, err := choose(*only, strings.Split(*sides, ","))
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
	command := fmt.Sprintf("make bench-partitions ARGS='-rounds %d -turn %v -warm %v'", *rounds, *turn, *warm)
	if *cpus != "" {
		command = strings.TrimSuffix(command, "'") + " -cpus " + *cpus + "'"
	}
	return printTables(os.Stdout, goal.NewRun(command, *binary, judge(found)), chosen, found), cmp.Or(ctx.Err(), err)
}

// choose returns the rows whose names match, with only these sides.
func choose(pattern string, sides []string) ([]row, error) {
	matcher, err := regexp.Compile("^(" + cmp.Or(pattern, ".*") + ")$")
	if err != nil {
		return nil, fmt.Errorf("-rows: %w", err)
	}
	for _, side := range sides {
		if !slices.Contains(allSides, side) {
			return nil, fmt.Errorf("-sides: %q is none of %s", side, strings.Join(allSides, ", "))
		}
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
		return nil, errors.New("-rows matches no row of these sides; -h lists them")
	}
	return chosen, nil
}

// measure runs the rows of one setup. The order of the sides is reversed in every other round.
func measure(ctx context.Context, rows []row, found figures) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute+4**warm+time.Duration(*rounds*len(rows)*len(allSides))**turn)
	defer cancel()
	brokers := map[string]*broker{}
	defer func() {
		for _, b := range brokers {
			err = errors.Join(err, b.close())
		}
	}()
	if err := prepare(ctx, rows, brokers); err != nil {
		return err
	}
	for round := range *rounds {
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
