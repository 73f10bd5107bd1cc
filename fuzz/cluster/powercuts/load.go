package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	partitions = 64
	writers    = 4
	perWrite   = 2000 // records that a writer sends before it waits
	valueBytes = 1024
)

// newClient returns a client that soon finds a node again.
func newClient(addrs []string, more ...kgo.Opt) (*kgo.Client, error) {
	const pause = 100 * time.Millisecond
	return kgo.NewClient(append(more, kgo.SeedBrokers(addrs...), kgo.MetadataMinAge(pause),
		kgo.RetryBackoffFn(func(int) time.Duration { return pause }))...)
}

// reaches returns a test of whether a count of records has got to want.
func reaches(what string, count *atomic.Int64, want int64) func() error {
	return func() error {
		if got := count.Load(); got < want {
			return fmt.Errorf("only %d of %d records were %s", got, want, what)
		}
		return nil
	}
}

// load is the writers and the consumer of one topic.
type load struct {
	topic    string
	fail     func(error)
	writers  []*writer
	consumer *reader

	acknowledged atomic.Int64
	paused       atomic.Bool  // no writer begins another write
	busy         atomic.Int64 // writers
}

type writer struct {
	id     byte
	client *kgo.Client
	next   [partitions]uint64
	ends   [partitions]atomic.Int64 // behind its last acknowledged record
}

func newLoad(ctx context.Context, addrs []string, topic string, fail func(error)) (l *load, err error) {
	l = &load{topic: topic, fail: fail}
	for id := range byte(writers) {
		client, err := newClient(addrs, kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0), kgo.UnknownTopicRetries(-1),
			kgo.StopProducerOnDataLossDetected())
		if err != nil {
			return nil, err
		}
		l.writers = append(l.writers, &writer{id: id, client: client})
	}

	l.consumer, err = startReader(ctx, addrs, topic, fail)
	return l, err
}

func (l *load) close() {
	l.consumer.client.Close()
	for _, w := range l.writers {
		w.client.Close()
	}
}

// resume starts the writers of a load that rests.
func (l *load) resume(ctx context.Context) {
	l.paused.Store(false)
	for _, w := range l.writers {
		l.busy.Add(1)
		go func() {
			defer l.busy.Add(-1)
			for !l.paused.Load() && ctx.Err() == nil {
				l.write(ctx, w)
			}
		}()
	}
}

// rests is nil once a paused load has all its acknowledgements, and the consumer has all its records.
func (l *load) rests() error {
	if n := l.busy.Load(); n > 0 {
		return fmt.Errorf("%d writers wait for acknowledgements", n)
	}
	return reaches("consumed", &l.consumer.count, l.acknowledged.Load())()
}

// write sends records to random partitions, and waits for them. A key is the writer, and its number in the partition.
func (l *load) write(ctx context.Context, w *writer) {
	value := make([]byte, 0, valueBytes)
	for len(value) < valueBytes { // zeros would hide a block that was never written
		value = binary.BigEndian.AppendUint64(value, rand.Uint64())
	}

	var sent sync.WaitGroup
	sent.Add(perWrite)
	done := func(r *kgo.Record, err error) {
		defer sent.Done()
		if err != nil {
			l.fail(fmt.Errorf("writer %d: %w", w.id, err))
			return
		}
		w.ends[r.Partition].Store(r.Offset + 1)
	}

	for range perWrite {
		p := rand.Int32N(partitions)
		key := binary.BigEndian.AppendUint64([]byte{w.id}, w.next[p])
		w.client.Produce(ctx, &kgo.Record{Partition: p, Key: key, Value: value}, done)
		w.next[p]++
	}

	sent.Wait()
	l.acknowledged.Add(perWrite)
}

// reader reads a topic from its start until its client is closed.
type reader struct {
	client *kgo.Client
	next   [partitions][writers]uint64

	count  atomic.Int64
	digest atomic.Uint64 // of which writer's record lay at which offset
	ends   [partitions]atomic.Int64
}

func startReader(ctx context.Context, addrs []string, topic string, fail func(error)) (*reader, error) {
	client, err := newClient(addrs, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NoResetOffset().AtStart()),
		kgo.FetchMaxWait(500*time.Millisecond))
	if err != nil {
		return nil, err
	}

	r := &reader{client: client}
	go func() {
		for got := client.PollFetches(ctx); ctx.Err() == nil && !got.IsClientClosed(); got = client.PollFetches(ctx) {
			if err := r.take(got); err != nil {
				fail(err)
			}
		}
	}()
	return r, nil
}

// take checks what a poll has returned. The client retries by itself what a node's absence causes.
func (r *reader) take(got kgo.Fetches) error {
	for _, failure := range got.Errors() {
		lost := errors.As(failure.Err, new(*kgo.ErrDataLoss)) || errors.Is(failure.Err, kerr.OffsetOutOfRange)
		damaged := errors.Is(failure.Err, kerr.CorruptMessage) || strings.Contains(failure.Err.Error(), "crc")
		if lost || damaged {
			return failure.Err
		}
	}

	for record := range got.RecordsAll() {
		id, number := record.Key[0], binary.BigEndian.Uint64(record.Key[1:])
		next := &r.next[record.Partition][id]
		if number != *next {
			return fmt.Errorf("offset %d of partition %d has record %d of writer %d, in place of %d",
				record.Offset, record.Partition, number, id, *next)
		}
		*next++

		r.digest.Add(rand.NewPCG(uint64(record.Offset), uint64(record.Partition)<<8|uint64(id)).Uint64())
		r.ends[record.Partition].Store(record.Offset + 1)
		r.count.Add(1)
	}
	return nil
}
