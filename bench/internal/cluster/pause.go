package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/localcluster"
)

const probeEvery = 5 * time.Millisecond

// newProducer has short timeouts and backoff, so that it shows the brokers' pause and not its own.
func newProducer(c *localcluster.Cluster, opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(c.Addrs()...), kgo.DefaultProduceTopic(topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerLinger(0), kgo.MetadataMinAge(50 * time.Millisecond), kgo.ProduceRequestTimeout(time.Second),
		kgo.UnknownTopicRetries(-1), kgo.RequestTimeoutOverhead(500 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond })}, opts...)...)
}

// probe is an idempotent producer that writes to one partition after the other, and keeps the longest time that a
// record waited for its acknowledgement.
type probe struct {
	client     producer
	partitions int32

	mu      sync.Mutex
	longest time.Duration
	err     error
}

func (p *probe) send(ctx context.Context, partition int32, done func()) {
	began := time.Now()
	p.client.Produce(ctx, &kgo.Record{Partition: partition, Value: make([]byte, 100)}, func(_ *kgo.Record, err error) {
		defer done()
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.longest = max(p.longest, time.Since(began)); p.err == nil {
			p.err = err
		}
	})
}

func (p *probe) run(ctx context.Context) {
	for n := int32(0); sleep(ctx, probeEvery) == nil; n++ {
		p.send(ctx, n%p.partitions, func() {})
	}
}

// sweep writes to all partitions at once, waits for the acknowledgements, and lets the cluster settle.
func (p *probe) sweep(ctx context.Context) error {
	done := make(chan struct{}, p.partitions)
	for partition := range p.partitions {
		p.send(ctx, partition, func() { done <- struct{}{} })
	}
	for range p.partitions {
		select {
		case <-done:
		case <-ctx.Done():
			return fmt.Errorf("acknowledgements do not resume: %w", ctx.Err())
		}
	}
	return sleep(ctx, *settle)
}

// take returns the longest wait since the last call.
func (p *probe) take() (longest time.Duration, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	longest, p.longest = p.longest, 0
	return longest, p.err
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// fault hits the cluster in a given round. What it returns mends the cluster and is not measured.
type fault func(ctx context.Context, c *localcluster.Cluster, round int) (mend func() error, err error)

// victim is each node in turn, beginning with the quorum's leader in every third round. All lead partitions.
func victim(ctx context.Context, c *localcluster.Cluster, round int) (*localcluster.Node, error) {
	leader, _, err := c.QuorumLeader(ctx)
	if err != nil {
		return nil, err
	}
	return c.Nodes[(int(leader.ID)-1+round)%localcluster.Size], nil
}

func killLeader(ctx context.Context, c *localcluster.Cluster, round int) (func() error, error) {
	n, err := victim(ctx, c, round)
	if err != nil {
		return nil, err
	}
	return n.Start, n.Kill()
}

func pauseLeader(ctx context.Context, c *localcluster.Cluster, round int) (func() error, error) {
	n, err := victim(ctx, c, round)
	if err != nil {
		return nil, err
	}
	return n.Resume, n.Pause()
}

func pauseFollower(ctx context.Context, c *localcluster.Cluster, _ int) (func() error, error) {
	leader, err := c.Leader(ctx, topic, 0)
	if err != nil {
		return nil, err
	}
	n, err := victim(ctx, c, 1)
	if n == leader {
		n, err = victim(ctx, c, 2)
	}
	if err != nil {
		return nil, err
	}
	return n.Resume, n.Pause()
}

func restart(ctx context.Context, c *localcluster.Cluster, _ int) (func() error, error) {
	for _, n := range c.Nodes {
		if err := n.Stop(ctx); err != nil {
			return nil, err
		}
		if err := errors.Join(n.Start(), c.AwaitInSync(ctx)); err != nil {
			return nil, err
		}
	}
	return func() error { return nil }, nil
}

// pauses measures the longest wait for an acknowledgement in each round of a fault. A record that fails is an error.
func pauses(inject fault) func(context.Context, *localcluster.Cluster, int32) (*result, error) {
	return func(ctx context.Context, c *localcluster.Cluster, partitions int32) (*result, error) {
		client, err := newProducer(c, kgo.MaxBufferedRecords(1<<20))
		if err != nil {
			return nil, err
		}
		defer client.Close()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		p, pause, healthy := &probe{client: client, partitions: partitions}, &result{}, &result{}
		go p.run(ctx)
		for round := range opt.Rounds {
			if err := errors.Join(c.Rebalance(ctx), p.sweep(ctx)); err != nil {
				return nil, err
			}
			_, _ = p.take() // the error stays
			if err := p.note(ctx, healthy); err != nil {
				return nil, err
			}
			mend, err := inject(ctx, c, round)
			if err != nil {
				return nil, err
			}
			if err := errors.Join(p.note(ctx, pause), mend()); err != nil {
				return nil, err
			}
		}
		pause.text = pauseText(pause, healthy)
		return pause, nil
	}
}

func pauseText(pause, healthy *result) string {
	return fmt.Sprintf("median %.2f s, worst %.2f s of %d (no fault: %.2f s)",
		pause.median(), pause.worst(), opt.Rounds, healthy.median())
}

// note adds the longest wait up to the end of a sweep to r.
func (p *probe) note(ctx context.Context, r *result) error {
	if err := p.sweep(ctx); err != nil {
		return err
	}
	longest, err := p.take()
	r.values = append(r.values, longest.Seconds())
	return err
}
