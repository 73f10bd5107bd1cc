// Package pipeline measures all of docs/production.md at once. Stock producers send payments with ids to three nodes,
// over TLS and with logins and ACLs. A worker books each in a ledger, and a read_committed reader audits that. The
// stock transactional loop also runs on three nodes of Apache Kafka.
package pipeline

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
)

// turnWindow is the deduplication window of the rows. It outlasts a turn.
const turnWindow = time.Hour

type bench struct {
	suite.Options
	own, released build
	slow          bool

	kafka   *kafka // nil until a row needs it; it then stays warm from row to row
	figures suite.Figures
}

// Run is the suite.
func Run(ctx context.Context, args []string) (met bool, _ error) {
	b := &bench{Options: suite.Options{Rounds: 3, Turn: 3 * time.Second, Warm: 10 * time.Minute,
		Sides: allSides, Page: "bench/results/pipeline.md"}}
	b.Flags.StringVar(&b.own.worker, "worker", "dist/bench-billing", "the build of bench/internal/pipeline/billing")
	b.Flags.StringVar(&b.released.daemon, "released", "", "the daemon of the side release, which does not run without")
	b.Flags.StringVar(&b.released.worker, "released-worker", "dist/bench-billing-released", "the worker of that side")
	b.Flags.BoolVar(&b.slow, "slow", false, "add 1 ms to each flush, with strace")

	var long longRun
	long.addFlags(&b.Flags)

	var names []string
	for _, r := range rows {
		names = append(names, r.name)
	}
	if err := b.Parse("pipeline [flags]", args, names...); err != nil {
		return false, err
	}
	b.own.daemon = b.Sekali

	if long.length > 0 {
		return long.measure(ctx, b)
	}
	return b.measureRows(ctx)
}

func (b *bench) measureRows(ctx context.Context) (met bool, err error) {
	if b.released.daemon == "" {
		b.Sides = slices.DeleteFunc(b.Sides, func(side string) bool { return side == release })
	}
	chosen, err := choose(b.Rows, b.Sides)
	if err != nil {
		return false, err
	}

	defer func() {
		if b.kafka != nil {
			err = errors.Join(err, b.kafka.stop())
		}
	}()

	var results []goal.Result
	for _, r := range chosen {
		if err := b.measureRow(ctx, r); err != nil {
			return false, fmt.Errorf("%s: %w", r.name, err)
		}
		results = append(results, r.judge(b.figures)...)
	}
	return allMet(results), b.publish(chosen, results)
}

func allMet(results []goal.Result) bool {
	return !slices.ContainsFunc(results, func(r goal.Result) bool {
		return r.Verdict == goal.Missed || r.Verdict == goal.NotMeasured
	})
}

// command repeats the run. It leaves out the flags that only name local files.
func (b *bench) command() string {
	var given []string
	b.Flags.Visit(func(f *flag.Flag) {
		value := f.Value.String()
		if f.Name == "rows" {
			value = `"` + value + `"`
		}
		if !slices.Contains([]string{"sekali", "worker", "released", "released-worker", "kafka", "keep"}, f.Name) {
			given = append(given, "-"+f.Name+"="+value)
		}
	})

	if given == nil {
		return "make bench-pipeline"
	}
	return "make bench-pipeline ARGS='" + strings.Join(given, " ") + "'"
}

// measureRow gives each side of sekali new nodes, and lets all sides take turns.
func (b *bench) measureRow(ctx context.Context, r row) (err error) {
	if err := b.prepareKafka(ctx, r); err != nil {
		return fmt.Errorf("prepare Kafka: %w", err)
	}

	sites := map[string]*site{}
	defer func() {
		for _, s := range sites {
			err = errors.Join(err, s.stop())
		}
	}()
	for side, of := range map[string]build{ours: b.own, withoutIDs: b.own, release: b.released} {
		if !slices.Contains(r.sides, side) {
			continue
		}
		s, err := b.startSite(ctx, of)
		if err != nil {
			return err
		}
		sites[side] = s
	}

	for round := range b.Rounds {
		for _, side := range suite.InTurn(round, r.sides...) {
			t := turn{load: r.load, side: side, length: b.Turn}
			t.note = func(unit string, value float64) { b.figures.Add(r.name, unit, side, value) }

			if isKafka(side) {
				err = b.kafka.take(ctx, t)
			} else {
				err = sites[side].take(ctx, t)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", side, err)
			}
		}
	}
	return nil
}

// take runs a turn on new topics.
func (s *site) take(ctx context.Context, t turn) error {
	if t.side == ours || t.side == release {
		t.window = turnWindow
	}

	syscall.Sync() // no turn pays for what the one before has left in the page cache
	_, err := s.run(ctx, t.load, t.observe)
	return err
}
