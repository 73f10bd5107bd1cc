// Package queue measures queues: Java's share consumers beside Apache Kafka, transactions that claim records beside
// those that advance an offset, the daemon's memory against the backlog, the cost of delayed records and of
// order by key, and this build beside the latest release.
package queue

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
	"sekali/internal/localcluster"
)

const (
	input      = "in"
	valueBytes = 100
	batchBytes = 16 << 10 // the default of Java's producer
	partitions = 8
)

type bench struct {
	suite.Options
	backlog int
	delayed int
	results []goal.Result
}

// Run is the suite.
func Run(ctx context.Context, args []string) (met bool, err error) {
	b := bench{Options: suite.Options{Rounds: 5, Turn: 2 * time.Second, Warm: time.Minute, Page: "bench/results/queue.md"}}
	b.Flags.IntVar(&b.backlog, "backlog", 4_000_000, "records that wait for the consumers")
	b.Flags.IntVar(&b.delayed, "delayed", 1_000_000, "records that wait for their time")
	names := []string{"consumers", "claims", "memory", "delays", "order", "blocked", "idle", "release"}
	if err := b.Parse("queue", args, names...); err != nil {
		return false, err
	}
	chosen, err := suite.Matcher(b.Rows)
	if err != nil {
		return false, err
	}
	rows := []func(context.Context, *suite.Brokers) error{
		b.consumers, b.claims, b.memory, b.delays, b.order, b.blockedKey, b.idleOrdered, b.release,
	}
	for i, measure := range rows {
		if !chosen.MatchString(names[i]) {
			continue
		}
		node, err := b.Start(ctx, 1, localcluster.Sekali(b.Sekali, promptAssignment...))
		if err != nil {
			return false, err
		}
		if err := errors.Join(measure(ctx, node), node.Close()); err != nil {
			return false, fmt.Errorf("%s: %w", names[i], err)
		}
	}
	if b.results == nil {
		return false, suite.ErrNoRow
	}
	met = !slices.ContainsFunc(b.results, func(r goal.Result) bool { return r.Verdict == goal.Missed })
	return met, b.Publish("Queues", func(w io.Writer) {
		goal.NewRun("go run ./bench/run queue", b.Sekali, b.results).Table(w)
		fmt.Fprintf(w, "\nValues have %d bytes, on one node. sekali flushes before it acknowledges, and Kafka 4.4.0 does "+
			"not.\nJava's share consumers read %d records of %d partitions in batches of 16 KiB, for %d turns of at most "+
			"%v, after Kafka has had %v of these loads.\nMemory is that of a restarted daemon whose queue has delivered "+
			"%d records.\n", valueBytes, b.backlog, partitions, b.Rounds, b.Turn, b.Warm, workedRecords)
		fmt.Fprintf(w, "Delayed records lie in one partition, each with its own time. Lateness is that of %d records a "+
			"second, with one worker.\n", timedPerSec)
		fmt.Fprintf(w, "Ordered queues have one partition, whose records have random keys, and one worker that takes %d at "+
			"a time.\nThe records behind a blocked key alternate with finished ones. A job with an output commits one "+
			"record.\n", perTransaction)
	})
}

// compare measures two sides in turn. The first must reach target times the rate of the second.
func (b *bench) compare(id string, sides [2]string, target float64, turn func(side int) (float64, error)) error {
	var rates [2][]float64
	for round := range b.Rounds {
		for _, side := range suite.InTurn(round, 0, 1) {
			rate, err := turn(side)
			if err != nil {
				return fmt.Errorf("%s, %s: %w", id, sides[side], err)
			}
			rates[side] = append(rates[side], rate)
		}
	}
	for side, name := range sides {
		b.results = append(b.results, goal.Bound{}.Judge(id, name+", records/s", rates[side]))
	}
	b.results = append(b.results, goal.AtLeast(target).Judge(id, "ratio", suite.Ratios(rates[0], rates[1])))
	return nil
}

// fill creates a topic and spreads so many records evenly over it.
func fill(ctx context.Context, node *suite.Brokers, topic string, records int) error {
	// After a restart, the first try meets a closed connection.
	if err := node.Await(ctx, func() error { return node.CreateTopic(ctx, topic, partitions, nil) }); err != nil {
		return err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(node.Addrs()...), kgo.ProducerBatchMaxBytes(batchBytes),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	if err != nil {
		return err
	}
	defer client.Close()
	first, value := kgo.AbortingFirstErrPromise(client), make([]byte, valueBytes)
	for range records {
		client.Produce(ctx, &kgo.Record{Topic: topic, Value: value}, first.Promise())
	}
	return first.Err()
}
