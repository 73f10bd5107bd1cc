package main

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
	"sekali/bench/internal/suite"
	"sekali/internal/localcluster"
)

// backlog is a topic, which the new queue of each turn reads from its start.
type backlog struct {
	name       string
	role       role
	partitions int32
	batchBytes int32
	codec      kgo.CompressionCodec
	orders     []bool // a side for each
}

const (
	backlogJobs  = 100_000
	single, bulk = 512, 1_000_000 // bytes of a batch
)

func (b *bench) startSekali(ctx context.Context) error {
	none, both, ordered := kgo.NoCompression(), []bool{false, true}, []bool{true}
	err := errors.Join(
		b.addSides(ctx, b.Sekali, 1, backlog{"single", judged, 1, single, none, both},
			backlog{"bulk", judged, 1, bulk, none, both}, backlog{"zstd", judged, 1, bulk, kgo.ZstdCompression(), both[:1]},
			backlog{"64-partitions", unjudged, 64, bulk, none, ordered}),
		b.addSides(ctx, b.Sekali, 3, backlog{"3-nodes-6-partitions", unjudged, 6, bulk, none, ordered}))

	if err != nil || b.released == "" {
		return err
	}
	return b.addSides(ctx, b.released, 1, backlog{"released", unjudged, 1, bulk, none, both[:1]})
}

func (b *bench) addSides(ctx context.Context, daemon string, nodes int, backlogs ...backlog) error {
	brokers, err := b.Start(ctx, nodes, localcluster.Sekali(daemon))
	if err != nil {
		return err
	}
	b.closers = append(b.closers, brokers.Close)

	for _, from := range backlogs {
		if err := from.fill(ctx, brokers, backlogJobs); err != nil {
			return err
		}

		for _, ordered := range from.orders {
			s := side{from.name, from.role, func(ctx context.Context, l load) (*queue, error) {
				return from.newQueue(ctx, brokers, l, ordered, backlogJobs)
			}}
			if ordered {
				s.name += ", ordered"
			}
			b.sides = append(b.sides, s)
		}
	}
	return nil
}

func (from backlog) fill(ctx context.Context, brokers *suite.Brokers, size int) error {
	if err := brokers.CreateTopic(ctx, from.name, from.partitions, nil); err != nil {
		return err
	}

	underWay := 1
	if from.batchBytes < bulk {
		underWay = 100 // they share their flushes, and the turns would notice a wrong order
	}

	client, err := kgo.NewClient(kgo.SeedBrokers(brokers.Addrs()...), kgo.ManualFlushing(), kgo.DisableIdempotentWrite(),
		kgo.MaxProduceRequestsInflightPerBroker(underWay),
		kgo.MaxBufferedRecords(size), kgo.ProducerBatchMaxBytes(from.batchBytes),
		kgo.ProducerBatchCompression(from.codec))
	if err != nil {
		return err
	}
	defer client.Close()

	first := kgo.AbortingFirstErrPromise(client)
	for n := range size {
		key := strconv.AppendInt(nil, keyOf(int64(n)), 10)
		client.Produce(ctx, &kgo.Record{Topic: from.name, Key: key, Value: payload(n)}, first.Promise())
	}
	return errors.Join(client.Flush(ctx), first.Err())
}

// newQueue makes a queue and a topic for its outputs, with the same name.
func (from backlog) newQueue(ctx context.Context, brokers *suite.Brokers, l load, ordered bool,
	size int) (*queue, error) {
	db, err := sekali.Connect(ctx, brokers.Addrs(), sekali.ConnectOptions{Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, err
	}

	name := rand.Text()
	err = errors.Join(db.EnsureTopic(ctx, name, 1, nil),
		db.EnsureQueueWith(ctx, name, from.name, sekali.QueueOptions{Ordered: ordered}))
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}

	work := func(ctx context.Context, run func([]byte)) error {
		options := sekali.WorkOptions{Jobs: l.jobs, Grace: time.Minute}
		err := db.Work(ctx, name, from.name, options, func(_ context.Context, job *sekali.Job) error {
			if err := pause(l.takes); err != nil {
				return err
			}
			run(job.Value)
			if l.hasOutput {
				job.Append(name, sekali.Record{Key: job.Key, Value: job.Value})
			}
			return nil
		})
		if errors.Is(err, context.Canceled) {
			return nil
		}
		return err
	}

	finish := func(jobs int64) error {
		outputs := int64(0)
		_, errScan := db.Scan(ctx, sekali.Position{Topic: name}, sekali.ScanOptions{}, func(*sekali.Lent) error {
			outputs++
			return nil
		})

		q, err := db.DescribeQueue(ctx, name)
		return errors.Join(errScan, err, l.checkCounts(jobs, int64(size)-q.Depth+q.Claimed, outputs), db.Close())
	}
	return &queue{size, ordered, work, finish}, nil
}
