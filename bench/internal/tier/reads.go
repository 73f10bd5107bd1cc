package tier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
	"sekali/internal/localcluster"
	"sekali/internal/localcluster/locals3"
	"sekali/internal/tier/tierformat"
)

const rate = "MB/s"

// compare measures both sides of a figure in turn, for all rounds.
func (b *bench) compare(what, unit string, sides map[string]func() (float64, error)) error {
	return b.compareOver(b.Rounds, what, unit, sides)
}

func (b *bench) compareOver(rounds int, what, unit string, sides map[string]func() (float64, error)) error {
	for round := range rounds {
		for _, side := range suite.InTurn(round, tiered, baseline) {
			value, err := sides[side]()
			if err != nil {
				return fmt.Errorf("%s, %s: %w", what, side, err)
			}
			b.figures.Add(what, unit, side, value)
		}
	}
	return nil
}

func (c *cluster) coldRead(t topic, settings ...string) (float64, error) {
	if err := c.restart(settings...); err != nil {
		return 0, err
	}
	return c.read(t, func() {})
}

func (s *stage) startKafka() (*cluster, error) {
	program, err := localcluster.Kafka(s.ctx, "compat/tier", slices.Concat(prompt, suite.PromptDeletion, []string{
		enable, "rsm.config.dir=" + s.home, "remote.log.metadata.manager.listener.name=PLAINTEXT",
		"remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
		"rlmm.config.remote.log.metadata.topic.replication.factor=1", "rlmm.config.remote.log.metadata.topic.min.isr=1",
		"rlmm.config.remote.log.metadata.topic.num.partitions=1",
	})...)
	if err != nil {
		return nil, err
	}
	return s.start(1, program)
}

func (b *bench) directory(ctx context.Context) error {
	return b.staged(ctx, func(s *stage) error {
		kafka, err := s.startKafka()
		if err != nil {
			return err
		}
		node, err := s.start(1, s.sekali(enable))
		if err != nil {
			return err
		}
		for _, t := range []topic{{name: "1-partition", partitions: 1}, {name: "16-partitions", partitions: 16}} {
			t.bytes, t.segment = b.bytes/2, b.bytes/16
			if err := errors.Join(kafka.fill(t), node.fill(t)); err != nil {
				return err
			}
			what := "cold read from a directory, " + strings.ReplaceAll(t.name, "-", " ")
			sides := map[string]func() (float64, error){
				tiered:   func() (float64, error) { return node.coldRead(t, enable) },
				baseline: func() (float64, error) { return kafka.read(t, func() {}) },
			}
			_, warmUp := sides[baseline]()
			if err := errors.Join(warmUp, b.compare(what, rate, sides)); err != nil {
				return err
			}
			b.judge("directory", goal.AtLeast(1), what, rate, "Kafka's test fixture")
		}
		return nil
	})
}

func (b *bench) s3(ctx context.Context) error {
	return b.staged(ctx, func(s *stage) error {
		t := topic{name: "cold", partitions: 1, bytes: b.bytes / 2, segment: b.bytes / 16}
		node, err := s.start(1, s.sekali(s.s3.Settings(s.s3.Direct, locals3.URL)...))
		if err == nil {
			err = node.fill(t)
		}
		if err != nil {
			return err
		}
		s.s3.Delay.Store(int64(30 * time.Millisecond))
		if _, err := s.download(t, s.s3.Direct); err != nil { // warms the server up for both sides
			return err
		}
		return errors.Join(node.readS3("cold read from S3", t, s.s3.Direct), node.fetchS3(t),
			node.readS3("cold read from S3 with 30 ms of delay", t, s.s3.Relayed))
	})
}

func (c *cluster) readS3(what string, t topic, endpoint string) error {
	var fetched []float64
	err := c.compare(what, rate, map[string]func() (float64, error){
		baseline: func() (float64, error) { return c.download(t, endpoint) },
		tiered: func() (float64, error) {
			speed, failed := c.coldRead(t, c.s3.Settings(endpoint, locals3.URL)...)
			now, err := c.status()
			if err == nil {
				fetched = append(fetched, float64(now.Nodes[0].Traffic.Get.Bytes)/float64(now.RemoteBytes))
			}
			return speed, errors.Join(failed, err)
		},
	})
	c.judge("s3", goal.AtLeast(0.7), what, rate, "plain GETs")
	c.results = append(c.results, goal.AtMost(1.1).Judge("s3", what+": downloads of each byte", fetched))
	return err
}

// fetchS3 leaves out the consumer's decoding, which takes processor time from the node and which plain GETs lack.
func (c *cluster) fetchS3(t topic) error {
	const what = "cold read from S3 without decoding"
	err := c.compare(what, rate, map[string]func() (float64, error){
		baseline: func() (float64, error) { return c.download(t, c.s3.Direct) },
		tiered: func() (float64, error) {
			if err := c.restart(c.s3.Settings(c.s3.Direct, locals3.URL)...); err != nil {
				return 0, err
			}
			return c.fetch(t)
		},
	})
	c.judge("s3", goal.Bound{}, what, rate, "plain GETs")
	return err
}

// fetch requests all batches of a topic's first partition with a consumer's default limit, and returns MB/s.
func (c *cluster) fetch(t topic) (float64, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.DisableClientMetrics())
	if err != nil {
		return 0, err
	}
	defer client.Close()
	topics, err := kadm.NewClient(client).ListTopics(c.ctx, t.name)
	if err != nil {
		return 0, err
	}
	req, want, began := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition(), time.Now()
	req.IsolationLevel, want.PartitionMaxBytes = 1, 1<<20
	req.Topics = []kmsg.FetchRequestTopic{{Topic: t.name, TopicID: topics[t.name].ID}}
	for want.FetchOffset < t.records() {
		req.Topics[0].Partitions = []kmsg.FetchRequestTopicPartition{want}
		resp, err := req.RequestWith(c.ctx, client.SeedBrokers()[0])
		if err != nil {
			return 0, err
		}
		if len(resp.Topics) == 0 || resp.Topics[0].Partitions[0].ErrorCode != 0 {
			return 0, fmt.Errorf("a Fetch at offset %d failed: %+v", want.FetchOffset, resp)
		}
		for _, v := range tierformat.Batches(resp.Topics[0].Partitions[0].RecordBatches, 0, t.records()) {
			want.FetchOffset = v.LastOffset() + 1
		}
	}
	return megabytesPerSecond(t.bytes, began), nil
}

// download fetches all segments with three ranged GETs at a time, and returns MB/s of records as read does.
func (s *stage) download(t topic, endpoint string) (float64, error) {
	const chunk = 4 << 20
	store, err := s.s3.Open(endpoint, locals3.URL)
	if err != nil {
		return 0, err
	}
	objects, err := store.List(s.ctx, "segments/")
	if err != nil {
		return 0, err
	}
	var gets []func() ([]byte, error)
	for _, o := range objects {
		for at := int64(0); at < o.Size && strings.HasSuffix(o.Name, ".log"); at += chunk {
			gets = append(gets, func() ([]byte, error) { return store.Get(s.ctx, o.Name, at, min(chunk, o.Size-at)) })
		}
	}
	var next atomic.Int64
	var workers sync.WaitGroup
	began, errs := time.Now(), make([]error, 3)
	for w := range errs {
		workers.Go(func() {
			for i := next.Add(1); int(i) <= len(gets) && errs[w] == nil; i = next.Add(1) {
				_, errs[w] = gets[i-1]()
			}
		})
	}
	workers.Wait()
	return megabytesPerSecond(t.bytes, began), errors.Join(errs...)
}
