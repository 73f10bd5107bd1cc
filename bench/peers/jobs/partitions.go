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

// spreadSide is one backlog of one daemon, with its rate in each round.
type spreadSide struct {
	node  *suite.Brokers
	from  backlog
	rates []float64
}

// measurePartitions runs that row. The released daemon, if there is one, takes its turns in the same rounds.
func (b *bench) measurePartitions(ctx context.Context) (err error) {
	var nodes []*suite.Brokers
	defer func() {
		for _, node := range nodes {
			err = errors.Join(err, node.Close())
		}
	}()

	for _, daemon := range []string{b.Sekali, b.released} {
		if daemon == "" {
			continue
		}
		node, err := b.Start(ctx, 1, localcluster.Sekali(daemon))
		if err != nil {
			return err
		}
		nodes = append(nodes, node)
	}

	for _, batches := range batchings {
		sides, err := b.spreadRounds(ctx, nodes, batches.bytes)
		if err != nil {
			return err
		}

		judge := func(bound goal.Bound, side *spreadSide, what string, values []float64) {
			what = fmt.Sprintf("%d with batches of %s, %s", side.from.partitions, batches.name, what)
			b.results = append(b.results, bound.Judge(partitionsRow, what, values))
		}
		many, one := sides[0], sides[1]
		judge(goal.Bound{}, many, rate, many.rates)
		judge(goal.AtLeast(batches.target), many, "against one", suite.Ratios(many.rates, one.rates))

		for i, released := range sides[2:] {
			judge(goal.AtLeast(0.95), released, "against the release", suite.Ratios(sides[i].rates, released.rates))
		}
	}
	return nil
}

// spreadRounds measures two sides for each node: that with many partitions, and then that with one.
func (b *bench) spreadRounds(ctx context.Context, nodes []*suite.Brokers, batchBytes int32) ([]*spreadSide, error) {
	var sides []*spreadSide
	for _, node := range nodes {
		for _, partitions := range []int32{manyPartitions, 1} {
			from := backlog{name: fmt.Sprint(partitions, "-", batchBytes), partitions: partitions, batchBytes: batchBytes,
				codec: kgo.NoCompression()}
			if err := from.fill(ctx, node, spreadJobs); err != nil {
				return nil, err
			}
			sides = append(sides, &spreadSide{node: node, from: from})
		}
	}

	for round := range b.Rounds {
		for _, side := range suite.InTurn(round, sides...) {
			q, err := side.from.newQueue(ctx, side.node, load{jobs: 16}, false, spreadJobs)
			if err != nil {
				return nil, err
			}

			got, err := q.turn(ctx, b.Turn)
			if err != nil {
				return nil, err
			}
			side.rates = append(side.rates, got.perSecond)
		}
	}
	return sides, nil
}
