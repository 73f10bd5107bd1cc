package front

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
	"sekali/internal/share"
)

// QueueMembers describes a queue and its members. If the name is not a queue's, the error is ErrNotFound.
func (c Caller) QueueMembers(ctx context.Context, queue string) (g kmsg.ShareGroupDescribeResponseGroup, _ error) {
	req := &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{queue}}
	err := c.c.retry(ctx, func() *Error {
		return coordinate(ctx, c, groupKey(queue), req, func(resp *kmsg.ShareGroupDescribeResponse) *Error {
			if len(resp.Groups) != 1 {
				return malformed("the queue")
			}
			g = resp.Groups[0]
			return queueError(g.ErrorCode, g.ErrorMessage, queue)
		})
	})

	if err.hasCode(kerr.GroupIDNotFound) {
		return g, errorf(ErrNotFound, "there is no queue %.300q; see: sekali queue list", queue)
	}
	return g, err.orNil()
}

// IsQueue reports whether the name is known to be a queue's. It tries once: a node from before queues closes the
// connection.
func (c Caller) IsQueue(ctx context.Context, group string) (found bool) {
	req := &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{group}}
	_ = coordinate(ctx, c, groupKey(group), req, func(resp *kmsg.ShareGroupDescribeResponse) *Error {
		found = len(resp.Groups) == 1 && resp.Groups[0].ErrorCode == 0
		return nil
	})
	return found
}

// QueueProgress returns a queue's start, lag and tagged figures in each partition that it has begun. With
// diagnose it also has the diagnosis, the partitions whose records wait for a first fetch, and a lag without the
// offsets that have no record. That may take seconds.
func (c Caller) QueueProgress(ctx context.Context, queue string,
	diagnose bool) (g kmsg.DescribeShareGroupOffsetsResponseGroup, _ error) {
	req := &kmsg.DescribeShareGroupOffsetsRequest{Version: 1,
		Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: queue}}}
	fronttag.Mark(&req.UnknownTags)
	fronttag.AskWithheld(&req.Groups[0].UnknownTags)
	if diagnose {
		fronttag.AskWhy(&req.UnknownTags)
	}

	err := c.c.retry(ctx, func() *Error {
		return coordinate(ctx, c, groupKey(queue), req, func(resp *kmsg.DescribeShareGroupOffsetsResponse) *Error {
			if len(resp.Groups) != 1 {
				return malformed("the queue")
			}
			g = resp.Groups[0]
			return queueError(g.ErrorCode, g.ErrorMessage, queue)
		})
	})
	return g, err.orNil()
}

// BeginQueue creates a missing queue, and its start in each partition that has none. It fetches no records, as a worker
// that leaves at once, so that the coordinator chooses the starts as for any first worker.
func (c Caller) BeginQueue(ctx context.Context, queue, topic string) error {
	return c.c.retry(ctx, func() *Error {
		return c.withRoute(ctx, topic, func(to *route) (failed *Error) {
			for _, l := range to.byLeader(0) {
				failed = cmp.Or(failed, c.fetchNothing(ctx, l, queue, to, share.CreatorID))
				if l.addr != "" {
					c.leave(ctx, l.addr, queue, new(share.CreatorID))
				}
			}
			return failed
		})
	}).orNil()
}

// SurveyQueue has the leaders of some partitions tell an ordered queue the keys that it needs to know which records are
// due. It fetches no records, and does not wait for a failure to pass.
func (c Caller) SurveyQueue(ctx context.Context, queue, topic string, partitions []int32) error {
	return c.withRoute(ctx, topic, func(to *route) (failed *Error) {
		for _, l := range to.byLeader(0) {
			l.partitions = slices.DeleteFunc(l.partitions, func(p int32) bool { return !slices.Contains(partitions, p) })
			if len(l.partitions) > 0 {
				failed = cmp.Or(failed, c.fetchNothing(ctx, l, queue, to, share.SurveyorID))
			}
		}
		return failed
	}).orNil()
}

func (c Caller) fetchNothing(ctx context.Context, l led, queue string, to *route, worker string) *Error {
	if _, err := to.leader(l.partitions[0]); err != nil {
		return err
	}

	req := c.shareFetch(l, queue, to)
	req.MemberID, req.ShareSessionEpoch = &worker, 0
	got, err := c.send(ctx, l.addr, req, 0)
	if err != nil {
		return err
	}

	resp := got.(*kmsg.ShareFetchResponse)
	err = queueError(resp.ErrorCode, resp.ErrorMessage, queue)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, partitionError(p.ErrorCode, p.ErrorMessage, to.Name))
		}
	}
	return err
}

// AlterQueue sends a request that is safe to repeat. A partition's error goes before the queue's: the broker takes a
// redrive whose topic is denied for a reset of nothing, which a queue in use rejects.
func (c Caller) AlterQueue(ctx context.Context,
	req *kmsg.AlterShareGroupOffsetsRequest) (resp *kmsg.AlterShareGroupOffsetsResponse, _ error) {
	err := c.c.retry(ctx, func() *Error {
		return coordinate(ctx, c, groupKey(req.GroupID), req, func(r *kmsg.AlterShareGroupOffsetsResponse) *Error {
			resp = r
			err := queueError(r.ErrorCode, r.ErrorMessage, req.GroupID)
			for _, t := range r.Topics {
				for _, p := range t.Partitions {
					err = cmp.Or(codeError(p.ErrorCode, p.ErrorMessage, "topic", t.Topic), err)
				}
			}
			return err
		})
	})
	return resp, err.orNil()
}

// GroupSettings returns the settings that a group or a queue has been given.
func (c Caller) GroupSettings(ctx context.Context, group string) (map[string]string, error) {
	return c.settings(ctx, resource{kmsg.ConfigResourceTypeGroupConfig, "group", group})
}
