// Package pipeline measures all of docs/production.md at once. Stock producers send payments with ids to three nodes,
// over TLS and with logins and ACLs. A worker books each in a ledger, and a read_committed reader audits that.
package pipeline

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
)

const thisBuild, release = "this build", "the release"

const perSecond = "payments/s"

// row is a load of the page.
type row struct {
	name string
	load
	gain float64 // the least rate against the release; 0: the release does not run
}

var rows = []row{
	{"work-8", load{jobs: 8, backlog: 200}, 1.7},
	{"work-256", load{jobs: 256, backlog: 4000}, 2},
	{"work-1024", load{jobs: 1024, backlog: 8000}, 1},
	{"loop", load{backlog: 20_000}, 0},
	{"work-8-at-200", load{jobs: 8, rate: 200, backlog: 400}, 0},
	{"work-256-at-4000", load{jobs: 256, rate: 4000, backlog: 8000}, 0},
	{"work-1024-at-10000", load{jobs: 1024, rate: 10_000, backlog: 20_000}, 0},
	{"loop-at-10000", load{rate: 10_000, backlog: 20_000}, 0},
}

type bench struct {
	suite.Options
	own, released build
	slow          bool
	figures       suite.Figures
}

// Run is the suite.
func Run(ctx context.Context, args []string) (met bool, _ error) {
	b := &bench{Options: suite.Options{Rounds: 3, Turn: 3 * time.Second, Page: "bench/results/pipeline.md"},
		own: build{side: thisBuild}, released: build{side: release}}
	b.Flags.StringVar(&b.own.worker, "worker", "dist/bench-billing", "the build of bench/internal/pipeline/billing")
	b.Flags.StringVar(&b.released.daemon, "released", "", "the daemon of "+release+", for a second side")
	b.Flags.StringVar(&b.released.worker, "released-worker", "dist/bench-billing-released", "the worker of that side")
	b.Flags.BoolVar(&b.slow, "slow", false, "add 1 ms to each flush, with strace")

	var long longRun
	b.Flags.DurationVar(&long.length, "long", 0, "in place of the rows, run so long with kills; 30m writes "+longPage)
	b.Flags.IntVar(&long.rate, "rate", 10_000, "payments a second, with -long; ids go to disk after 3 million")
	b.Flags.IntVar(&long.jobs, "jobs", 1024, "of the worker, with -long")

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

func (b *bench) measureRows(ctx context.Context) (met bool, _ error) {
	matcher, err := suite.Matcher(b.Rows)
	if err != nil {
		return false, err
	}
	chosen := slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return !matcher.MatchString(r.name) })
	if len(chosen) == 0 {
		return false, suite.ErrNoRow
	}

	var results []goal.Result
	for _, r := range chosen {
		builds := []build{b.own}
		if r.gain > 0 && b.released.daemon != "" {
			builds = append(builds, b.released)
		}
		if err := b.measureRow(ctx, r, builds); err != nil {
			return false, fmt.Errorf("%s: %w", r.name, err)
		}

		ours := b.figures.Of(r.name, perSecond, thisBuild)
		if r.rate > 0 { // the waits of a worker that falls behind grow with the length of the turn
			results = append(results, goal.AtLeast(0.95*float64(r.rate)).Judge(r.name, perSecond, ours))
		}
		if theirs := b.figures.Of(r.name, perSecond, release); theirs != nil {
			gains := suite.Ratios(ours, theirs)
			results = append(results, goal.AtLeast(r.gain).Judge(r.name, "rate against "+release, gains))
		}
	}

	sides, paired := []string{thisBuild}, ""
	if b.released.daemon != "" {
		sides, paired = append(sides, release), pairedMethod
	}

	return allMet(results), b.Publish("The whole pipeline", func(w io.Writer) {
		goal.NewRun(b.command(), b.Sekali, results).Table(w)
		fmt.Fprintf(w, "\n%s\n%s", b.figures.Table(sides), b.method())
		fmt.Fprintf(w, rowsMethod, b.Rounds, b.Turn, paired)
	})
}

func allMet(results []goal.Result) bool {
	return !slices.ContainsFunc(results, func(r goal.Result) bool {
		return r.Verdict == goal.Missed || r.Verdict == goal.NotMeasured
	})
}

// command repeats the run. It leaves out the flags that only name files.
func (b *bench) command() string {
	var given []string
	b.Flags.Visit(func(f *flag.Flag) {
		if !slices.Contains([]string{"sekali", "worker", "released", "released-worker", "page"}, f.Name) {
			given = append(given, fmt.Sprintf("-%s=%v", f.Name, f.Value))
		}
	})

	if given == nil {
		return "make bench-pipeline"
	}
	return "make bench-pipeline ARGS='" + strings.Join(given, " ") + "'"
}

// measureRow gives each build new nodes, on which they take turns.
func (b *bench) measureRow(ctx context.Context, r row, builds []build) (err error) {
	var sites []*site
	defer func() {
		for _, s := range sites {
			err = errors.Join(err, s.stop())
		}
	}()

	for _, of := range builds {
		s, err := b.startSite(ctx, of)
		if err != nil {
			return err
		}
		sites = append(sites, s)
	}

	turn := func(ctx context.Context, p *pipeline) error { return b.turn(ctx, p, r.name) }
	for round := range b.Rounds {
		for _, s := range suite.InTurn(round, sites...) {
			if _, err := s.run(ctx, r.load, turn); err != nil {
				return fmt.Errorf("%s: %w", s.side, err)
			}
		}
	}
	return nil
}

// turn measures a pipeline after it has run for a third of that time.
func (b *bench) turn(ctx context.Context, p *pipeline, name string) error {
	if err := p.pass(ctx, b.Turn/3); err != nil {
		return err
	}

	began := time.Now()
	p.audit.takeWaits()
	if err := p.pass(ctx, b.Turn); err != nil {
		return err
	}
	took := time.Since(began)

	booked := p.audit.takeWaits()
	if len(booked) == 0 {
		return fmt.Errorf("no payment was booked in %v", b.Turn)
	}

	b.figures.Add(name, perSecond, p.side, float64(len(booked))/took.Seconds())
	if p.rate > 0 { // otherwise a wait only tells the size of the backlog
		b.figures.Add(name, "p50, ms", p.side, booked.ms(50))
		b.figures.Add(name, "p99, ms", p.side, booked.ms(99))
	}
	return nil
}

func (b *bench) method() string {
	flushes := "Every write is flushed"
	if b.slow {
		flushes += ", and strace adds 1 ms to each flush"
	}

	return fmt.Sprintf(`Three nodes and all clients share the machine, with TLS, SCRAM, ACLs and the audit log.
%s.

franz-go sends payments of %d bytes with message ids and %v of linger, for %s accounts in %d partitions.
It sends one in %d twice. One worker process books each in a ledger. A read_committed reader has found every
account's payments there once and in order. A payment's wait lasts from when it was due until that reader saw it.
`, flushes, valueBytes, linger, goal.Short(accounts), partitions, repeatEvery)
}

const rowsMethod = `
The rows "work" run DB.Work on an ordered queue with so many jobs, and "loop" is franz-go's GroupTransactSession.
A row with "at" is offered that many payments a second, and the others have a backlog.
Each row has %d turns of %v.
%s`

const pairedMethod = `The release has its own daemon and Go API.
The targets against it are set for 0.6.0 and -slow, which adds 1 ms to each flush.
`
