package queue

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"

	"sekali"
	"sekali/bench/goal"
	"sekali/bench/internal/suite"
)

// workedRecords are accepted before the memory is read.
const workedRecords = 20_000

func (b *bench) memory(ctx context.Context, node *suite.Brokers) error {
	for _, backlog := range []int{b.backlog / 100, b.backlog / 10, b.backlog} {
		topic := rand.Text()
		err := fill(ctx, node, topic, workedRecords+backlog)
		sizes := make([]float64, b.Rounds)
		for round := 0; round < b.Rounds && err == nil; round++ {
			sizes[round], err = memoryAtWork(ctx, node, topic)
		}
		if err != nil {
			return err
		}
		b.results = append(b.results, goal.Bound{}.Judge(fmt.Sprint("backlog of ", backlog), "resident, MiB", sizes))
	}
	return nil
}

// memoryAtWork restarts the daemon first, so that the buffers of the filling do not count.
func memoryAtWork(ctx context.Context, node *suite.Brokers, topic string) (mib float64, err error) {
	n := node.Nodes[0]
	if err := errors.Join(n.Stop(ctx), n.Start(), node.AwaitInSync(ctx)); err != nil {
		return 0, err
	}
	db, err := sekali.Connect(ctx, node.Addrs(), sekali.ConnectOptions{})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	for group, done := rand.Text(), 0; done < workedRecords; {
		_, receipts, err := take(ctx, db, group, topic)
		if len(receipts) == 0 {
			return 0, errors.Join(err, errors.New("the queue delivers nothing"))
		}
		if err := db.Accept(ctx, receipts...); err != nil {
			return 0, err
		}
		done += len(receipts)
	}
	status, err := suite.Status(n.PID())
	return float64(status.VmRSS) / (1 << 20), err
}

// idleOrdered is the memory of ordered queues without workers, on 64 partitions with a backlog. Each round creates
// several, since the memory of a process grows in steps.
func (b *bench) idleOrdered(ctx context.Context, node *suite.Brokers) (err error) {
	const queues, records = 8, 1_200_000
	db, err := sekali.Connect(ctx, node.Addrs(), sekali.ConnectOptions{Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	s := site{db, node}
	defer func() { err = errors.Join(err, s.Close()) }()

	err = s.EnsureTopic(ctx, input, 64, nil)
	some := make([]sekali.Record, records/20)
	for i := range some {
		some[i].Key = fmt.Append(nil, i%640)
	}
	for n := 0; n < records && err == nil; n += len(some) {
		_, err = s.Append(ctx, input, some...)
	}

	var mib []float64
	for round := 0; round < b.Rounds && err == nil; round++ {
		before, errBefore := suite.Status(node.Nodes[0].PID())
		for i := 0; i < queues && err == nil; i++ {
			_, err = s.newQueue(ctx, true)
		}

		after, errAfter := suite.Status(node.Nodes[0].PID())
		err = errors.Join(err, errBefore, errAfter)
		mib = append(mib, (float64(after.RssAnon)-float64(before.RssAnon))/queues/(1<<20))
	}

	result := goal.AtMost(10).Judge("an idle ordered queue on 64 partitions", "more resident, MiB", mib)
	b.results = append(b.results, result)
	return err
}
