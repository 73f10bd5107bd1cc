package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
	"sekali/internal/localcluster"
)

// partitionsRow compares sekali with itself: 16 plain jobs from many partitions of one node, and from one partition.
const partitionsRow = "partitions"

const (
	manyPartitions = 64
	// spreadJobs fill a batch of 1 MB in each of them.
	spreadJobs = 256_000
)

var batchings = []struct {
	name   string
	bytes  int32
	target float64
}{
	{"4 KB", 4000, 0.5},
	{"1 MB", bulk, 0.3},
}

// measurePartitions runs that row for this build, and without targets for the released daemon if there is one.
func (b *bench) measurePartitions(ctx context.Context) error {
	if err := b.comparePartitions(ctx, b.Sekali, partitionsRow, goal.AtLeast); err != nil || b.released == "" {
		return err
	}

	noTarget := func(float64) goal.Bound { return goal.Bound{} }
	return b.comparePartitions(ctx, b.released, partitionsRow+", released", noTarget)
}

func (b *bench) comparePartitions(ctx context.Context, daemon, area string,
	bound func(float64) goal.Bound) (err error) {
	node, err := b.Start(ctx, 1, localcluster.Sekali(daemon))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, node.Close()) }()

	for _, batches := range batchings {
		many, one, err := b.pairPartitions(ctx, node, batches.bytes)
		if err != nil {
			return err
		}

		what := fmt.Sprintf("%d partitions with batches of %s", manyPartitions, batches.name)
		b.results = append(b.results, goal.Bound{}.Judge(area, what+", "+rate, many),
			bound(batches.target).Judge(area, what+" against one", suite.Ratios(many, one)))
	}
	return nil
}

// pairPartitions returns the rates of each round.
func (b *bench) pairPartitions(ctx context.Context, node *suite.Brokers,
	batchBytes int32) (many, one []float64, _ error) {
	var pair []backlog
	for _, partitions := range []int32{manyPartitions, 1} {
		from := backlog{name: fmt.Sprint(partitions, "-", batchBytes), partitions: partitions, batchBytes: batchBytes,
			codec: kgo.NoCompression()}
		if err := from.fill(ctx, node, spreadJobs); err != nil {
			return nil, nil, err
		}
		pair = append(pair, from)
	}

	rates := map[int32][]float64{}
	for round := range b.Rounds {
		for _, from := range suite.InTurn(round, pair...) {
			q, err := from.newQueue(ctx, node, load{jobs: 16}, false, spreadJobs)
			if err != nil {
				return nil, nil, err
			}

			got, err := q.turn(ctx, b.Turn)
			if err != nil {
				return nil, nil, err
			}
			rates[from.partitions] = append(rates[from.partitions], got.perSecond)
		}
	}
	return rates[manyPartitions], rates[1], nil
}
