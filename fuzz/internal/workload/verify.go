package workload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Verify ends the clients, reads every topic and offset anew, and returns all violations. What cannot be read before
// ctx ends is an error too, and the rest is judged all the same. It may be repeated, for example after a restart.
func (w *Workload) Verify(ctx context.Context) error {
	w.Close()
	defer w.clients.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	w.addrs = w.cluster.Addrs()
	client, err := w.newClient(ctx, kgo.RequestRetries(1))
	if err != nil {
		return err
	}
	logs := map[partition][]*kgo.Record{}
	var offsets map[position]int64
	var unread error
	for {
		err := w.readMissing(ctx, client, logs)
		if offsets == nil {
			var failure error
			offsets, failure = fetchOffsets(kadm.RequireStable(ctx), kadm.NewClient(client), w.history.groups()...)
			err = errors.Join(err, failure)
		}
		if err == nil || unread == nil || ctx.Err() == nil { // an attempt that ctx cut short says least
			unread = err
		}
		if err == nil || ctx.Err() != nil {
			w.history.judge(logs, offsets)
			return errors.Join(w.Err(), unread)
		}
		time.Sleep(2 * backoff)
	}
}

// readMissing tries once to read the partitions that logs lacks.
func (w *Workload) readMissing(ctx context.Context, client *kgo.Client, logs map[partition][]*kgo.Record) error {
	m, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client)
	if err != nil {
		return err
	}
	failures := map[partition]error{}
	for topic, count := range w.topics {
		for i := range count {
			if _, read := logs[partition{topic, i}]; !read {
				failures[partition{topic, i}] = kerr.UnknownTopicOrPartition
			}
		}
	}
	for _, t := range m.Topics {
		for _, listed := range t.Partitions {
			if p := (partition{*t.Topic, listed.Partition}); failures[p] != nil {
				var log []*kgo.Record
				if log, failures[p] = readLog(ctx, client.Broker(int(listed.Leader)), p, t.TopicID); failures[p] == nil {
					logs[p] = log
					delete(failures, p)
				}
			}
		}
	}
	for p, failure := range failures {
		err = errors.Join(err, fmt.Errorf("read %v: %w", p, failure))
	}
	return err
}

// readLog returns the committed records of a partition, in which no transaction may be open. A consumer would not do:
// it cannot tell that it is at the end if the last offsets are holes.
func readLog(ctx context.Context, leader *kgo.Broker, p partition, id [16]byte) (log []*kgo.Record, _ error) {
	// This fails while a new leader's high watermark may be below that of the old one, which would look like a loss.
	if _, err := listOffset(ctx, leader, p, latest); err != nil {
		return nil, err
	}
	start, err := listOffset(ctx, leader, p, earliest)
	if err != nil {
		return nil, err
	}

	for from := start; ; {
		fetched, err := fetchCommitted(ctx, leader, p, id, from)
		if err != nil {
			return nil, err
		}
		got, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{
			Offset: from, IsolationLevel: kgo.ReadCommitted(), Topic: p.topic, Partition: p.index,
		}, fetched, kgo.DefaultDecompressor(), nil)
		log = append(log, got.Records...)
		switch {
		case got.Err != nil || next >= got.HighWatermark:
			return log, got.Err
		case next == from:
			return nil, fmt.Errorf("nothing comes at offset %d; the stable offset is %d, and the high watermark %d",
				next, got.LastStableOffset, got.HighWatermark)
		}
		from = next
	}
}

// fetchCommitted sends one Fetch with read_committed.
func fetchCommitted(
	ctx context.Context, leader *kgo.Broker, p partition, id [16]byte, offset int64,
) (*kmsg.FetchResponseTopicPartition, error) {
	from := kmsg.NewFetchRequestTopicPartition()
	from.Partition, from.FetchOffset, from.PartitionMaxBytes = p.index, offset, 8<<20

	req := kmsg.NewPtrFetchRequest()
	req.IsolationLevel = 1
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: p.topic, TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{from}},
	}

	resp, err := req.RequestWith(ctx, leader)
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, err
	}

	got := &resp.Topics[0].Partitions[0]
	return got, kerr.ErrorForCode(got.ErrorCode)
}

// The timestamps of ListOffsets that stand for the ends of a log.
const (
	latest        = -1
	earliest      = -2
	earliestLocal = -4
)

func listOffset(ctx context.Context, leader kmsg.Requestor, p partition, at int64) (int64, error) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: p.topic,
		Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: p.index, CurrentLeaderEpoch: -1, Timestamp: at}}}}
	resp, err := req.RequestWith(ctx, leader)
	if err != nil {
		return 0, err
	}
	listed := resp.Topics[0].Partitions[0]
	return listed.Offset, kerr.ErrorForCode(listed.ErrorCode)
}

func fetchOffsets(ctx context.Context, admin *kadm.Client, groups ...string) (map[position]int64, error) {
	offsets := map[position]int64{}
	for group, r := range admin.FetchManyOffsets(ctx, groups...) {
		if err := errors.Join(r.Err, r.Fetched.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return nil, fmt.Errorf("fetch the offsets of %s: %w", group, err)
		}
		r.Fetched.Each(func(o kadm.OffsetResponse) {
			if o.At >= 0 {
				offsets[position{group, partition{o.Topic, o.Partition}}] = o.At
			}
		})
	}
	return offsets, nil
}
