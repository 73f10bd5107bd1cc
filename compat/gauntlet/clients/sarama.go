package main

import (
	"context"
	"sync"

	"github.com/IBM/sarama"
)

func saramaConfig() *sarama.Config {
	c := sarama.NewConfig()
	c.Version = sarama.V3_6_0_0
	c.Net.MaxOpenRequests = 1
	c.Producer.Idempotent = true
	c.Producer.RequiredAcks = sarama.WaitForAll
	c.Producer.Return.Successes = true
	c.Producer.Retry.Max = 100 // the default gives up before a new leader is elected
	return c
}

func saramaSend() {
	producer, err := sarama.NewSyncProducer(brokers, saramaConfig())
	check(err)

	sendLines(func(id, key, value []byte) error {
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{
			Topic: payments, Key: sarama.ByteEncoder(key), Value: sarama.ByteEncoder(value),
			Headers: []sarama.RecordHeader{{Key: []byte("message-id"), Value: id}},
		})
		return err
	})
	check(producer.Close())
}

func saramaWork() {
	c := saramaConfig()
	c.Producer.Transaction.ID = transactionalID
	c.Producer.Transaction.Timeout = timeout
	c.Consumer.Group.Session.Timeout = timeout
	c.Consumer.IsolationLevel = sarama.ReadCommitted
	c.Consumer.Offsets.AutoCommit.Enable = false
	if !resetsToEnd {
		c.Consumer.Offsets.Initial = sarama.OffsetOldest
	}

	producer, err := sarama.NewSyncProducer(brokers, c) // fences the last run
	check(err)
	consumer, err := sarama.NewConsumerGroup(brokers, group, c)
	check(err)

	handler := &saramaHandler{producer: producer}
	for {
		check(consumer.Consume(context.Background(), []string{payments}, handler))
	}
}

// saramaHandler has one producer for all partitions, so their transactions take turns.
type saramaHandler struct {
	turn     sync.Mutex
	producer sarama.SyncProducer
}

func (*saramaHandler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*saramaHandler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (h *saramaHandler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for first := range claim.Messages() {
		records := []*sarama.ConsumerMessage{first}
		for len(records) < batchSize && len(claim.Messages()) > 0 {
			records = append(records, <-claim.Messages())
		}
		h.transact(session, records)
	}
	return nil
}

func (h *saramaHandler) transact(session sarama.ConsumerGroupSession, records []*sarama.ConsumerMessage) {
	h.turn.Lock()
	defer h.turn.Unlock()

	check(h.producer.BeginTxn())
	for _, record := range records {
		for _, o := range book(record.Value) {
			_, _, err := h.producer.SendMessage(&sarama.ProducerMessage{
				Topic: o.topic, Key: sarama.ByteEncoder(o.key), Value: sarama.ByteEncoder(o.value),
			})
			check(err)
		}
	}

	last := records[len(records)-1]
	offsets := map[string][]*sarama.PartitionOffsetMetadata{
		payments: {{Partition: last.Partition, Offset: last.Offset + 1, LeaderEpoch: -1}},
	}
	if without == "AddOffsetsToTxnWithGroupMetadata" {
		check(h.producer.AddOffsetsToTxn(offsets, group))
	} else {
		member := sarama.NewConsumerGroupMetadataFromSession(session, group, nil)
		check(h.producer.AddOffsetsToTxnWithGroupMetadata(offsets, member))
	}
	check(h.producer.CommitTxn())
}
