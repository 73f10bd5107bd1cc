package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// kafkaClient is `sekali bench`, for every broker that speaks the Kafka protocol.
type kafkaClient struct{ sekali string }

func (k kafkaClient) bench(ctx context.Context, s *server, words ...string) (*result, error) {
	words = append([]string{"bench"}, append(words, "--json", "--bootstrap", s.addr, "--timeout", "60s",
		"--server-pid", strconv.Itoa(s.process.PID()))...)
	defer s.settle()
	out, err := exec.CommandContext(ctx, k.sekali, words...).Output()
	if failed := (*exec.ExitError)(nil); errors.As(err, &failed) {
		return nil, fmt.Errorf("%v: %w: %s", words, err, failed.Stderr)
	}
	r := &result{}
	return r, errors.Join(err, json.Unmarshal(out, r))
}

func (l load) words() []string {
	words := []string{"--size", strconv.Itoa(l.size), "--records", strconv.Itoa(l.records),
		"--duration", l.duration.String()}
	if l.keep {
		words = append(words, "--topic", firstTopic)
	}
	return append(words, l.more...)
}

func (k kafkaClient) produce(ctx context.Context, s *server, l load) (*result, error) {
	if err := touch(l.bytes()); err != nil {
		return nil, err
	}
	return k.bench(ctx, s, append([]string{"produce", "--rate", fmt.Sprint(l.rate)}, l.words()...)...)
}

func (k kafkaClient) consume(ctx context.Context, s *server, l load) (*result, error) {
	return k.bench(ctx, s, append([]string{"consume"}, l.words()...)...)
}

func (k kafkaClient) commit(ctx context.Context, s *server, l load) (*result, error) {
	if err := touch(l.bytes()); err != nil {
		return nil, err
	}
	return k.bench(ctx, s, append([]string{"txn", "--records-per-transaction", strconv.Itoa(l.each)}, l.words()...)...)
}

func (k kafkaClient) first(ctx context.Context, s *server) error {
	soon := func(int) time.Duration { return time.Millisecond }
	cl, err := kgo.NewClient(kgo.SeedBrokers(s.addr), kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(-1),
		kgo.MetadataMinAge(10*time.Millisecond), kgo.RetryBackoffFn(soon), kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	defer cl.Close()
	return again(ctx, func() error { // Kafka may not know a topic that it has just made
		return cl.ProduceSync(ctx, &kgo.Record{Topic: firstTopic, Value: []byte("first")}).FirstErr()
	})
}

// firstTopic takes the first record after each start.
const firstTopic = "first"
