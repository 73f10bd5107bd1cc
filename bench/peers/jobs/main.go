// Command jobs measures DB.Work beside queues in PostgreSQL and in Redis. Every side flushes each delivery and each
// confirmation before it responds. Run it with make bench-queue.
package main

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
)

// load is a row of the page.
type load struct {
	jobs      int // at once
	hasOutput bool
	target    float64       // of sekali's rate, against the better peer
	takes     time.Duration // the work of a job
}

var loads = []load{
	{jobs: 1, target: 1}, {jobs: 16, target: 1.2}, {jobs: 256, target: 2},
	{jobs: 1, hasOutput: true, target: 0.25},
	{jobs: 16, hasOutput: true, target: 0.45},
	{jobs: 256, hasOutput: true, target: 1.2},
}

// bytesTarget is the most that a job may move over the network.
const bytesTarget = 2500

func (l load) String() string {
	if l.hasOutput {
		return fmt.Sprint("output-", l.jobs)
	}
	return fmt.Sprint("plain-", l.jobs)
}

// side makes a queue with a new backlog for each turn.
type side struct {
	name    string
	role    role
	prepare func(context.Context, load) (*queue, error)
}

type role int

const (
	peer     role = iota
	judged        // sekali as the peers run: one node and one partition
	unjudged      // sekali otherwise
)

type bench struct {
	suite.Options
	released string
	sides    []side
	figures  suite.Figures
	results  []goal.Result
	closers  []func() error
}

func main() { suite.Main(run, os.Args[1:]) }

func run(ctx context.Context, args []string) (met bool, err error) {
	b := &bench{Options: suite.Options{Rounds: 3, Turn: 800 * time.Millisecond, Page: "bench/results/jobs.md"}}
	b.Flags.StringVar(&b.released, "released", "", "another daemon, for a further side")

	rows := []string{partitionsRow, defaultsRow}
	for _, l := range loads {
		rows = append(rows, l.String())
	}
	if err := b.Parse("jobs", args, rows...); err != nil {
		return false, err
	}
	chosen, err := suite.Matcher(b.Rows)
	if err != nil {
		return false, err
	}
	if !slices.ContainsFunc(rows, chosen.MatchString) {
		return false, suite.ErrNoRow
	}

	if chosen.MatchString(partitionsRow) {
		if err := b.measurePartitions(ctx); err != nil {
			return false, err
		}
	}

	if chosen.MatchString(defaultsRow) {
		if err := errors.Join(b.measureDefaults(ctx, 1), b.measureDefaults(ctx, 3)); err != nil {
			return false, err
		}
	}

	compared := slices.DeleteFunc(slices.Clone(loads), func(l load) bool { return !chosen.MatchString(l.String()) })
	if len(compared) > 0 {
		if err := b.compareWithPeers(ctx, compared); err != nil {
			return false, err
		}
	}

	met = !slices.ContainsFunc(b.results, func(r goal.Result) bool { return r.Verdict == goal.Missed })
	return met, b.Publish("Jobs beside PostgreSQL and Redis", b.write)
}

func (b *bench) compareWithPeers(ctx context.Context, compared []load) (err error) {
	defer func() {
		for _, end := range slices.Backward(b.closers) {
			err = errors.Join(err, end())
		}
	}()
	for _, start := range []func(context.Context) error{b.startPostgres, b.startRedis, b.startSekali} {
		if err := start(ctx); err != nil {
			return err
		}
	}

	for _, l := range compared {
		if err := b.measure(ctx, l); err != nil {
			return err
		}
		b.judge(l)
	}
	return nil
}

// The units of the figures.
const rate, network = "jobs/s", "bytes a job"

func (b *bench) measure(ctx context.Context, l load) error {
	for round := range b.Rounds {
		for _, s := range suite.InTurn(round, b.sides...) {
			q, err := s.prepare(ctx, l)
			if err != nil {
				return fmt.Errorf("%v, %s: %w", l, s.name, err)
			}

			got, err := q.turn(ctx, b.Turn)
			if err != nil {
				return fmt.Errorf("%v, %s: %w", l, s.name, err)
			}
			b.figures.Add(l.String(), rate, s.name, got.perSecond)
			b.figures.Add(l.String(), network, s.name, got.bytesEach)
		}
	}
	return nil
}

// judge holds each side of sekali against the better peer of the same round.
func (b *bench) judge(l load) {
	best := func(of role, unit string) []float64 {
		most := make([]float64, b.Rounds)
		for _, s := range b.sides {
			for round, value := range b.figures.Of(l.String(), unit, s.name) {
				if s.role == of {
					most[round] = max(most[round], value)
				}
			}
		}
		return most
	}

	for _, s := range b.sides {
		if s.role == judged {
			ratios := suite.Ratios(b.figures.Of(l.String(), rate, s.name), best(peer, rate))
			b.results = append(b.results, goal.AtLeast(l.target).Judge(l.String(), s.name+" against the better peer", ratios))
		}
	}
	b.results = append(b.results, goal.AtMost(bytesTarget).Judge(l.String(), network+", at most", best(judged, network)))
}

func (b *bench) write(w io.Writer) {
	var names []string
	for _, s := range b.sides {
		names = append(names, s.name)
	}

	goal.NewRun("make bench-queue", b.Sekali, b.results).Table(w)
	fmt.Fprintf(w, "\n%s\n", b.figures.Table(names))
	fmt.Fprintf(w, `A row names the jobs that one worker runs at once, and whether each stores an output.
A job has %d bytes and does no work. Each side has %d turns of at most %v, and shares the machine with its worker.
Bytes are all of the loopback device, so those of three nodes include replication.

sekali's backlog has a batch for each record (single) or batches of 1 MB (bulk), in one partition of one node. Ordered
queues have %d keys. The sides with many partitions are bulk and ordered. The rows "partitions" are plain-16 on one node,
without order. The rows "defaults" leave Jobs unset, in an ordered queue of 6 partitions, and each job stores an output.
A job of 2 ms waits for a timer of the kernel, and the bare calls are goroutines that do only that.

PostgreSQL has its defaults, and takes with SKIP LOCKED. Redis has a stream, a consumer group and appendfsync always.
Their worker takes as many jobs as it has free slots, and confirms each alone before its slot is free. One that took
ahead and batched its confirmations, as sekali's does, would be faster. Neither keeps an order by key, and Redis also
stores the output of a worker that has lost its job.
`, valueBytes, b.Rounds, b.Turn, keys)
}
