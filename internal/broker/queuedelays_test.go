package broker

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"sekali/internal/cluster/status"
	"sekali/internal/feature"
	"sekali/internal/front"
	"sekali/internal/front/queueadmin"
	"sekali/internal/metrics/metricstest"
	"sekali/internal/share"
)

// The delayed record is due within the retention of a week, but is six days old.
func TestQueueShowsDelayedAndParkedRecords(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	n, ctx := startNode(t), t.Context()
	c := n.Front().As(front.Owner)
	err := errors.Join(c.EnsureTopic(ctx, "t", 1, map[string]string{"retention.ms": "-1"}),
		c.ConfigureGroup(ctx, "q", map[string]string{"share.delivery.count.limit": "2"}))
	due := front.Header{Name: share.NotBeforeHeader, Value: fmt.Append(nil, time.Now().Add(2*day).UnixMilli())}
	_, failed := c.Append(ctx, "t", []front.Record{{Time: time.Now().Add(-6 * day), Headers: []front.Header{due}}, {}, {}},
		front.AppendOptions{})
	week := map[string]string{"retention.ms": "604800000"} // with which the append would have been rejected
	if err = errors.Join(err, failed, c.EnsureTopic(ctx, "t", 1, week)); err != nil {
		t.Fatal(err)
	}
	for _, how := range []front.Ack{front.Reject, front.Release, front.Release} {
		got, err := c.Take(ctx, "q", "t", front.TakeOptions{MaxRecords: 1})
		if err == nil {
			err = c.Acknowledge(ctx, how, got.Receipts...)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	go func() { _, _ = c.Take(ctx, "q", "t", front.TakeOptions{Wait: time.Minute}) }()
	eventually(t, "the metrics", func() bool {
		all := metricstest.Scrape(t, n.metrics.Registry())
		of := func(name string) int { return int(all["sekali_queue_"+name+`{group="q"}`]) }
		return [...]int{of("lag"), of("delayed_records"), of("parked_records"), of("lost_records"), of("waiting_workers"),
			of("oldest_age_seconds") / 86400} == [...]int{2, 1, 1, 1, 1, 6}
	})
	eventually(t, "both findings", func() bool {
		kinds := map[string]bool{}
		for _, f := range n.core.Findings() {
			kinds[f.Kind] = true
		}
		return kinds["queue_parked"] && kinds["queue_retention"]
	})
	if features, err := n.store.Features(); !slices.Contains(features, feature.QueueDelays) {
		t.Error(features, err)
	}
}

func TestQueueThatHoldsRetentionIsAFinding(t *testing.T) {
	t.Parallel()
	n, ctx := startNode(t), t.Context()
	c := n.Front().As(front.Owner)
	err := c.EnsureTopic(ctx, "t", 1, map[string]string{"retention.ms": "1"})
	_, uncreated := queueadmin.Ensure(ctx, c, "q", "t", nil)
	_, failed := c.Append(ctx, "t", []front.Record{{}}, front.AppendOptions{})
	if err = errors.Join(err, uncreated, failed); err != nil {
		t.Fatal(err)
	}

	holds := func() bool {
		return slices.ContainsFunc(n.core.Findings(), func(f status.Finding) bool { return f.Kind == status.KindQueueHolds })
	}
	eventually(t, "the finding", holds)

	taken, err := c.Take(ctx, "q", "t", front.TakeOptions{})
	if err != nil || len(taken.Receipts) != 1 || c.Acknowledge(ctx, front.Accept, taken.Receipts...) != nil {
		t.Fatalf("took %+v, %v", taken, err)
	}
	eventually(t, "its end", func() bool { return !holds() })
}
