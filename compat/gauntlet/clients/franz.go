package main

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func franzOptions(more ...kgo.Opt) []kgo.Opt {
	return append(more,
		kgo.SeedBrokers(brokers...),
		kgo.AlwaysRetryEOF(), // else a node that dies before its first response is taken for one that wants SASL
		kgo.ProduceRequestTimeout(2*time.Second),
		kgo.RequestTimeoutOverhead(time.Second),
		kgo.DialTimeout(time.Second),
		kgo.MetadataMinAge(250*time.Millisecond))
}

func franzSend() {
	client, err := kgo.NewClient(franzOptions()...)
	check(err)
	defer client.Close()

	sendLines(func(id, key, value []byte) error {
		headers := []kgo.RecordHeader{{Key: "message-id", Value: id}}
		record := &kgo.Record{Topic: payments, Key: key, Value: value, Headers: headers}
		return client.ProduceSync(context.Background(), record).FirstErr()
	})
}

func franzWork() {
	reset := kgo.NewOffset().AtStart()
	if resetsToEnd {
		reset = kgo.NewOffset().AtEnd()
	}

	sessionTimeout := timeout
	if without == "SessionTimeout" {
		sessionTimeout = 45 * time.Second // the default
	}

	ctx := context.Background()
	session, err := kgo.NewGroupTransactSession(franzOptions(
		kgo.TransactionalID(transactionalID),
		kgo.TransactionTimeout(timeout),
		kgo.ConsumerGroup(group),
		kgo.SessionTimeout(sessionTimeout),
		kgo.ConsumeTopics(payments),
		kgo.ConsumeResetOffset(reset),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
	check(err)

	// Fence the last run now: the first poll waits for the offsets of a transaction that it left open.
	if without != "ProducerID" {
		_, _, err = session.Client().ProducerID(ctx)
		check(err)
	}

	for {
		fetches := session.PollRecords(ctx, batchSize)
		check(fetches.Err())

		check(session.Begin())
		for record := range fetches.RecordsAll() {
			for _, o := range book(record.Value) {
				check(session.ProduceSync(ctx, &kgo.Record{Topic: o.topic, Key: o.key, Value: o.value}).FirstErr())
			}
		}

		// End commits the offsets of what was polled. If it aborts, as after a rebalance, that is polled again.
		// Without a deadline, it would keep resending to a frozen coordinator.
		ending, cancel := context.WithTimeout(ctx, 30*time.Second)
		_, err := session.End(ending, kgo.TryCommit)
		cancel()
		check(err)
	}
}
