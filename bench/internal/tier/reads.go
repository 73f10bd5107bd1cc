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

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
	"sekali/internal/localcluster"
	"sekali/internal/localcluster/locals3"
)

const rate = "MB/s"

// compare measures both sides of a figure in turn, for all rounds.
func (b *bench) compare(what, unit string, sides map[string]func() (float64, error)) error {
	for round := range b.Rounds {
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
			t.bytes, t.segment = b.bytes, b.bytes/16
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
		t := topic{name: "cold", partitions: 1, bytes: b.bytes, segment: b.bytes / 16}
		node, err := s.start(1, s.sekali(s.s3.Settings(s.s3.Direct, locals3.URL)...))
		if err == nil {
			err = node.fill(t)
		}
		if err != nil {
			return err
		}
		s.s3.Delay.Store(int64(30 * time.Millisecond))
		return errors.Join(node.readS3("cold read from S3", t, s.s3.Direct),
			node.readS3("cold read from S3 with 30 ms of delay", t, s.s3.Relayed))
	})
}

func (c *cluster) readS3(what string, t topic, endpoint string) error {
	var fetched []float64
	err := c.compare(what, rate, map[string]func() (float64, error){
		baseline: func() (float64, error) { return c.download(endpoint) },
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

// download fetches all segments with three ranged GETs at a time, and returns MB/s of records as read does.
func (s *stage) download(endpoint string) (float64, error) {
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
	return megabytesPerSecond(s.bytes, began), errors.Join(errs...)
}
