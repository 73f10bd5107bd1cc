// Package ids measures a daemon with default settings while a topic grows to hundreds of millions of message ids.
// bench/README.md describes the rows. It needs Linux.
//
// The daemon with the large topic takes turns with one that has a new topic, of this tree or of a release. The first is
// paused during the other's turns, so that its merges neither disturb them nor get done for free.
package ids

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
	"sekali/internal/localcluster/idload"
)

// startMax is the target for the first write after a kill, in seconds.
const startMax = 3

// row is a large topic.
type row struct {
	name       string
	partitions int32
	stages     string
	replays    bool // it measures only duplicates after a cold start

	// The targets; a row that the zero values leave unjudged only informs. That of speed is against 0.5.0.
	speed, memory, start, p99 goal.Bound
}

type bench struct {
	suite.Options
	released   string
	pairs      int
	latencyFor time.Duration
	command    string

	fresh   *daemon
	release *daemon // nil without -released

	results []goal.Result
	figures suite.Figures
}

// Run measures the suite.
func Run(ctx context.Context, args []string) (met bool, err error) {
	memory, start, p99 := goal.AtMost(256), goal.AtMost(startMax), goal.AtMost(10)
	rows := []*row{
		{"one", 1, "20,200", false, goal.AtLeast(0.5), memory, start, p99},
		{"six", 6, "20,200r", false, goal.AtLeast(0.25), memory, start, p99},
		{name: "wide", partitions: 64, stages: "36r"},
		{name: "replay", partitions: 6, stages: "20", replays: true},
	}

	b := &bench{Options: suite.Options{Rounds: 3, Turn: 2 * time.Second, Page: "bench/results/ids.md"}}
	if err := b.parse(args, rows); err != nil {
		return false, err
	}
	work, err := b.choose(rows)
	if err != nil {
		return false, err
	}

	if b.fresh, err = b.startDaemon(ctx, b.Sekali); err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, b.fresh.close()) }()

	if b.released != "" {
		if b.release, err = b.startDaemon(ctx, b.released); err != nil {
			return false, err
		}
		defer func() { err = errors.Join(err, b.release.close()) }()
	}

	// A row that fails leaves the others their time.
	for _, measure := range work {
		if failure := measure(ctx); failure != nil {
			fmt.Fprintln(os.Stderr, "bench:", failure)
			err = errors.Join(err, failure)
		}
	}

	met = !slices.ContainsFunc(b.results, func(r goal.Result) bool { return r.Verdict != goal.Met && r.Verdict != "" })
	return met, errors.Join(err, b.Publish(title, b.write))
}

func (b *bench) parse(args []string, rows []*row) error {
	names := []string{"small"}
	for _, r := range rows {
		names = append(names, r.name)
		b.Flags.StringVar(&r.stages, r.name, r.stages, fmt.Sprintf(
			"millions of ids at which %d partitions are measured; with r, the ids are rebuilt from the log", r.partitions))
	}
	b.Flags.StringVar(&b.released, "released", "", "the daemon of 0.5.0, which keeps all ids in memory")
	b.Flags.IntVar(&b.pairs, "pairs", 7, "rounds of the row small")
	b.Flags.DurationVar(&b.latencyFor, "latency", 10*time.Second, "of each load at 10,000 ids a second")

	if err := b.Parse("ids [flags]", args, names...); err != nil {
		return err
	}

	b.command = b.describe()
	return nil
}

// choose returns the rows that -rows matches, the quickest first.
func (b *bench) choose(rows []*row) (work []func(context.Context) error, _ error) {
	chosen, err := suite.Matcher(b.Rows)
	if err != nil {
		return nil, err
	}
	if chosen.MatchString("small") {
		if b.released != "" {
			work = append(work, b.measureSmall)
		}
		work = append(work, b.startWithFullTables)
	}

	for _, r := range rows {
		stages, err := parseStages(r.stages)
		if err != nil {
			return nil, fmt.Errorf("-%s: %w", r.name, err)
		}
		if chosen.MatchString(r.name) {
			work = append(work, func(ctx context.Context) error { return b.measureLarge(ctx, r, stages) })
		}
	}

	if len(work) == 0 {
		return nil, suite.ErrNoRow
	}
	return work, nil
}

// stage is a size at which a large topic is measured.
type stage struct {
	ids     int64
	rebuilt bool // the records are written without a window, and the daemon then takes the ids from its log
}

// parseStages reads a list such as "20,200r".
func parseStages(list string) (stages []stage, _ error) {
	var before int64
	for word := range strings.SplitSeq(list, ",") {
		number, rebuilt := strings.CutSuffix(word, "r")
		millions, err := strconv.ParseFloat(number, 64)
		ids := int64(millions * 1e6)

		inRange := millions > 0 && millions*1e6 <= idload.Limit/2
		if err != nil || !inRange || ids <= before {
			return nil, fmt.Errorf("%q is not a rising list of millions up to 2000, such as 20,200r", list)
		}
		stages, before = append(stages, stage{ids, rebuilt}), ids
	}
	return stages, nil
}
