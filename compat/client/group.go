package client

import (
	"context"
	"errors"
	"maps"
	"sync"
	"syscall"
	"time"

	"github.com/IBM/sarama"
	"github.com/confluentinc/confluent-kafka-go/v2/kafka"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/compat/record"
)

const (
	groupCommitEvery = 100 * time.Millisecond
	groupHeartbeat   = 300 * time.Millisecond
)

// members read a topic in the group of the same name, committing as they go and at the end.
var members = map[string]func(context.Context, job, *reading) error{
	"franz-go": franzMember, "sarama": saramaMember, "librdkafka": confluentMember,
}

// reading writes down every record that a member gets, and knows when all partitions have been read to their ends.
type reading struct {
	out *record.Writer[record.Record]

	mu   sync.Mutex
	left map[int32]int64 // the ends not yet reached
}

func (r *reading) put(got record.Record) {
	r.out.Put(got)
	r.mu.Lock()
	defer r.mu.Unlock()
	if got.Offset+1 == r.left[got.Partition] {
		delete(r.left, got.Partition)
	}
}

func (r *reading) done() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.left) == 0
}

func consumeInGroup(ctx context.Context, name string, j job, out string) error {
	w, err := record.Create[record.Record](out)
	if err != nil {
		return err
	}
	r := &reading{out: w, left: map[int32]int64{}}
	for p, end := range j.ends {
		if end > 0 {
			r.left[int32(p)] = end
		}
	}
	return errors.Join(members[name](ctx, j, r), w.Close())
}

func franzMember(ctx context.Context, j job, r *reading) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(j.bootstrap), kgo.ConsumerGroup(j.topic), kgo.ConsumeTopics(j.topic),
		kgo.AutoCommitInterval(groupCommitEvery), kgo.HeartbeatInterval(groupHeartbeat),
		kgo.FetchMaxWait(200*time.Millisecond), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer cl.Close()

	next := map[int32]int64{}
	var readBefore map[int32]int64 // in lost sessions: only these records may come again
	for !r.done() {
		fetches := cl.PollFetches(ctx)
		for _, failed := range fetches.Errors() {
			if !lostSessionToDeadNode(failed.Err) {
				return failed.Err
			}
			readBefore = maps.Clone(next)
		}

		for _, k := range fetches.Records() {
			if k.Offset >= readBefore[k.Partition] {
				r.put(FromFranz(k))
				next[k.Partition] = k.Offset + 1
			}
		}
	}
	return cl.CommitUncommittedOffsets(ctx)
}

// lostSessionToDeadNode reports whether franz-go has ended a group's session over a refused dial. It does not retry a
// request for any broker if it picks the same dead one again. It then rejoins by itself, at its last commit.
func lostSessionToDeadNode(err error) bool {
	return errors.As(err, new(*kgo.ErrGroupSession)) && errors.Is(err, syscall.ECONNREFUSED)
}

func confluentMember(ctx context.Context, j job, r *reading) error {
	c, err := kafka.NewConsumer(&kafka.ConfigMap{"bootstrap.servers": j.bootstrap, "broker.address.family": "v4",
		"group.id": j.topic, "auto.offset.reset": "earliest", "fetch.wait.max.ms": 200, "log_level": 0,
		"auto.commit.interval.ms": int(groupCommitEvery.Milliseconds()), "reconnect.backoff.max.ms": 500,
		"heartbeat.interval.ms": int(groupHeartbeat.Milliseconds())})
	if err != nil {
		return err
	}
	err = c.Subscribe(j.topic, nil)
	for err == nil && !r.done() {
		err = ctx.Err()
		switch e := c.Poll(200).(type) {
		case *kafka.Message:
			if err = e.TopicPartition.Error; err == nil {
				r.put(fromConfluent(e))
			}
		case kafka.Error: // the library reports every lost connection, and reconnects
			if code := e.Code(); code != kafka.ErrTransport && code != kafka.ErrAllBrokersDown {
				err = e
			}
		}
	}
	return errors.Join(err, c.Close())
}

func saramaMember(ctx context.Context, j job, r *reading) error {
	config := saramaConfig()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Offsets.AutoCommit.Interval = groupCommitEvery
	config.Consumer.Group.Heartbeat.Interval = groupHeartbeat
	config.Consumer.Retry.Backoff = 100 * time.Millisecond
	config.Consumer.Group.Rebalance.Retry.Max, config.Consumer.Group.Rebalance.Retry.Backoff = 100, 100*time.Millisecond
	group, err := sarama.NewConsumerGroup([]string{j.bootstrap}, j.topic, config)
	if err != nil {
		return err
	}
	ctx, finish := context.WithCancel(ctx)
	defer finish()
	for ctx.Err() == nil { // a session ends when its coordinator is lost; the application starts the next
		if err = group.Consume(ctx, []string{j.topic}, saramaClaims{r, finish}); err != nil {
			time.Sleep(config.Consumer.Retry.Backoff)
		}
	}
	if !r.done() {
		return errors.Join(ctx.Err(), err, group.Close())
	}
	return group.Close()
}

type saramaClaims struct {
	*reading
	finish func()
}

func (saramaClaims) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (saramaClaims) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (c saramaClaims) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		session.MarkMessage(m, "")
		if c.put(fromSarama(m)); c.done() {
			c.finish()
		}
	}
	return nil
}
