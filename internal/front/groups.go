package front

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Committed returns a group's offset for each partition of a topic, -1 where it has none. For the topic "" it returns
// all that the group has. Offsets of open transactions do not count. A queue has none.
func (c Caller) Committed(ctx context.Context, group, topic string) ([]Position, error) {
	var asked []kmsg.OffsetFetchRequestTopic
	if topic != "" {
		t, err := c.topic(ctx, topic)
		if err != nil {
			return nil, err
		}
		asked = []kmsg.OffsetFetchRequestTopic{{Topic: topic}}
		for p := range int32(len(t.Partitions)) {
			asked[0].Partitions = append(asked[0].Partitions, p)
		}
	}

	all, err := c.committed(ctx, group, asked)
	return all, err.orNil()
}

func (c Caller) committed(ctx context.Context, group string,
	asked []kmsg.OffsetFetchRequestTopic) ([]Position, *Error) {
	var all []Position
	key, req := groupKey(group), &kmsg.OffsetFetchRequest{Version: 7, Group: group, Topics: asked}
	err := c.c.retry(ctx, func() *Error {
		return coordinate(ctx, c, key, req, func(resp *kmsg.OffsetFetchResponse) *Error {
			all = nil
			err := key.error(resp.ErrorCode)
			for _, t := range resp.Topics {
				for _, p := range t.Partitions {
					err = cmp.Or(err, codeError(p.ErrorCode, nil, "topic", t.Topic))
					all = append(all, Position{t.Topic, p.Partition, p.Offset})
				}
			}
			return err
		})
	})
	if err != nil {
		return nil, err
	}

	slices.SortFunc(all, func(a, b Position) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return all, nil
}

// Commit stores offsets of a group that has no members. If one of them names a partition that does not exist or that
// the caller may not describe, or lies beyond the end of its partition, none is stored.
func (c Caller) Commit(ctx context.Context, group string, offsets []Position) error {
	key, req := groupKey(group), &kmsg.OffsetCommitRequest{Version: 9, Group: group, Generation: -1}
	topics, partitions := map[string]int{}, map[string]int{}
	for _, at := range offsets {
		i, met := topics[at.Topic]
		if !met {
			t, err := c.topic(ctx, at.Topic)
			if err != nil {
				return err
			}
			i = len(req.Topics)
			req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{Topic: at.Topic})
			topics[at.Topic], partitions[at.Topic] = i, len(t.Partitions)
		}

		switch n := partitions[at.Topic]; {
		case at.Offset < 0:
			return errorf(ErrInvalid, "the offset %d is negative", at.Offset)
		case at.Partition < 0 || int(at.Partition) >= n:
			return errorf(ErrNotFound, "topic %q has partitions 0 to %d, not %d", at.Topic, n-1, at.Partition)
		}
		if err := c.checkNotBeyond(ctx, at); err != nil {
			return err
		}

		req.Topics[i].Partitions = append(req.Topics[i].Partitions,
			kmsg.OffsetCommitRequestTopicPartition{Partition: at.Partition, Offset: at.Offset, LeaderEpoch: -1})
	}

	uncertain := false
	err := c.c.retry(ctx, func() *Error {
		err := coordinate(ctx, c, key, req, func(resp *kmsg.OffsetCommitResponse) (err *Error) {
			for _, t := range resp.Topics {
				for _, p := range t.Partitions {
					err = cmp.Or(err, key.error(p.ErrorCode))
				}
			}
			uncertain = uncertain || mayHaveHappened(err)
			return err
		})
		if err != nil && err.sent {
			uncertain = true
		}
		return err
	})

	if err != nil && uncertain {
		return err.unknown("commit the offsets again")
	}
	return err.orNil()
}

// checkNotBeyond rejects an offset beyond the end of its partition, from which a group would skip or repeat records.
// Offsets can be stored without their partition's leader, so one passes if the end cannot be learnt at once.
func (c Caller) checkNotBeyond(ctx context.Context, at Position) *Error {
	if at.Offset == 0 {
		return nil
	}

	err := c.withRoute(ctx, at.Topic, func(r *route) *Error {
		addr, err := r.leader(at.Partition)
		if err != nil {
			return err
		}
		partitions := []int32{at.Partition}
		if ends, err := c.listOffsets(ctx, addr, at.Topic, partitions, Latest, true); err != nil || at.Offset <= ends[0] {
			return err
		}

		found, err := c.bounds(ctx, addr, at.Topic, partitions)
		if err != nil || at.Offset <= found[0].End {
			return err
		}
		err = errorf(ErrOutOfRange, "partition %d of topic %q ends at offset %d, so a group cannot go on at %d",
			at.Partition, at.Topic, found[0].End, at.Offset)
		err.Start, err.End = found[0].Start, found[0].End
		return err
	})

	if err.is(ErrOutOfRange) {
		return err
	}
	return nil
}
