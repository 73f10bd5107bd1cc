package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"math/rand/v2"
	"os"
	"runtime/pprof"
	"slices"
	"time"

	"github.com/confluentinc/confluent-kafka-go/v2/kafka"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	txnTimeout     = 10 * time.Second
	sessionTimeout = 6 * time.Second
	heartbeat      = 300 * time.Millisecond
	idleLimit      = 15 * time.Second
	// stuckAfter limits librdkafka's calls, which may never return after a coordinator has died.
	stuckAfter = 7 * time.Second
	// bookingRest follows each transaction of librdkafka. It speaks transaction version 1, and such a producer
	// prevents cuts of a Kafka source unless it sometimes rests for three round trips.
	bookingRest = 800 * time.Millisecond
)

// runLoop runs a stage until ctx ends. After any error it starts again from the group's offsets, with new clients.
// It fails if the stage has ended no transaction for long, since a client library may hang after a broker's death.
func runLoop(ctx context.Context, client, bootstrap string) error {
	loop := map[string]func(context.Context, string, func()) error{"franz-go": bill, "librdkafka": book}[client]
	if loop == nil {
		return fmt.Errorf("there is no loop for %q", client)
	}
	idle, done := time.NewTimer(idleLimit), make(chan struct{})
	go func() {
		defer close(done)
		for ; ctx.Err() == nil; pause(ctx, heartbeat) {
			if err := loop(ctx, bootstrap, func() { idle.Reset(idleLimit) }); err != nil {
				log.Print(err)
			}
		}
	}()
	select {
	case <-done:
		return nil
	case <-idle.C:
		return errors.Join(fmt.Errorf("no transaction for %v", idleLimit), pprof.Lookup("goroutine").WriteTo(os.Stderr, 1))
	}
}

// bill is the first stage in a round without Java.
func bill(ctx context.Context, bootstrap string, progress func()) error {
	session, err := kgo.NewGroupTransactSession(clientOptions(bootstrap, kgo.ConsumerGroup(billing),
		kgo.ConsumeTopics(orders), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(heartbeat),
		kgo.SessionTimeout(sessionTimeout), kgo.HeartbeatInterval(heartbeat),
		kgo.TransactionalID(billing), kgo.TransactionTimeout(txnTimeout))...)
	if err != nil {
		return err
	}
	defer session.Close()
	if _, _, err := session.Client().ProducerID(ctx); err != nil {
		return err
	}
	for toEnd := context.WithoutCancel(ctx); ; pause(ctx, 100*time.Millisecond) {
		fetches := session.PollFetches(ctx)
		if err := errors.Join(ctx.Err(), fetches.Err(), session.Begin()); err != nil {
			return err
		}
		var out []*kgo.Record
		for _, order := range fetches.Records() {
			out = append(out, &kgo.Record{Topic: invoices, Partition: rand.Int32N(partitions), Value: order.Value})
		}
		failed := session.ProduceSync(toEnd, out...).FirstErr()
		if _, err := session.End(toEnd, failed == nil); err != nil || failed != nil {
			return errors.Join(failed, err)
		}
		progress()
	}
}

// bookkeeper is the second stage.
type bookkeeper struct {
	consumer *kafka.Consumer
	producer *kafka.Producer
	polled   []*kafka.Message // not yet committed
}

func book(ctx context.Context, bootstrap string, progress func()) (err error) {
	config := func(c kafka.ConfigMap) *kafka.ConfigMap {
		c["bootstrap.servers"], c["enable.metrics.push"], c["log_level"] = bootstrap, false, 2
		c["reconnect.backoff.max.ms"], c["retry.backoff.max.ms"], c["topic.metadata.refresh.interval.ms"] = 200, 200, 1000
		c["metadata.max.age.ms"], c["metadata.recovery.strategy"] = 900_000, "none"
		return &c
	}
	var b bookkeeper
	b.producer, err = kafka.NewProducer(config(kafka.ConfigMap{"transactional.id": booking, "compression.type": "lz4",
		"transaction.timeout.ms": int(txnTimeout.Milliseconds())}))
	if err != nil {
		return err
	}
	defer b.producer.Close()
	soon, cancel := context.WithTimeout(ctx, stuckAfter)
	defer cancel()
	if err := b.producer.InitTransactions(soon); err != nil {
		return err
	}
	b.consumer, err = kafka.NewConsumer(config(kafka.ConfigMap{"group.id": booking, "isolation.level": "read_committed",
		"enable.auto.commit": false, "auto.offset.reset": "earliest", "fetch.error.backoff.ms": 100,
		"session.timeout.ms": int(sessionTimeout.Milliseconds()), "heartbeat.interval.ms": int(heartbeat.Milliseconds())}))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.consumer.Close()) }()
	err = b.consumer.Subscribe(invoices, func(*kafka.Consumer, kafka.Event) error {
		b.polled = nil // a new assignment starts at the group's offsets
		return nil
	})
	for err == nil && ctx.Err() == nil {
		if err = b.poll(); err == nil && len(b.polled) > 0 {
			err = b.transact(context.WithoutCancel(ctx))
			progress()
			pause(ctx, bookingRest)
		}
	}
	return err
}

func (b *bookkeeper) poll() error {
	for wait := 100; ; wait = 0 {
		switch e := b.consumer.Poll(wait).(type) {
		case *kafka.Message:
			if e.TopicPartition.Error != nil {
				return e.TopicPartition.Error
			}
			b.polled = append(b.polled, e)
		case kafka.Error:
			if e.IsFatal() {
				return e
			}
		case nil:
			return nil
		}
	}
}

// transact books what was polled. After an abort, that stays for the next transaction.
func (b *bookkeeper) transact(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stuckAfter)
	defer cancel()
	member, err := b.consumer.GetConsumerGroupMetadata()
	if err := errors.Join(err, b.producer.BeginTransaction()); err != nil {
		return err
	}
	next, reports := map[int32]kafka.TopicPartition{}, make(chan kafka.Event, 2*len(b.polled))
	for _, m := range b.polled {
		for _, topic := range []string{debits, credits} {
			to := kafka.TopicPartition{Topic: &topic, Partition: rand.Int32N(partitions)}
			if err := b.producer.Produce(&kafka.Message{TopicPartition: to, Value: m.Value}, reports); err != nil {
				return err
			}
		}
		at := m.TopicPartition
		at.Offset++
		next[at.Partition] = at
	}
	if err := b.producer.SendOffsetsToTransaction(ctx, slices.Collect(maps.Values(next)), member); err != nil {
		return err
	}
	if rand.N(abortOneIn) == 0 {
		for range cap(reports) { // an abort would drop the records that are still queued
			select {
			case <-reports:
			case <-ctx.Done():
			}
		}
		return b.producer.AbortTransaction(ctx)
	}
	b.polled = nil
	return b.producer.CommitTransaction(ctx)
}
