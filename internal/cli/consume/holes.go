package consume

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	"sekali/batch"
	"sekali/internal/cli/failfast"
	"sekali/internal/clock"
	"sekali/internal/front/fronttag"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The search for the last record goes back by up to searchWindow offsets at a time.
const searchWindow = 4096

// trim takes offsets without records off the ends. Repair, compaction and message ids leave such offsets, and a client
// that is shown nothing of them would wait for more.
func (c *Config) trim(ctx context.Context, cl *kgo.Client, starts, ends Offsets) error {
	// Each partition gets the whole timeout: together they take as many round trips, and a batch each.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := clock.Real().AfterFunc(c.Timeout, func() { cancel(os.ErrDeadlineExceeded) })
	defer timer.Stop()

	prolong := func(fronttag.Topic) bool {
		timer.Reset(c.Timeout)
		return true
	}
	err := outlastElections(ctx, func() error { return trimTopics(ctx, cl, starts, ends, prolong) })
	if err != nil && !electing(err) && errors.Is(errors.Join(err, context.Cause(ctx)), os.ErrDeadlineExceeded) {
		return fmt.Errorf("the last batch of a partition did not arrive in time; on a slow link, raise --timeout from %v",
			c.Timeout)
	}
	return err
}

// TrimDuplicates lowers the ends, down to the starts at most, by the offsets of dropped duplicates. It reads only
// topics with message ids. An end that it could not look at stays as it is.
func TrimDuplicates(ctx context.Context, cl *kgo.Client, starts, ends Offsets) error {
	return trimTopics(ctx, cl, starts, ends, func(t fronttag.Topic) bool { return t.WindowMs > 0 })
}

// trimTopics lowers each end to the offset after its partition's last record. It calls wanted before each partition,
// with the settings of its topic, and skips those for which that is false.
func trimTopics(ctx context.Context, cl *kgo.Client, starts, ends Offsets, wanted func(fronttag.Topic) bool) error {
	filled := slices.DeleteFunc(inOrder(ends), func(p Partition) bool { return ends[p] <= starts[p] })
	resp, err := describeLeaders(ctx, cl, filled)
	if err != nil {
		return err
	}

	for _, t := range resp.Topics {
		set, _ := fronttag.TopicOf(&t.UnknownTags)
		if t.Topic == nil {
			continue
		}
		for _, part := range t.Partitions {
			l := remoteLog{Partition{*t.Topic, part.Partition}, t.TopicID, failfast.Node(cl, part.Leader)}
			if end, ok := ends[l.Partition]; ok && wanted(set) {
				ends[l.Partition], err = l.recordsEnd(ctx, starts[l.Partition], end)
				if err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// remoteLog is a partition at its leader.
type remoteLog struct {
	Partition
	id     [16]byte
	leader kmsg.Requestor
}

// recordsEnd returns the offset after the last record in [start, end), or start. What the broker does not return counts
// as records, also with an error.
func (l *remoteLog) recordsEnd(ctx context.Context, start, end int64) (int64, error) {
	// Go back from the end in windows that double. Each is read forwards, and its last record ends the search.
	for window := int64(1); end > start; window = min(2*window, searchWindow) {
		from, found := max(start, end-window), int64(-1)
		var rest []byte
		for at := from; at < end; {
			v, more, err := batch.Next(rest)
			if err != nil { // nothing is left of the last response, or a part of a batch
				rest, err = l.fetch(ctx, at, int32(window)*batch.HeaderLen)
				if err != nil {
					return end, err
				}
				v, more, _ = batch.Next(rest)
			}
			if len(v) < batch.HeaderLen || v.LastOffset() < at {
				return end, nil // the broker gave no batch for this offset
			}

			if last := recordsEnd(v, min(end, v.LastOffset()+1)); last > v.BaseOffset() {
				found = last
			}
			from = min(from, v.BaseOffset())
			at = v.LastOffset() + 1
			rest = more
		}

		if found >= 0 {
			return max(found, start), nil
		}
		end = max(from, start)
	}
	return end, nil
}

// fetch returns batches from the one that holds an offset on; none if the broker rejects the request.
func (l *remoteLog) fetch(ctx context.Context, offset int64, bytes int32) ([]byte, error) {
	of := kmsg.NewFetchRequestTopicPartition()
	of.Partition, of.FetchOffset = l.Number, offset
	of.PartitionMaxBytes = bytes
	r := kmsg.NewPtrFetchRequest()
	r.ReplicaID = -1
	r.MaxBytes = bytes
	r.SessionEpoch = -1
	r.Topics = []kmsg.FetchRequestTopic{{Topic: l.Topic, TopicID: l.id, Partitions: []kmsg.FetchRequestTopicPartition{of}}}

	resp, err := r.RequestWith(ctx, l.leader)
	if err != nil || len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
		return nil, err
	}
	return resp.Topics[0].Partitions[0].RecordBatches, nil
}

// commitHoles moves the group to the end of each of the member's partitions that has no record left, so that no tool
// shows a lag there. It reads with cl, since a Fetch of the member's client would wait behind its poll.
func (s *session) commitHoles(ctx context.Context, cl *kgo.Client) error {
	_, ends, err := s.Bounds(ctx, cl)
	if err != nil {
		return err
	}

	s.mu.Lock()
	next := maps.Clone(s.next)
	s.mu.Unlock()
	maps.DeleteFunc(ends, func(p Partition, end int64) bool {
		at, assigned := next[p]
		return !assigned || at >= end
	})

	trimmed := maps.Clone(ends)
	if err := s.trim(ctx, cl, next, trimmed); err != nil {
		return err
	}

	// A commit stores the offset after a record, so a made-up record just before the end stands for the empty offsets.
	var last []*kgo.Record
	for p, end := range ends {
		if trimmed[p] == next[p] {
			last = append(last, &kgo.Record{Topic: p.Topic, Partition: p.Number, Offset: end - 1, LeaderEpoch: -1})
		}
	}
	return s.commit(ctx, last)
}
