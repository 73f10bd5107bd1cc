package source

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
	"sekali/internal/mirror/cut"
)

// Queue is what a coordinator tells of a share group.
type Queue struct {
	Native     bool
	Partitions map[cut.Partition]QueuePosition
	Deleted    []string // topics that it has read, and holds when they are created again
}

// QueuePosition is the lowest unfinished offset, and the number of such offsets. Each is -1 if it is not known.
type QueuePosition struct{ Start, Lag int64 }

// QueueNames lists the share groups that the user may see.
func (c *Client) QueueNames(ctx context.Context) ([]string, error) { return c.groupNames(ctx, true) }

// Queues asks for the positions of share groups in the topics that matches accepts. The result has every group, also
// one that no longer exists.
func (c *Client) Queues(ctx context.Context, groups []string, matches func(string) bool) (map[string]Queue, error) {
	all := map[string]Queue{}
	if len(groups) == 0 {
		return all, nil
	}

	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	for _, name := range groups {
		req.Groups = append(req.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name})
	}

	for _, shard := range c.kafka.RequestSharded(ctx, req) {
		if shard.Err != nil {
			if failed, ok := shard.Req.(*kmsg.DescribeShareGroupOffsetsRequest); ok && len(failed.Groups) > 0 {
				return nil, groupError(failed.Groups[0].GroupID, shard.Err)
			}
			return nil, fmt.Errorf("queues of the source: %w", shard.Err)
		}
		for _, g := range shard.Resp.(*kmsg.DescribeShareGroupOffsetsResponse).Groups {
			var err error
			all[g.GroupID], err = queueOf(&g, matches)
			if err != nil {
				return nil, groupError(g.GroupID, err)
			}
		}
	}

	for _, name := range groups {
		if _, ok := all[name]; !ok {
			return nil, groupError(name, errOmitted)
		}
	}
	return all, nil
}

func queueOf(g *kmsg.DescribeShareGroupOffsetsResponseGroup, matches func(string) bool) (Queue, error) {
	q := Queue{fronttag.Marked(&g.UnknownTags), map[cut.Partition]QueuePosition{}, fronttag.HeldNames(&g.UnknownTags)}
	if g.ErrorCode != 0 && g.ErrorCode != kerr.GroupIDNotFound.Code {
		return q, kerr.ErrorForCode(g.ErrorCode)
	}

	for _, t := range g.Topics {
		if !matches(t.Topic) {
			continue
		}
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				return q, topicError(t.Topic, p.ErrorCode)
			}
			q.Partitions[cut.Partition{Topic: t.Topic, Index: p.Partition}] = QueuePosition{p.StartOffset, p.Lag}
		}
	}
	return q, nil
}
