package size

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/bench/internal/suite"
	"sekali/internal/localcluster"
)

const (
	topicPartitions  = 25
	topicsPerRequest = 40

	// pause lies between two requests for the metadata or the status, which are large and take the nodes' cores.
	pause = 250 * time.Millisecond
)

// cluster is three nodes and a client.
type cluster struct {
	*suite.Brokers
	topics []string
	client *kgo.Client
	note   func(what, unit string, value float64)
}

func newCluster(brokers *suite.Brokers, partitions int, note func(what, unit string, value float64)) *cluster {
	c := &cluster{Brokers: brokers, note: note}
	for i := range partitions / topicPartitions {
		c.topics = append(c.topics, fmt.Sprint("t", i))
	}
	return c
}

// step is something that is timed, unless it has no name.
type step struct {
	name string
	do   func(context.Context) error
}

func (c *cluster) play(ctx context.Context) (err error) {
	c.client, err = kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MaxBufferedRecords(1<<20), kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(pause),
		kgo.RetryBackoffFn(func(int) time.Duration { return pause }))
	if err != nil {
		return err
	}
	defer c.client.Close()

	if err := c.take(ctx, step{"creation, until all have taken a record", c.create}); err != nil {
		return err
	}
	for round := range opt.Rounds {
		if err := c.playRound(ctx, round); err != nil {
			return err
		}
	}
	return nil
}

// playRound kills a node and then stops it. In every third round that node leads the metadata quorum at first.
func (c *cluster) playRound(ctx context.Context, round int) error {
	nodes, err := c.FromQuorumLeader(ctx)
	if err != nil {
		return err
	}
	n := nodes[round%len(nodes)]

	kill := func(ctx context.Context) error { return errors.Join(n.Kill(), c.writeToAll(ctx)) }
	start := func(ctx context.Context) error { return errors.Join(n.Start(), c.awaitHealth(ctx)) }
	return c.take(ctx,
		step{"", c.settle},
		step{"a record to each, without a fault", c.writeToAll},
		step{"the same after `kill -9` of a node", kill},
		step{"", func(context.Context) error { return c.noteMemory(nodes[(round+1)%len(nodes)]) }},
		step{"its start, until the cluster is healthy", start},
		step{"", c.settle},
		step{"an orderly stop", n.Stop},
		step{"the start after that, until healthy", start})
}

func (c *cluster) take(ctx context.Context, steps ...step) error {
	for _, s := range steps {
		began := time.Now()
		if err := s.do(ctx); err != nil {
			return fmt.Errorf("%s: %w", cmp.Or(s.name, "between two steps"), err)
		}
		if s.name != "" {
			c.note(s.name, "s", time.Since(began).Seconds())
		}
	}
	return nil
}

func (c *cluster) create(ctx context.Context) error {
	admin := kadm.NewClient(c.client)
	admin.SetTimeoutMillis(100_000)

	for some := range slices.Chunk(c.topics, topicsPerRequest) {
		created, err := admin.CreateTopics(ctx, topicPartitions, localcluster.Size, nil, some...)
		if err := errors.Join(err, created.Error()); err != nil {
			return err
		}
	}
	return c.writeToAll(ctx)
}

func (c *cluster) writeToAll(ctx context.Context) error {
	var records []*kgo.Record
	for _, topic := range c.topics {
		for p := range int32(topicPartitions) {
			records = append(records, &kgo.Record{Topic: topic, Partition: p, Value: make([]byte, 100)})
		}
	}
	return c.client.ProduceSync(ctx, records...).FirstErr()
}

func (c *cluster) awaitHealth(ctx context.Context) error {
	return c.Await(ctx, func() error {
		time.Sleep(pause)
		return c.Healthy(ctx)
	})
}

// settle returns when each node leads its share, and the client knows that.
func (c *cluster) settle(ctx context.Context) error {
	return errors.Join(c.awaitHealth(ctx), c.Rebalance(ctx), c.writeToAll(ctx))
}

func (c *cluster) noteMemory(n *localcluster.Node) error {
	status, err := suite.Status(n.PID())
	c.note("memory of a survivor, without files", "MiB", float64(status.RssAnon)/(1<<20))
	return err
}
