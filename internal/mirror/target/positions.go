package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// GroupPosition is a committed offset of a group, or the first unfinished offset of a queue.
type GroupPosition struct {
	Group     string `json:"group"`
	Queue     bool   `json:"queue,omitzero"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
}

// Positions returns all that groups and queues have in the chosen topics, sorted, and the groups that the caller may
// not describe.
func (c *Client) Positions(
	ctx context.Context, chosen func(topic string) bool,
) (all []GroupPosition, denied []string, _ error) {
	adm := kadm.NewClient(c.kafka)
	listed, err := adm.ListGroups(ctx)
	if err != nil {
		return nil, nil, err
	}

	note := func(group string, err error) error {
		if _, is := errors.AsType[*kadm.AuthError](err); is || errors.Is(err, kerr.GroupAuthorizationFailed) {
			denied = append(denied, group)
		} else if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return fmt.Errorf("group %q on the target: %w", group, err)
		}
		return nil
	}

	var groups []string
	for _, g := range listed.Sorted() {
		if g.ProtocolType != "share" {
			groups = append(groups, g.Group)
			continue
		}
		found, err := c.queuePositions(ctx, g.Group)
		err = note(g.Group, err)
		if err != nil {
			return nil, nil, err
		}
		all = append(all, found...)
	}

	for some := range slices.Chunk(groups, topicsPerRequest) {
		for group, got := range adm.FetchManyOffsets(ctx, some...) {
			if err := note(group, cmp.Or(got.Err, got.Fetched.Error())); err != nil {
				return nil, nil, err
			}
			got.Fetched.Each(func(o kadm.OffsetResponse) {
				all = append(all, GroupPosition{group, false, o.Topic, o.Partition, o.At})
			})
		}
	}

	all = slices.DeleteFunc(all, func(p GroupPosition) bool { return p.Offset < 0 || !chosen(p.Topic) })
	slices.SortFunc(all, GroupPosition.Compare)
	slices.Sort(denied)
	return all, denied, nil
}

// Compare orders positions by group, topic and partition.
func (p GroupPosition) Compare(q GroupPosition) int {
	return cmp.Or(cmp.Compare(p.Group, q.Group), cmp.Compare(p.Topic, q.Topic), cmp.Compare(p.Partition, q.Partition))
}

func (c *Client) queuePositions(ctx context.Context, queue string) (all []GroupPosition, err error) {
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	req.Groups = []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: queue}}
	resp, err := req.RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	if len(resp.Groups) != 1 {
		return nil, errIncomplete
	}

	for _, t := range resp.Groups[0].Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
			all = append(all, GroupPosition{queue, true, t.Topic, p.Partition, p.StartOffset})
		}
	}
	return all, cmp.Or(kerr.ErrorForCode(resp.Groups[0].ErrorCode), err)
}
