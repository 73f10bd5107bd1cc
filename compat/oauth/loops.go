package main

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/confluentinc/confluent-kafka-go/v2/kafka"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/access/oauth/oauthclient"
)

// franzLoop copies the input to out in transactions, until the first error.
func franzLoop(ctx context.Context, addr string, p *provider, out string) error {
	session, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(addr), kgo.SASL(oauthclient.Mechanism(p.tokens(), nil)),
		kgo.ConsumerGroup(out), kgo.ConsumeTopics(input), kgo.TransactionalID(out),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer session.Close()
	for err == nil {
		fetches := session.PollFetches(ctx)
		if err := cmp.Or(fetches.Err(), session.Begin()); err != nil {
			return err
		}
		var copies []*kgo.Record
		for r := range fetches.RecordsAll() {
			copies = append(copies, &kgo.Record{Topic: out, Partition: r.Partition, Value: r.Value})
		}
		if err = session.ProduceSync(ctx, copies...).FirstErr(); err == nil {
			_, err = session.End(ctx, kgo.TryCommit)
		}
	}
	return err
}

// librdkafkaLoop is franzLoop with librdkafka, which gets its tokens by itself.
func librdkafkaLoop(ctx context.Context, addr string, p *provider, out string) error {
	with := func(c kafka.ConfigMap) *kafka.ConfigMap {
		maps.Copy(c, kafka.ConfigMap{"bootstrap.servers": addr, "security.protocol": "SASL_PLAINTEXT",
			"sasl.mechanism": "OAUTHBEARER", "sasl.oauthbearer.method": "oidc", "sasl.oauthbearer.client.id": clientID,
			"sasl.oauthbearer.client.secret": clientSecret, "sasl.oauthbearer.token.endpoint.url": p.tokenURL,
			"log_level": 2})
		return &c
	}
	producer, err := kafka.NewProducer(with(kafka.ConfigMap{"transactional.id": out, "go.delivery.reports": false}))
	if err != nil {
		return err
	}
	defer producer.Close()
	consumer, err := kafka.NewConsumer(with(kafka.ConfigMap{"group.id": out, "enable.auto.commit": false,
		"auto.offset.reset": "earliest"}))
	if err != nil {
		return err
	}
	err = cmp.Or(consumer.Subscribe(input, nil), producer.InitTransactions(ctx))
	for err == nil && ctx.Err() == nil {
		err = librdkafkaTransaction(ctx, consumer, producer, out)
	}
	return errors.Join(err, consumer.Close())
}

func librdkafkaTransaction(ctx context.Context, consumer *kafka.Consumer, producer *kafka.Producer, out string) error {
	var polled []*kafka.Message
	for event := consumer.Poll(100); event != nil; event = consumer.Poll(0) {
		switch e := event.(type) {
		case *kafka.Message:
			polled = append(polled, e)
		case kafka.Error:
			if e.IsFatal() || e.Code() == kafka.ErrAuthentication {
				return e
			}
		}
	}
	if len(polled) == 0 {
		return nil
	}
	member, err := consumer.GetConsumerGroupMetadata()
	err = cmp.Or(err, producer.BeginTransaction())
	next := map[int32]kafka.TopicPartition{}
	for _, m := range polled {
		at := m.TopicPartition
		at.Offset++
		next[at.Partition] = at
		to := kafka.TopicPartition{Topic: &out, Partition: at.Partition}
		err = cmp.Or(err, producer.Produce(&kafka.Message{TopicPartition: to, Value: m.Value}, nil))
	}
	if err == nil {
		err = producer.SendOffsetsToTransaction(ctx, slices.Collect(maps.Values(next)), member)
	}
	if err != nil {
		return err
	}
	return producer.CommitTransaction(ctx)
}
