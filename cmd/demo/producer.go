package main

import (
	"context"
	"iter"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const produceKey = 0

// producer is a franz-go client that sends one payment at a time to the topic of its name, and counts its retries.
type producer struct {
	name              string
	client            *kgo.Client
	began             time.Time
	attempts, retries atomic.Int64 // attempts: of the payment under way
}

func newProducer(t testing.TB, addrs []string, name string, idempotent bool) *producer {
	p := &producer{name: name, began: time.Now()}
	const pause = 10 * time.Millisecond
	opts := []kgo.Opt{
		kgo.SeedBrokers(addrs...), kgo.ClientID(name), kgo.DefaultProduceTopic(name), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(pause), kgo.RetryBackoffFn(func(int) time.Duration { return pause }),
		kgo.WithHooks(p), kgo.UserMetricsFn(p.metrics),
	}
	if !idempotent {
		opts = append(opts, kgo.DisableIdempotentWrite())
	}

	var err error
	p.client, err = kgo.NewClient(opts...)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	t.Cleanup(p.client.Close)
	return p
}

func (p *producer) send(id string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	p.attempts.Store(0)
	return p.client.ProduceSync(ctx, kgo.KeyStringRecord(id, "1.00")).FirstErr()
}

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (p *producer) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == produceKey && p.attempts.Add(1) > 1 {
		p.retries.Add(1)
	}
}

// metrics are the retries under the names that the Java client pushes them by. franz-go has none of its own.
func (p *producer) metrics() iter.Seq[kgo.Metric] {
	const prefix = "org.apache.kafka.producer.record.retry."
	retries := p.retries.Load()
	return slices.Values([]kgo.Metric{
		{Name: prefix + "total", Type: kgo.MetricTypeSum, ValueInt: retries},
		{Name: prefix + "rate", Type: kgo.MetricTypeGauge, ValueFloat: float64(retries) / time.Since(p.began).Seconds()},
	})
}
