package racks

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/bench/goal"
	"sekali/internal/localcluster"
)

const valueBytes = 1024

// load writes so many records at a fixed interval.
type load struct {
	name          string
	partitions    int32
	every         time.Duration
	records       int
	transactional bool
}

type reading struct{ medianMs, ownPercent float64 }

// traffic observes what a consumer receives from the node in its rack, and from all nodes.
type traffic struct {
	home     int32
	own, all atomic.Int64
	atHome   atomic.Bool // the latest batch came from there
}

// OnBrokerRead implements kgo.HookBrokerRead.
func (t *traffic) OnBrokerRead(b kgo.BrokerMetadata, _ int16, bytes int, _, _ time.Duration, _ error) {
	if t.all.Add(int64(bytes)); b.NodeID == t.home {
		t.own.Add(int64(bytes))
	}
}

// OnFetchBatchRead implements kgo.HookFetchBatchRead.
func (t *traffic) OnFetchBatchRead(b kgo.BrokerMetadata, _ string, _ int32, _ kgo.FetchBatchMetrics) {
	t.atHome.Store(b.NodeID == t.home)
}

// measure runs a load on a new topic, with a consumer in the rack of the first partition's leader or of a follower.
func (b *bench) measure(ctx context.Context, l load, side string) (reading, error) {
	ctx, cancel := context.WithTimeout(ctx, b.Turn+time.Minute)
	defer cancel()
	b.topics++
	topic := fmt.Sprint(l.name, b.topics)
	if err := b.brokers.CreateTopic(ctx, topic, l.partitions, nil); err != nil {
		return reading{}, err
	}
	leader, err := b.brokers.Leader(ctx, topic, 0)
	if err != nil {
		return reading{}, err
	}
	seen := &traffic{home: leader.ID}
	if side == atFollower {
		seen.home = leader.ID%localcluster.Size + 1
	}
	seeds := kgo.SeedBrokers(b.brokers.Addrs()...)
	consumer, err := kgo.NewClient(seeds, kgo.ConsumeTopics(topic), kgo.Rack(rackOf(seen.home)), kgo.WithHooks(seen),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return reading{}, err
	}
	defer consumer.Close()
	began, written := time.Now(), make(chan error, 1)
	go func() {
		written <- l.write(ctx, seeds, topic, began)
		cancel()
	}()
	delays, err := b.consume(ctx, consumer, seen, began)
	cancel()
	if failed := <-written; err != nil {
		return reading{}, errors.Join(err, failed)
	}
	ms, _, _ := goal.Spread(delays)
	return reading{ms, 100 * float64(seen.own.Load()) / float64(seen.all.Load())}, nil
}

// consume returns the delays in milliseconds of the records from the consumer's rack, for a turn from the first one.
func (b *bench) consume(ctx context.Context, consumer *kgo.Client, seen *traffic, began time.Time) ([]float64, error) {
	var delays []float64
	for first := time.Duration(0); len(delays) == 0 || time.Since(began) < first+b.Turn; {
		got := consumer.PollFetches(ctx)
		if err := got.Err(); err != nil {
			return nil, err
		}
		now := time.Since(began)
		if len(delays) == 0 {
			first = now
		}
		if seen.atHome.Load() {
			got.EachRecord(func(r *kgo.Record) {
				delays = append(delays, 1000*(now-time.Duration(binary.BigEndian.Uint64(r.Value))).Seconds())
			})
		}
	}
	return delays, nil
}

// write produces until it fails or ctx ends. A value begins with the time since began.
func (l load) write(ctx context.Context, seeds kgo.Opt, topic string, began time.Time) error {
	opts := []kgo.Opt{seeds, kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.RoundRobinPartitioner())}
	if l.transactional {
		opts = append(opts, kgo.TransactionalID(topic))
	}
	producer, err := kgo.NewClient(opts...)
	if err != nil {
		return err
	}
	defer producer.Close()
	tick := time.NewTicker(l.every)
	defer tick.Stop()
	for ; err == nil && ctx.Err() == nil; <-tick.C {
		records := make([]*kgo.Record, l.records)
		for i := range records {
			records[i] = &kgo.Record{Value: make([]byte, valueBytes)}
			binary.BigEndian.PutUint64(records[i].Value, uint64(time.Since(began)))
		}
		if l.transactional {
			err = errors.Join(producer.BeginTransaction(), producer.ProduceSync(ctx, records...).FirstErr(),
				producer.EndTransaction(ctx, kgo.TryCommit))
		} else {
			err = producer.ProduceSync(ctx, records...).FirstErr()
		}
	}
	return err
}
