package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/fuzz/internal/campaign"
	"sekali/internal/cluster/status"
	"sekali/internal/share/grouphold"
)

// The group whose workers stop has a topic of its own, which keeps records for three days.
const (
	stoppedGroup = "stopped-workers"
	stoppedTopic = "unread"

	readFirst  = 10  // records that the workers have read when they stop
	leftUnread = 900 // and those that come afterwards
)

// stopWorkers lets a consumer group's workers stay away for longer than the retention of their topic. With the hold
// they must then get every record. Without it they get none, and the operator must be told how many they have lost.
func (r *round) stopWorkers(ctx context.Context) error {
	outcome := r.awaitToldLoss
	if r.variant == withHold {
		outcome = r.awaitHeldRecords
	}

	return inTurn(ctx, r.setUpGroup, r.producing(0, readFirst), r.consuming(0, readFirst),
		r.linger, r.producing(readFirst, leftUnread), r.perhapsRestart, r.passing(4*day), r.linger, outcome)
}

func (r *round) setUpGroup(ctx context.Context) error {
	err := r.must(ctx, "topic", "create", stoppedTopic, "--partitions", "1", "--set", "cleanup.policy=delete",
		"--set", "retention.ms=3d", "--set", "segment.ms=1000")
	if err != nil || r.variant != withHold {
		return err
	}
	return r.must(ctx, "group", "alter", stoppedGroup, "--set", grouphold.EnableSetting+"=true")
}

// numbers returns the values of the records from an offset on.
func numbers(first, count int) (all []string) {
	for n := range count {
		all = append(all, strconv.Itoa(first+n))
	}
	return all
}

func (r *round) producing(first, count int) act {
	return func(ctx context.Context) error {
		client, err := kgo.NewClient(kgo.SeedBrokers(r.Cluster.Addrs()...), kgo.DisableClientMetrics())
		if err != nil {
			return err
		}
		defer client.Close()

		var records []*kgo.Record
		for _, value := range numbers(first, count) {
			records = append(records, &kgo.Record{Topic: stoppedTopic, Value: []byte(value)})
		}
		return client.ProduceSync(ctx, records...).FirstErr()
	}
}

// consuming runs a worker, which must get exactly these records.
func (r *round) consuming(first, count int) act {
	return func(ctx context.Context) error {
		out, err := r.sekali(ctx, r.Cluster, "consume", stoppedTopic, "--group", stoppedGroup, "--exit-at-end")
		if got := strings.Fields(out); err != nil || !slices.Equal(got, numbers(first, count)) {
			return errors.Join(err, fmt.Errorf("the worker should get %d records from %d on, and printed %.300q", count,
				first, out))
		}
		return nil
	}
}

// awaitingStart waits until retention has deleted the topic's records below an offset, and no others.
func (r *round) awaitingStart(want int64) act {
	return r.withAdmin(func(ctx context.Context, admin *kadm.Client) error {
		return r.Await(ctx, func() error {
			starts, err := admin.ListStartOffsets(ctx, stoppedTopic)
			if first, _ := starts.Lookup(stoppedTopic, 0); err != nil || first.Offset != want {
				return errors.Join(err, fmt.Errorf("%s starts at offset %d, want %d", stoppedTopic, first.Offset, want))
			}
			return nil
		})
	})
}

// awaitHeldRecords requires that retention takes what the group has read, and the rest only once it has read that too.
func (r *round) awaitHeldRecords(ctx context.Context) error {
	named := func(ctx context.Context) error {
		return campaign.As(campaign.ErrSilent, r.Await(ctx, func() error {
			s, err := r.Cluster.Status(ctx)
			if err != nil {
				return err
			}

			for _, f := range s.Findings {
				if f.Kind == status.KindQueueHolds && strings.Contains(f.Text, stoppedGroup) {
					return nil
				}
			}
			return fmt.Errorf("a group holds expired records, and the status is %s", s.Health)
		}))
	}

	// The times of files do not follow the round's clock, so a node that restarts may let its segments age anew.
	return inTurn(ctx, r.awaitingStart(readFirst), named, r.perhapsRestart, r.passing(4*day), r.linger, named,
		r.consuming(readFirst, leftUnread), r.awaitingStart(readFirst+leftUnread))
}

var (
	lossMetric  = fmt.Sprintf("\nsekali_group_lost_records{group=%q} %d\n", stoppedGroup, leftUnread)
	lossWarning = regexp.MustCompile(fmt.Sprintf(`level=WARN .*group=%s .*=%d\b`, stoppedGroup, leftUnread))
)

// awaitToldLoss requires a metric and a warning that name the group and the count. Then the group is moved on.
func (r *round) awaitToldLoss(ctx context.Context) error {
	told := func(ctx context.Context) error {
		return campaign.As(campaign.ErrSilent, r.Await(ctx, func() error {
			var counted, warned bool
			for _, n := range r.Cluster.Nodes {
				metrics, _ := scrape(ctx, r.admins[n])
				log, _ := os.ReadFile(n.Log)
				counted = counted || strings.Contains(metrics, lossMetric)
				warned = warned || lossWarning.Match(log)
			}

			if !counted || !warned {
				return fmt.Errorf("a group has lost %d records: the metric says so: %v, a warning says so: %v", leftUnread,
					counted, warned)
			}
			return nil
		}))
	}
	reset := func(ctx context.Context) error {
		return r.must(ctx, "group", "reset-offsets", stoppedGroup, "--topic", stoppedTopic, "--to-earliest", executeFlag)
	}

	return inTurn(ctx, r.awaitingStart(readFirst+leftUnread), told, reset)
}
