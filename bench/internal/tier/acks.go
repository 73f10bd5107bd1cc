package tier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
	"sekali/bench/shape"
	"sekali/internal/localcluster/locals3"
)

const (
	uploading  = "p99 of acknowledgements while uploading"
	bucketDown = "p99 of acknowledgements with the bucket down"
)

func (b *bench) acks(ctx context.Context) error {
	for round := range b.Rounds {
		for _, mode := range suite.InTurn(round, uploading, baseline, bucketDown) {
			if err := b.staged(ctx, func(s *stage) error { return s.ackTurn(mode) }); err != nil {
				return fmt.Errorf("%s: %w", mode, err)
			}
		}
	}
	b.judge("acks", goal.AtMost(1.5), uploading, "ms", "tiering off")
	b.judge("acks", goal.AtMost(1.1), bucketDown, "ms", "tiering off")
	return nil
}

func (s *stage) ackTurn(mode string) error {
	t := topic{name: "paced", partitions: 1, segment: 16 << 20, local: 64 << 20}
	settings := s.s3.Settings(s.s3.Direct, locals3.URL)
	switch mode {
	case baseline:
		t.local, settings = untiered, nil
	case bucketDown:
		settings = s.s3.Settings(s.s3.Relayed, locals3.URL)
	}
	node, err := s.start(1, s.sekali(settings...))
	if err != nil {
		return err
	}
	if err := node.create(t); err != nil {
		return err
	}
	_, warmUp := node.pace(t, time.Second)
	s.s3.Down.Store(mode == bucketDown)
	p99, err := node.pace(t, s.Turn)
	if err := cmp.Or(warmUp, err); err != nil {
		return err
	}
	if mode == baseline {
		s.figures.Add(uploading, "ms", baseline, p99)
		s.figures.Add(bucketDown, "ms", baseline, p99)
		return nil
	}
	s.figures.Add(mode, "ms", tiered, p99)
	now, err := node.status()
	if mode == uploading && now.RemoteBytes == 0 || mode == bucketDown && now.DueBytes == 0 {
		return errors.Join(err, fmt.Errorf("the turn did not have that condition: %+v", now.Sizes))
	}
	return err
}

// pace sends 50 MB/s for so long, and returns the p99 of the acknowledgements in milliseconds.
func (c *cluster) pace(t topic, d time.Duration) (float64, error) {
	const perMilli = 50_000/shape.ValueBytes + 1
	producer, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.DefaultProduceTopic(t.name), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DisableClientMetrics())
	if err != nil {
		return 0, err
	}
	defer producer.Close()
	value := make([]byte, shape.ValueBytes)
	failed := producer.ProduceSync(c.ctx, kgo.SliceRecord(value)).FirstErr()
	var took []float64 // the client calls one promise at a time
	began := time.Now()
	for at := time.Duration(0); at < d; at += time.Millisecond {
		due := began.Add(at)
		time.Sleep(time.Until(due))
		for range perMilli {
			producer.Produce(c.ctx, kgo.SliceRecord(value), func(_ *kgo.Record, err error) {
				took, failed = append(took, millisSince(due)), cmp.Or(failed, err)
			})
		}
	}
	if err := producer.Flush(c.ctx); err != nil {
		return 0, err
	}
	slices.Sort(took)
	return took[len(took)*99/100], failed
}
