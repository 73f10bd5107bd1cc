// Package load measures sekali beside Apache Kafka under a heavy load, with consumers, and where writes may stall.
// Kafka keeps running from row to row, and is warmed up for each. Every run of sekali gets new nodes. A row is
// saved as soon as it is complete, so the page can be measured in parts.
package load

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"sekali/bench/internal/suite"
)

// Only a run of at least these lengths changes the page in bench/results.
const (
	fullTurn   = 30 * time.Second
	fullWarm   = 10 * time.Minute
	fullRounds = 3
)

var (
	opt = suite.Options{Rounds: fullRounds, Turn: fullTurn, Warm: fullWarm, Sides: allSides, Page: "bench/results/load.md"}

	released = opt.Flags.String("released", "", "the daemon of the side release; default: the latest release")
	fetchers = opt.Flags.Int("fetchers", 0, "num.replica.fetchers of kafka-flush; default: the best for each row")
	slowdown = opt.Flags.Int("slowdown", 1, "makes the volumes so many times slower, for a trial on busy cores")
)

// Run is the suite.
func Run(ctx context.Context, args []string) (met bool, err error) {
	if err := opt.Parse("load", args, append(rowNames(), readme)...); err != nil {
		return false, err
	}
	chosen, err := choose(opt.Rows, opt.Sides)
	if err != nil {
		return false, err
	}
	page := opt.Flags.Lookup("page").Value.String()
	if page == "" && fullLength(&opt) && *slowdown == 1 {
		page = opt.Page
	}
	var b bench
	found, err := measureAll(ctx, chosen, page, b.measure)
	fmt.Print(found.tables(chosen))
	return found.met(), errors.Join(err, b.closeKafka())
}

func fullLength(o *suite.Options) bool {
	return o.Rounds >= fullRounds && o.Turn >= fullTurn && o.Warm >= fullWarm &&
		!slices.ContainsFunc(allSides, func(side string) bool { return !slices.Contains(o.Sides, side) })
}

// choose returns the rows whose names match, with only these sides.
func choose(pattern string, sides []string) (chosen []row, _ error) {
	matcher, err := suite.Choose(pattern, sides, allSides)
	if err != nil {
		return nil, err
	}
	for _, r := range rows {
		r.sides = slices.DeleteFunc(slices.Clone(r.sides), func(side string) bool { return !slices.Contains(sides, side) })
		named := matcher.MatchString(r.name) || (matcher.MatchString(readme) && slices.Contains(readmeRows, r.name))
		if named && len(r.sides) > 0 {
			chosen = append(chosen, r)
		}
	}
	if len(chosen) == 0 {
		return nil, suite.ErrNoRow
	}
	return chosen, nil
}

// measureAll saves each row to the page, unless that is "". A row that fails keeps its earlier figures there.
func measureAll(
	ctx context.Context, chosen []row, page string, measure func(context.Context, row) (suite.Figures, error),
) (found results, failures error) {
	found = results{}
	for _, r := range chosen {
		began := time.Now()
		figures, err := measure(ctx, r)
		if ctx.Err() != nil {
			return found, errors.Join(failures, ctx.Err())
		}
		if err == nil {
			if found[r.name] = newResult(r, figures); page != "" {
				err = save(page, r, found[r.name])
			}
		}
		fmt.Fprintf(os.Stderr, "%s took %v\n", r.name, time.Since(began).Round(time.Second))
		if err != nil {
			fmt.Fprintf(os.Stderr, "%s failed: %v\n", r.name, err)
			failures = errors.Join(failures, fmt.Errorf("%s: %w", r.name, err))
		}
	}
	return found, failures
}

// bench keeps Kafka warm from row to row.
type bench struct {
	kafka   *broker
	started row // the nodes and settings that it has
}

func (b *bench) closeKafka() (err error) {
	if b.kafka != nil {
		err = b.kafka.Close()
	}
	b.kafka = nil
	return err
}

func (b *bench) measure(ctx context.Context, r row) (found suite.Figures, err error) {
	if b.kafka != nil && (b.started.nodes != r.nodes || b.started.expires != r.expires) {
		if err := b.closeKafka(); err != nil {
			return nil, err
		}
	}
	if slices.ContainsFunc(r.sides, isKafka) {
		if err := b.prepareKafka(ctx, r, &found); err != nil {
			return nil, fmt.Errorf("warm up Kafka: %w", err)
		}
		r.flushingFetchers, err = b.bestFetchers(ctx, r)
		if err != nil {
			return nil, fmt.Errorf("choose Kafka's fetchers: %w", err)
		}
	}

	for round := range opt.Rounds {
		for _, side := range suite.InTurn(round, r.sides...) {
			note := func(unit string, value float64) { found.Add(r.name, unit, side, value) }
			if err := b.turn(ctx, run{row: r, side: side, length: r.turn(), note: note}); err != nil {
				return nil, fmt.Errorf("%s: %w", side, err)
			}
		}
	}
	return found, nil
}

// prepareKafka starts Kafka unless it runs, and warms it for a row.
func (b *bench) prepareKafka(ctx context.Context, r row, found *suite.Figures) error {
	if b.kafka == nil {
		starting, cancel := context.WithTimeout(ctx, 10*time.Minute)
		defer cancel()

		b.started = row{nodes: r.nodes, secure: r.nodes == 1, expires: r.expires}
		kafka, err := start(starting, b.started, apache, opt.Dir)
		if err != nil {
			return err
		}
		b.kafka = kafka
	}

	return b.warm(ctx, r, found)
}

// turn gives a run its brokers, and deletes its data afterwards.
func (b *bench) turn(ctx context.Context, r run) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute+6*r.length)
	defer cancel()
	syscall.Sync() // no run pays for what the one before has left in the page cache
	if r.rate > 0 {
		time.Sleep(r.scaled(afterEviction)) // nor does a latency, for what it has freed
	}
	if !isKafka(r.side) {
		return r.onNewNodes(ctx)
	}

	r.broker = b.kafka
	if err = r.actAs(ctx, r.side, r.flushingFetchers); err == nil {
		err = cmp.Or(r.measure(r, ctx), ctx.Err())
	}
	if err == nil {
		err = r.deleteTopics(ctx)
	}
	if err != nil {
		return errors.Join(err, b.closeKafka()) // its state is unknown, so the next row starts another
	}
	return nil
}

// onNewNodes measures a side of sekali.
func (r run) onNewNodes(ctx context.Context) (err error) {
	dir := opt.Dir
	if r.volume != nil {
		var unmount func() error
		if dir, unmount, err = r.volume.mount(); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, unmount()) }()
	}

	r.broker, err = start(ctx, r.row, r.side, dir)
	if err != nil {
		return err
	}
	return errors.Join(r.measure(r, ctx), ctx.Err(), r.Close())
}
