package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/cluster/status"
)

// whileListing bounds the wait to learn what a deletion deletes, so that most of the time is left for the deletion.
func whileListing(ctx context.Context) (context.Context, context.CancelFunc) {
	wait := 5 * time.Second
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/3)
	}
	return context.WithTimeout(ctx, wait)
}

// topicBytes returns the sizes of a topic's partitions, with what only the bucket has, as far as they may be read.
func topicBytes(ctx context.Context, flags clientFlags, adm *kadm.Client, topic string) map[int32]int64 {
	ctx, cancel := whileListing(ctx)
	defer cancel()

	var reports []*status.Report
	configs, _ := adm.DescribeTopicConfigs(ctx, topic)
	own, _ := configs.On(topic, nil)
	for _, s := range own.Configs {
		if s.Key != "remote.storage.enable" || s.MaybeValue() != "true" {
			continue
		}
		var err error
		if reports, err = tierReports(ctx, flags); err != nil {
			return nil // the disks alone would make it look small
		}
	}

	sizes, _ := partitionBytes(ctx, adm, reports)
	return sizes[topic]
}

func tierReports(ctx context.Context, flags clientFlags) ([]*status.Report, error) {
	cl, err := flags.client()
	if err != nil {
		return nil, err
	}
	seeds, _ := cl.OptValue(kgo.SeedBrokers).([]string)
	cl.Close()
	reports, _, err := (&clusterStatusCmd{clientFlags: flags, extra: status.WithTier}).gather(ctx, seeds)
	return reports, err
}

// estimate sets the bytes that go, in proportion to the offsets, or -1.
func (s *trimStep) estimate(sizes map[int32]int64) {
	s.Bytes = -1
	if size, ok := sizes[s.Partition]; ok {
		s.Bytes = int64(float64(size) * float64(s.NewStart-s.Start) / float64(max(s.End-s.Start, 1)))
	}
}

// printGoing has a line for each partition that loses offsets.
func printGoing(w io.Writer, plan []trimStep) {
	for _, s := range plan {
		size := fmt.Sprintf("about %d bytes", s.Bytes)
		if s.Bytes < 0 {
			size = "size unknown"
		}
		if s.NewStart > s.Start && s.Error == "" {
			fmt.Fprintf(w, "%s-%d: offsets %d to %d, %s\n", cell(s.Topic), s.Partition, s.Start, s.NewStart-1, size)
		}
	}
}

// wholeTopic plans the deletion of all records of a topic. After an error some partitions may be lacking.
func wholeTopic(ctx context.Context, flags clientFlags, adm *kadm.Client, topic string) (plan []trimStep, err error) {
	t, err := (&topicPart{Name: topic}).find(ctx, adm)
	if err != nil {
		return nil, err
	}
	if t.IsInternal {
		return nil, fmt.Errorf("%s is internal and cannot be deleted", t.Topic)
	}

	sizes := topicBytes(ctx, flags, adm, topic)
	starts, _ := adm.ListStartOffsets(ctx, topic) // rangeOf reports what is lacking
	ends, _ := adm.ListEndOffsets(ctx, topic)
	for _, p := range t.Partitions.Sorted() {
		start, end, unknown := rangeOf(starts, ends, topic, p.Partition)
		err = cmp.Or(err, unknown)
		if unknown == nil {
			plan = append(plan, trimStep{planStep: planStep{Topic: topic, Partition: p.Partition}, Start: start,
				NewStart: end, End: end})
			plan[len(plan)-1].estimate(sizes)
		}
	}
	return plan, err
}
