package broker

import (
	"testing"
	"time"

	"sekali/internal/front"
	"sekali/internal/front/queueadmin"
	"sekali/internal/metrics/metricstest"
)

func TestAnUnknownAgeOfAQueueIsNotZero(t *testing.T) {
	t.Parallel()
	n, ctx := startNode(t), t.Context()
	c := n.Front().As(front.Owner)
	frontWant(t, "topic", c.EnsureTopic(ctx, "t", 2, nil), nil)
	frontWant(t, "begin", c.BeginQueue(ctx, "q", "t"), nil)

	const hourMs = 3_600_000
	now := time.Now()
	add := func(partition int32, at time.Time) {
		frontWant(t, "append", frontAppend(ctx, c, "t", []front.Record{{Partition: &partition, Time: at}}), nil)
	}
	wantAge := func(what string, ms int64, hasSeries bool) {
		t.Helper()
		eventually(t, what, func() bool {
			q, err := queueadmin.Describe(ctx, c, "q", now.UnixMilli())
			_, shown := metricstest.Scrape(t, n.metrics.Registry())[`sekali_queue_oldest_age_seconds{group="q"}`]
			return err == nil && q.OldestMs == ms && shown == hasSeries
		})
	}

	wantAge("no age without a record", 0, true)
	add(0, time.UnixMilli(0))
	wantAge("an unknown age for a record without a time", -1, false)
	add(1, now.Add(-time.Hour))
	wantAge("the age that is known", hourMs, true)
}
