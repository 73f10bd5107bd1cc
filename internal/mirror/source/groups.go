package source

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
	"sekali/internal/mirror/cut"
)

const groupsPerRequest = 100

// GroupOffsets asks the coordinators for all committed offsets on the topics that matches accepts. They belong to no
// cut. It needs Describe on the groups, and on the cluster, without which the source lists only some of them.
func (c *Client) GroupOffsets(ctx context.Context, matches func(string) bool) (map[cut.OffsetKey]cut.Offset, error) {
	all, denied, err := c.VisibleOffsets(ctx, matches)
	if len(denied) > 0 {
		return nil, groupError(denied[0], kerr.GroupAuthorizationFailed)
	}
	return all, err
}

// VisibleOffsets returns the offsets of the groups that the user may describe, and the names of the others, for which
// GroupOffsets would fail.
func (c *Client) VisibleOffsets(
	ctx context.Context, matches func(string) bool,
) (all map[cut.OffsetKey]cut.Offset, denied []string, _ error) {
	names, err := c.groupNames(ctx, false)
	if err != nil {
		return nil, nil, err
	}

	all = map[cut.OffsetKey]cut.Offset{}
	for some := range slices.Chunk(names, groupsPerRequest) {
		req := kmsg.NewPtrOffsetFetchRequest()
		for _, name := range some {
			g := kmsg.NewOffsetFetchRequestGroup()
			g.Group = name
			req.Groups = append(req.Groups, g)
		}
		for _, shard := range c.kafka.RequestSharded(ctx, req) {
			denied = append(denied, takeDenied(&shard)...)
			if err := addShard(all, shard, matches); err != nil {
				return nil, nil, err
			}
		}
	}

	slices.Sort(denied)
	return all, denied, nil
}

// takeDenied removes the groups that the user may not describe from a shard.
func takeDenied(shard *kgo.ResponseShard) (denied []string) {
	if req, ok := shard.Req.(*kmsg.OffsetFetchRequest); ok && errors.Is(shard.Err, kerr.GroupAuthorizationFailed) {
		for _, g := range req.Groups {
			denied = append(denied, g.Group)
		}
		shard.Resp, shard.Err = new(kmsg.OffsetFetchResponse), nil
	}

	if resp, ok := shard.Resp.(*kmsg.OffsetFetchResponse); ok && shard.Err == nil {
		resp.Groups = slices.DeleteFunc(resp.Groups, func(g kmsg.OffsetFetchResponseGroup) bool {
			if g.ErrorCode == kerr.GroupAuthorizationFailed.Code {
				denied = append(denied, g.Group)
			}
			return g.ErrorCode == kerr.GroupAuthorizationFailed.Code
		})
	}
	return denied
}

func addShard(all map[cut.OffsetKey]cut.Offset, shard kgo.ResponseShard, matches func(string) bool) error {
	if shard.Err != nil {
		if req, ok := shard.Req.(*kmsg.OffsetFetchRequest); ok && len(req.Groups) > 0 {
			return groupError(req.Groups[0].Group, shard.Err)
		}
		return fmt.Errorf("group offsets of the source: %w", shard.Err)
	}

	for _, g := range shard.Resp.(*kmsg.OffsetFetchResponse).Groups {
		if g.ErrorCode != 0 && g.ErrorCode != kerr.GroupIDNotFound.Code {
			return groupError(g.Group, kerr.ErrorForCode(g.ErrorCode))
		}
		for _, t := range g.Topics {
			if t.Topic == "" {
				return groupError(g.Group, kerr.UnknownTopicID)
			}
			if !matches(t.Topic) {
				continue
			}

			for _, p := range t.Partitions {
				if p.ErrorCode != 0 {
					return groupError(g.Group, topicError(t.Topic, p.ErrorCode))
				}
				o := cut.Offset{Offset: p.Offset}
				if p.Metadata != nil {
					o.Metadata = *p.Metadata
				}
				if o.Offset >= 0 {
					all[cut.OffsetKey{Group: g.Group, Partition: cut.Partition{Topic: t.Topic, Index: p.Partition}}] = o
				}
			}
		}
	}
	return nil
}

func groupError(group string, err error) error {
	if errors.Is(err, kerr.GroupAuthorizationFailed) {
		return &RightError{Operation: "Describe", Resource: fmt.Sprintf("group %q", group)}
	}
	return fmt.Errorf("offsets of group %q on the source: %w", group, err)
}

func (c *Client) listGroups(ctx context.Context) ([]kmsg.ListGroupsResponseGroup, error) {
	req := kmsg.NewPtrListGroupsRequest()
	fronttag.Mark(&req.UnknownTags) // a sekali source then fails, and omits no group that lacks a coordinator
	list, err := req.RequestWith(ctx, c.kafka)
	if err == nil {
		err = kerr.ErrorForCode(list.ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("groups of the source: %w", err)
	}
	return list.Groups, nil
}

// groupNames lists the share groups, or the others.
func (c *Client) groupNames(ctx context.Context, queues bool) (names []string, _ error) {
	groups, err := c.listGroups(ctx)
	for _, g := range groups {
		if queues == (g.ProtocolType == "share") {
			names = append(names, g.Group)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), err
}
