package target

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
)

// commitBytesMax keeps the records of one commit well within a batch of __consumer_offsets.
const commitBytesMax = 256 << 10

// Offset is a group's position in a partition.
type Offset struct {
	Offset    int64
	Metadata  string
	Permanent bool // it never expires; GroupOffsets cannot tell
}

// Group is a consumer group or a queue of the target.
type Group struct {
	Name  string
	Queue bool
	Busy  bool // it has members
}

// Groups returns all that the caller may describe, sorted.
func (c *Client) Groups(ctx context.Context) (all []Group, err error) {
	groups, err := kadm.NewClient(c.kafka).ListGroups(ctx)
	if err != nil {
		return nil, err
	}
	for _, g := range groups.Sorted() {
		all = append(all, Group{g.Group, g.ProtocolType == "share", g.State != "Empty" && g.State != "Dead"})
	}
	return all, nil
}

// BusyGroups returns the groups that have members, sorted.
func (c *Client) BusyGroups(ctx context.Context) (busy []string, err error) {
	groups, err := c.Groups(ctx)
	for _, g := range groups {
		if g.Busy {
			busy = append(busy, g.Name)
		}
	}
	return busy, err
}

// GroupOffsets returns the committed offsets of a group.
func (c *Client) GroupOffsets(ctx context.Context, group string) (map[Partition]Offset, error) {
	fetched, err := kadm.NewClient(c.kafka).FetchOffsets(ctx, group)
	err = cmp.Or(err, fetched.Error())
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, needs("Describe on the group", err)
	}

	offsets := map[Partition]Offset{}
	fetched.Each(func(o kadm.OffsetResponse) {
		if o.At >= 0 {
			offsets[Partition{o.Topic, o.Partition}] = Offset{Offset: o.At, Metadata: o.Metadata}
		}
	})
	return offsets, nil
}

// CommitOffsets sets offsets of a group without members, and deletes those that are -1. They get no leader epoch, since
// the source's epochs mean nothing on the target (M5). After an error some of them may be set.
func (w *Writer) CommitOffsets(ctx context.Context, group string, offsets map[Partition]Offset) error {
	var set, permanent, deleted []Partition
	size := 1 // of the largest record, roughly
	for p, o := range offsets {
		size = max(size, 64+len(group)+len(p.Topic)+len(o.Metadata))
		switch {
		case o.Offset == -1:
			deleted = append(deleted, p)
		case o.Permanent:
			permanent = append(permanent, p)
		default:
			set = append(set, p)
		}
	}

	r, err := w.c.routesTo(ctx, slices.Concat(set, permanent, deleted))
	if err != nil {
		return err
	}

	// The mark of permanence holds for a whole request, and only a request that has nothing but -1 deletes.
	for _, ps := range [][]Partition{set, permanent, deleted} {
		for some := range slices.Chunk(ps, max(commitBytesMax/size, 1)) {
			req := kmsg.NewPtrOffsetCommitRequest()
			req.Group = group
			if offsets[some[0]].Permanent {
				fronttag.Mark(&req.UnknownTags)
			}
			for _, p := range some {
				req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{Topic: p.Topic, TopicID: r.ids[p.Topic],
					Partitions: []kmsg.OffsetCommitRequestTopicPartition{
						{Partition: p.Partition, Offset: offsets[p].Offset, LeaderEpoch: -1, Metadata: new(offsets[p].Metadata)}}})
			}

			if err := w.commit(ctx, req); err != nil {
				if Retriable(err) {
					w.c.routes.CompareAndSwap(r, nil)
				}
				return err
			}
		}
	}
	return nil
}

func (w *Writer) commit(ctx context.Context, req *kmsg.OffsetCommitRequest) error {
	const right = "Read on the group and its topics"
	resp, err := w.send(ctx, w.c.kafka, req)
	if err != nil {
		return needs(right, err)
	}

	left := len(req.Topics)
	for _, t := range resp.(*kmsg.OffsetCommitResponse).Topics {
		for _, p := range t.Partitions {
			left--
			if p.ErrorCode != 0 {
				return needs(right, errorOf(p.ErrorCode, nil))
			}
		}
	}
	if left > 0 {
		return errIncomplete
	}
	return nil
}
