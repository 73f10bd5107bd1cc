package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"sekali/internal/testkit/rawclient"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// crowd writes one record of each of so many producers, in turn to the partitions of a new topic, with bare requests:
// a million clients would measure the clients.
func (kafkaClient) crowd(ctx context.Context, s *server, partitions, producers int) error {
	c, err := rawclient.Dial(s.addr)
	if err != nil {
		return err
	}
	defer c.Close()
	topic := fmt.Sprint("crowd-", producers)
	if _, err := c.CreateTopic(topic, int32(partitions), nil); err != nil {
		return err
	}
	var left atomic.Int64
	left.Store(int64(producers))
	ended := make(chan error)
	for range crowdConns {
		go func() { ended <- crowdConn(ctx, s, topic, partitions, &left) }()
	}
	for range crowdConns {
		err = errors.Join(err, <-ended)
	}
	return err
}

// crowdConns is how many connections share the work: Kafka takes one request of a connection after the other.
const crowdConns = 8

// crowdConn writes for as many producers as there are partitions at a time, while some are left.
func crowdConn(ctx context.Context, s *server, topic string, partitions int, left *atomic.Int64) error {
	c, err := rawclient.Dial(s.addr)
	if err != nil {
		return err
	}
	defer c.Close()
	for ctx.Err() == nil && left.Add(-int64(partitions)) >= 0 {
		ids, err := producerIDs(ctx, c, partitions)
		if err != nil {
			return err
		}
		r := rawclient.Produce(9, topic, 0, rawclient.Batch(0, ids[0], 0, 0, 1, 100))
		for p := 1; p < partitions; p++ {
			next := kmsg.NewProduceRequestTopicPartition()
			next.Partition, next.Records = int32(p), rawclient.Batch(0, ids[p], 0, 0, 1, 100)
			r.Topics[0].Partitions = append(r.Topics[0].Partitions, next)
		}
		if err := again(ctx, func() error { return write(c, r) }); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// again repeats what a broker refuses for the moment. What it has taken already it knows by its sequence numbers.
func again(ctx context.Context, do func() error) error {
	for {
		err := do()
		if !kerr.IsRetriable(err) || ctx.Err() != nil {
			return err
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func write(c *rawclient.Client, r *kmsg.ProduceRequest) error {
	resp, err := c.Call(r)
	if err != nil {
		return err
	}
	for _, p := range resp.(*kmsg.ProduceResponse).Topics[0].Partitions {
		if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
			return fmt.Errorf("partition %d: %w", p.Partition, err)
		}
	}
	return nil
}

// producerIDs gets n new ids. Kafka refuses some while it takes its next thousand from the controller.
func producerIDs(ctx context.Context, c *rawclient.Client, n int) (ids []int64, err error) {
	r := kmsg.NewPtrInitProducerIDRequest()
	r.Version, r.ProducerID, r.ProducerEpoch = 4, -1, -1
	for len(ids) < n && ctx.Err() == nil {
		missing := slices.Repeat([]kmsg.Request{r}, n-len(ids))
		if err := c.Send(missing...); err != nil {
			return nil, err
		}
		for range missing {
			resp, err := c.Receive(r)
			if err != nil {
				return nil, err
			}
			id := resp.(*kmsg.InitProducerIDResponse)
			switch err := kerr.ErrorForCode(id.ErrorCode); {
			case err == nil:
				ids = append(ids, id.ProducerID)
			case !kerr.IsRetriable(err):
				return nil, err
			}
		}
	}
	return ids, ctx.Err()
}

// crowd makes a stream for each partition and writes a message to it. There is nothing that the server keeps of a
// producer.
func (natsClient) crowd(ctx context.Context, s *server, partitions, producers int) error {
	if producers > partitions {
		return errNone
	}
	nc, err := nats.Connect("nats://" + s.addr)
	if err != nil {
		return err
	}
	defer nc.Close()
	js, err := jetstream.New(nc)
	if err != nil {
		return err
	}
	for p := range partitions {
		name := fmt.Sprint("crowd-", p)
		if _, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: name, Subjects: []string{name}}); err != nil {
			return err
		}
		if _, err := js.Publish(ctx, name, make([]byte, 100)); err != nil {
			return err
		}
	}
	return nil
}
