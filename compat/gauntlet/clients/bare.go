package main

import (
	"context"
	"os/signal"
	"syscall"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
)

// The programs of this file set only an address, a topic and a group. A worker calls the bank for each record.

func untilTerminated() context.Context {
	ctx, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	return ctx
}

// checkUnlessEnded ignores the error of a worker that was asked to end.
func checkUnlessEnded(ctx context.Context, err error) {
	if ctx.Err() == nil {
		check(err)
	}
}

func bareSaramaSend() {
	producer, err := sarama.NewSyncProducer(brokers, nil)
	check(err)

	sendLines(func(_, _, value []byte) error {
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: payments, Value: sarama.ByteEncoder(value)})
		return err
	})
}

func bareSaramaWork(ctx context.Context) {
	consumer, err := sarama.NewConsumerGroup(brokers, group, nil)
	check(err)

	for ctx.Err() == nil {
		checkUnlessEnded(ctx, consumer.Consume(ctx, []string{payments}, &bareSaramaHandler{}))
	}
	check(consumer.Close())
}

type bareSaramaHandler struct{ saramaHandler }

func (*bareSaramaHandler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for record := range claim.Messages() {
		book(record.Value)
		session.MarkMessage(record, "")
	}
	return nil
}

func bareFranzSend() {
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...))
	check(err)

	sendLines(func(_, _, value []byte) error {
		return client.ProduceSync(context.Background(), &kgo.Record{Topic: payments, Value: value}).FirstErr()
	})
}

func bareFranzWork(ctx context.Context) {
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ConsumerGroup(group), kgo.ConsumeTopics(payments))
	check(err)
	defer client.Close()

	for ctx.Err() == nil {
		for record := range client.PollFetches(ctx).RecordsAll() {
			book(record.Value)
		}
	}
}

// bareKafkaGoSend has one setting. By default the writer asks for no acknowledgement, which no broker can make up for.
func bareKafkaGoSend() {
	writer := &kafka.Writer{Addr: kafka.TCP(brokers...), Topic: payments, RequiredAcks: kafka.RequireAll}

	sendLines(func(_, _, value []byte) error {
		return writer.WriteMessages(context.Background(), kafka.Message{Value: value})
	})
}

func bareKafkaGoWork(ctx context.Context) {
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: brokers, Topic: payments, GroupID: group})

	for ctx.Err() == nil {
		record, err := reader.FetchMessage(ctx)
		if err == nil {
			book(record.Value)
			err = reader.CommitMessages(ctx, record)
		}
		checkUnlessEnded(ctx, err)
	}
	check(reader.Close())
}

func bareSekaliSend() {
	db, err := sekali.Connect(context.Background(), brokers, sekali.ConnectOptions{})
	check(err)

	sendLines(func(_, _, value []byte) error {
		_, err := db.Append(context.Background(), payments, sekali.Record{Value: value})
		return err
	})
}

func bareSekaliWork(ctx context.Context) {
	db, err := sekali.Connect(ctx, brokers, sekali.ConnectOptions{})
	check(err)

	checkUnlessEnded(ctx, db.Process(ctx, group, payments, sekali.ProcessOptions{},
		func(_ context.Context, _ *sekali.Tx, records []sekali.Stored) error {
			for _, record := range records {
				book(record.Value)
			}
			return nil
		}))
	check(db.Close())
}
