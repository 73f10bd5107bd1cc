// Package worker measures DB.Process: in copying beside franz-go's GroupTransactSession, and with a state beside Kafka
// Streams on Apache Kafka.
package worker

import (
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

// The sides of the rows with a state.
const (
	ours     = "sekali"
	inMemory = "streams-memory"
	onRocks  = "streams-rocksdb"
)

var allSides = []string{ours, inMemory, onRocks}

type bench struct {
	suite.Options
	transactions, records int // of a turn that copies
	payments, keys        int // of a turn with a state

	sekali, kafka *site // of the current number of nodes; nil until a row needs it
	streams       *streams

	figures suite.Figures
	results []goal.Result
}

type row struct {
	name    string
	nodes   int
	measure func(b *bench, ctx context.Context, r row) error
}

// rows are sorted by the number of nodes. Those with Kafka come last, so that its JVMs do not run beside the others.
var rows = []row{
	{"copy", 1, (*bench).copies},
	{"load", 1, (*bench).loads},
	{"kill", 1, (*bench).kills},
	{"few-keys", 1, (*bench).fewKeys},
	{"many-keys", 1, (*bench).manyKeys},
	{"three-copy", 3, (*bench).copies},
	{"three-kill", 3, (*bench).kills},
	{"three-few-keys", 3, (*bench).fewKeys},
	{"three-many-keys", 3, (*bench).manyKeys},
}

// Run is the suite.
func Run(ctx context.Context, args []string) (met bool, err error) {
	b := &bench{Options: suite.Options{Rounds: 3, Warm: 2 * time.Minute, Sides: allSides,
		Page: "bench/results/worker.md"}}
	b.Flags.IntVar(&b.transactions, "transactions", 400, "of one turn that copies in small transactions")
	b.Flags.IntVar(&b.records, "records", 1_000_000, "of one turn that copies at the defaults")
	b.Flags.IntVar(&b.payments, "payments", 1_500_000, "that are timed in a turn with many keys; twice as many with few")
	b.Flags.IntVar(&b.keys, "keys", 1_000_000, "of the rows many-keys; the row load also has ten times as many")
	victim := b.Flags.String("victim", "", "only the row kill gives this, to start the worker that dies")

	var names []string
	for _, r := range rows {
		names = append(names, r.name)
	}
	if err := b.Parse("worker", args, names...); err != nil {
		return false, err
	}
	if *victim != "" {
		return false, dieInTransaction(ctx, strings.Split(*victim, ","))
	}

	matcher, err := suite.Choose(b.Rows, b.Sides, allSides)
	if err != nil {
		return false, err
	}
	chosen := slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return !matcher.MatchString(r.name) })
	if len(chosen) == 0 {
		return false, suite.ErrNoRow
	}

	err = errors.Join(b.measure(ctx, chosen), b.closeSites(), b.streams.close())
	if err != nil {
		b.Page = "" // what was measured is only printed
	}
	met = !slices.ContainsFunc(b.results, func(r goal.Result) bool { return r.Verdict == goal.Missed })
	return met, errors.Join(err, b.publish(args))
}

func (b *bench) measure(ctx context.Context, chosen []row) (err error) {
	for i, r := range chosen {
		if i == 0 || r.nodes != chosen[i-1].nodes {
			if err := b.closeSites(); err != nil {
				return err
			}
			b.sekali, err = b.startSekali(ctx, r.nodes)
			if err != nil {
				return err
			}
		}

		began := time.Now()
		if err := r.measure(b, ctx, r); err != nil {
			return fmt.Errorf("%s: %w", r.name, err)
		}
		fmt.Fprintf(os.Stderr, "%s took %v\n", r.name, time.Since(began).Round(time.Second))
	}
	return nil
}

func (b *bench) closeSites() error {
	err := errors.Join(b.sekali.close(), b.kafka.close())
	b.sekali, b.kafka = nil, nil
	return err
}

func (b *bench) publish(args []string) error {
	command := "make bench-worker"
	if len(args) > 0 {
		command += " ARGS='" + strings.Join(args, " ") + "'"
	}

	return b.Publish("The Go worker beside franz-go and Kafka Streams", func(w io.Writer) {
		goal.NewRun(command, b.Sekali, b.results).Table(w)
		fmt.Fprintf(w, method, b.figures.Table(b.Sides), b.Rounds, b.transactions, smallTransaction, b.records,
			2*b.payments, fewAccounts, b.payments, b.keys)
	})
}

const method = `
%s
The sides take turns for %d rounds, and sekali flushes every write. A turn that copies has %d transactions of %d
records, or %d records at the defaults. A turn with a state times %d payments for %d keys, or %d for %d keys.
Streams 4.4.0 has exactly_once_v2 and one thread, on Apache Kafka at its defaults, which flush nothing.
Every output is checked. [The suite's page](../README.md#the-go-worker) has the details.
`
