package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
	"sekali/internal/localcluster"
)

// defaultsRow compares a worker that leaves Jobs unset with the best that it could do. Its queue is ordered, and each
// job has an output.
const defaultsRow = "defaults"

const (
	defaultJobs = 8
	briefJob    = 2 * time.Millisecond
)

// newTurn makes the queue for a turn of one side.
type newTurn func() (*queue, error)

func (b *bench) measureDefaults(ctx context.Context, nodes int) (err error) {
	brokers, err := b.Start(ctx, nodes, localcluster.Sekali(b.Sekali))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, brokers.Close()) }()

	from := backlog{name: defaultsRow, partitions: 6, batchBytes: bulk, codec: kgo.NoCompression()}
	if err := from.fill(ctx, brokers, spreadJobs); err != nil {
		return err
	}

	work := func(jobs int, takes time.Duration) newTurn {
		return func() (*queue, error) {
			return from.newQueue(ctx, brokers, load{jobs: jobs, hasOutput: true, takes: takes}, true, spreadJobs)
		}
	}
	for _, c := range []struct {
		jobs, against string
		sides         [2]newTurn
		target        float64
	}{
		{"instant jobs", "2,048 at once", [2]newTurn{work(0, 0), work(2048, 0)}, 0.5},
		{"jobs of 2 ms", "8 bare calls", [2]newTurn{work(0, briefJob), bareCalls}, 0.85},
	} {
		rates, err := b.pairedRates(ctx, c.sides)
		if err != nil {
			return err
		}

		what := fmt.Sprintf("%s, nodes: %d, ", c.jobs, nodes)
		b.results = append(b.results, goal.Bound{}.Judge(defaultsRow, what+rate, rates[0]),
			goal.AtLeast(c.target).Judge(defaultsRow, what+"against "+c.against, suite.Ratios(rates[0], rates[1])))
	}
	return nil
}

// pairedRates returns the rate of each side in each round.
func (b *bench) pairedRates(ctx context.Context, sides [2]newTurn) (rates [2][]float64, _ error) {
	for round := range b.Rounds {
		for _, side := range suite.InTurn(round, 0, 1) {
			q, err := sides[side]()
			if err != nil {
				return rates, err
			}

			got, err := q.turn(ctx, b.Turn)
			if err != nil {
				return rates, err
			}
			rates[side] = append(rates[side], got.perSecond)
		}
	}
	return rates, nil
}

// bareCalls runs brief jobs without a broker, so that none waits for a take or a commit.
func bareCalls() (*queue, error) {
	work := func(ctx context.Context, job func([]byte)) error {
		var next atomic.Int64
		var callers sync.WaitGroup
		errs := make([]error, defaultJobs)
		for i := range errs {
			callers.Go(func() {
				for n := next.Add(1); n < spreadJobs && ctx.Err() == nil && errs[i] == nil; n = next.Add(1) {
					errs[i] = pause(briefJob)
					job(payload(int(n)))
				}
			})
		}
		callers.Wait()
		return errors.Join(errs...)
	}
	return &queue{size: spreadJobs, work: work, finish: func(int64) error { return nil }}, nil
}
