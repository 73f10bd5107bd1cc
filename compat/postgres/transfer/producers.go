package main

import (
	"context"
	"strings"

	"github.com/confluentinc/confluent-kafka-go/v2/kafka"
	"github.com/twmb/franz-go/pkg/kgo"
)

type record struct{ key, value string }

// producer is a stock transactional producer that has been initialised.
type producer interface {
	begin() error
	// send returns nil only when every record is acknowledged: prepare cannot know of one that failed.
	send(ctx context.Context, records ...record) error
	commit(ctx context.Context) error
}

var producers = map[string]func(ctx context.Context, bootstrap string) (producer, error){
	"franz-go":   newFranz,
	"librdkafka": newLibrdkafka,
}

type franz struct{ *kgo.Client }

func newFranz(ctx context.Context, bootstrap string) (producer, error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(bootstrap, ",")...), kgo.TransactionalID(txnID))
	if err != nil {
		return nil, err
	}
	_, _, err = cl.ProducerID(ctx)
	return franz{cl}, err
}

func (p franz) begin() error { return p.BeginTransaction() }

func (p franz) send(ctx context.Context, records ...record) error {
	var all []*kgo.Record
	for _, r := range records {
		all = append(all, &kgo.Record{Topic: topic, Key: []byte(r.key), Value: []byte(r.value)})
	}
	return p.ProduceSync(ctx, all...).FirstErr()
}

func (p franz) commit(ctx context.Context) error { return p.EndTransaction(ctx, kgo.TryCommit) }

type librdkafka struct{ *kafka.Producer }

func newLibrdkafka(ctx context.Context, bootstrap string) (producer, error) {
	p, err := kafka.NewProducer(&kafka.ConfigMap{"bootstrap.servers": bootstrap, "transactional.id": txnID})
	if err != nil {
		return nil, err
	}
	return librdkafka{p}, p.InitTransactions(ctx)
}

func (p librdkafka) begin() error { return p.BeginTransaction() }

func (p librdkafka) send(ctx context.Context, records ...record) error {
	name, reports := topic, make(chan kafka.Event, len(records))
	for _, r := range records {
		at := kafka.TopicPartition{Topic: &name, Partition: kafka.PartitionAny}
		err := p.Produce(&kafka.Message{TopicPartition: at, Key: []byte(r.key), Value: []byte(r.value)}, reports)
		if err != nil {
			return err
		}
	}
	for range records {
		select {
		case report := <-reports:
			if err := report.(*kafka.Message).TopicPartition.Error; err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (p librdkafka) commit(ctx context.Context) error { return p.CommitTransaction(ctx) }
