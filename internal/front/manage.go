package front

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
)

// DeleteTopic deletes a topic by its id, so that a retry cannot hit a new topic of that name.
func (c Caller) DeleteTopic(ctx context.Context, name string) error {
	t, err := c.topic(ctx, name)
	if err != nil {
		return err
	}
	defer c.c.forgetRoute(name)

	req := &kmsg.DeleteTopicsRequest{Version: 6, TimeoutMillis: int32(createWait.Milliseconds()),
		Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: t.ID}}}
	err = admin(ctx, c, req, createWait, func(resp *kmsg.DeleteTopicsResponse) *Error {
		if len(resp.Topics) != 1 {
			return malformed("the topic")
		}
		return codeError(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage, "topic", name)
	})

	switch {
	case err.is(ErrNotFound):
		return nil // the topic existed above, so it is deleted, perhaps by an earlier attempt
	case err.is(ErrUnavailable), err.is(ErrClosed), err.is(ErrStorage):
		return err.unknown("the topic may be deleted")
	}
	return err.orNil()
}

// Group is a consumer group. Its state has Kafka's spelling.
type Group struct{ Name, State string }

// Groups lists by name the groups that the caller may describe. Every live node must respond.
func (c Caller) Groups(ctx context.Context) ([]Group, error) { return c.groups(ctx, false) }

// AvailableGroups is Groups, but leaves out those without a coordinator instead of failing.
func (c Caller) AvailableGroups(ctx context.Context) ([]Group, error) { return c.groups(ctx, true) }

func (c Caller) groups(ctx context.Context, partial bool) ([]Group, error) {
	found := map[string]Group{}
	err := c.c.retry(ctx, func() *Error {
		nodes, err := c.metadata(ctx, []kmsg.MetadataRequestTopic{})
		if err != nil {
			return err
		}

		for _, b := range nodes.Brokers {
			addr := address(b.Host, b.Port)
			req := &kmsg.ListGroupsRequest{Version: 4}
			if !partial {
				fronttag.Mark(&req.UnknownTags)
			}
			got, err := c.send(ctx, addr, req, 0)
			if err != nil {
				return err
			}

			resp := got.(*kmsg.ListGroupsResponse)
			if err := codeError(resp.ErrorCode, nil, "the groups of node", addr); err != nil {
				return err
			}
			for _, g := range resp.Groups {
				found[g.Group] = Group{g.Group, g.GroupState}
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return slices.SortedFunc(maps.Values(found), func(a, b Group) int { return strings.Compare(a.Name, b.Name) }), nil
}

// FirstSince returns the offset of a partition's first record with a timestamp of ms or later, or else its end.
func (c Caller) FirstSince(ctx context.Context, topic string, partition int32, ms int64,
	uncommitted bool) (offset int64, _ error) {
	err := c.c.retry(ctx, func() *Error {
		return c.withRoute(ctx, topic, func(r *route) *Error {
			addr, err := r.leader(partition)
			if err != nil {
				return err
			}

			for _, which := range []int64{Latest, ms} { // the end first, or a record that comes between would be skipped
				found, err := c.listOffsets(ctx, addr, topic, []int32{partition}, which, uncommitted)
				if err != nil {
					return err
				}
				if found[0] >= 0 {
					offset = found[0]
				}
			}
			return nil
		})
	})
	return offset, err.orNil()
}
