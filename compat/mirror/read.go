package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/localcluster"
)

// offsets has one offset for each partition of a topic.
type offsets [partitions]int64

func (o offsets) reach(least offsets) bool {
	for p := range o {
		if o[p] < least[p] {
			return false
		}
	}
	return true
}

// after is the position of a reader that has seen these records.
func after(records []*kgo.Record) (next offsets) {
	for _, record := range records {
		next[record.Partition] = record.Offset + 1
	}
	return next
}

// committed is a group's position, with 0 where it has none.
func (s *site) committed(ctx context.Context, sub subscription) (at offsets, err error) {
	err = await(ctx, func() error {
		all, err := s.admin.FetchOffsets(ctx, sub.group)
		for p := range at {
			at[p] = max(0, all[sub.topic][int32(p)].At)
		}
		return errors.Join(err, all.Error())
	})
	return at, err
}

type lister = func(context.Context, ...string) (kadm.ListedOffsets, error)

func list(ctx context.Context, by lister, topic string) (at offsets, err error) {
	err = await(ctx, func() error {
		all, err := by(ctx, topic)
		for p := range at {
			at[p] = all[topic][int32(p)].Offset
		}
		if len(all[topic]) != partitions {
			err = errors.Join(err, fmt.Errorf("%s has %d partitions", topic, len(all[topic])))
		}
		return errors.Join(err, all.Error())
	})
	return at, err
}

// read returns a topic's committed records. It waits for the outcome of the transactions that are open at the call.
func (s *site) read(ctx context.Context, topic string) (records []*kgo.Record, err error) {
	ends, err := list(ctx, s.admin.ListEndOffsets, topic)
	if err != nil {
		return nil, err
	}
	err = await(ctx, func() error {
		records = nil
		at, listErr := list(ctx, s.admin.ListStartOffsets, topic)
		topics, err := s.admin.ListTopics(ctx, topic)
		if err := errors.Join(listErr, err, topics.Error()); err != nil {
			return err
		}
		for p := range int32(partitions) {
			for at[p] < ends[p] {
				fetched, next := s.fetch(ctx, topics[topic], p, at[p])
				if fetched.Err != nil || next == at[p] {
					return errors.Join(fmt.Errorf("%s-%d is readable up to %d of %d", topic, p, at[p], ends[p]), fetched.Err)
				}
				records, at[p] = append(records, fetched.Records...), next
			}
		}
		return nil
	})
	return records, err
}

// fetch also returns the next offset, which a consumer would not reveal after batches without records.
func (s *site) fetch(ctx context.Context, topic kadm.TopicDetail, p int32, at int64) (kgo.FetchPartition, int64) {
	leader, err := s.Leader(ctx, topic.Topic, p)
	if err != nil {
		return kgo.FetchPartition{Err: err}, at
	}
	part, req := kmsg.NewFetchRequestTopicPartition(), kmsg.NewPtrFetchRequest()
	part.Partition, part.FetchOffset, part.PartitionMaxBytes = p, at, 1<<20
	req.IsolationLevel = 1
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: topic.Topic, TopicID: topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
	resp, err := localcluster.Request[*kmsg.FetchResponse](ctx, leader, req)
	if err != nil || len(resp.Topics) == 0 {
		return kgo.FetchPartition{Err: err}, at
	}
	return kgo.ProcessFetchPartition(
		kgo.ProcessFetchPartitionOpts{Offset: at, IsolationLevel: kgo.ReadCommitted(), Topic: topic.Topic, Partition: p},
		&resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
}
