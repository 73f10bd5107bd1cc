package policy

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/share/grouphold"
)

// GroupHold is the hold of a consumer group on one side of a mirror.
type GroupHold struct {
	grouphold.Hold
	Unread error // why that side has not told it
}

// Covers reports whether the hold is on a mirrored topic.
func (h GroupHold) Covers(scope Scope) bool {
	return h.HasAll() || slices.ContainsFunc(h.Topics, scope.Topic)
}

// ReadGroupHolds returns the holds of the mirrored groups that have settings on the source. Unlike a list of groups,
// that has those which hold a topic before their first offset.
func ReadGroupHolds(ctx context.Context, src kmsg.Requestor, scope Scope) (map[string]GroupHold, error) {
	req := kmsg.NewPtrListConfigResourcesRequest()
	req.ResourceTypes = []int8{int8(kmsg.ConfigResourceTypeGroupConfig)}
	resp, err := req.RequestWith(ctx, src)
	if err == nil {
		err = onSource.failure(resp.ErrorCode, nil, "DescribeConfigs on the cluster")
	}
	if err != nil {
		return nil, err
	}

	var groups []string
	for _, r := range resp.ConfigResources {
		if scope.Group(r.Name) {
			groups = append(groups, r.Name)
		}
	}
	return describeGroupHolds(ctx, src, onSource, groups)
}

// ReadGroupHold returns the hold of one group, in a cluster that is no side of a mirror.
func ReadGroupHold(ctx context.Context, r kmsg.Requestor, group string) (grouphold.Hold, error) {
	holds, err := describeGroupHolds(ctx, r, "the broker", []string{group})
	return holds[group].Hold, cmp.Or(err, holds[group].Unread)
}

// TargetGroupHolds returns the holds that groups have on the target.
func TargetGroupHolds(ctx context.Context, tgt kmsg.Requestor, groups []string) (map[string]GroupHold, error) {
	return describeGroupHolds(ctx, tgt, onTarget, groups)
}

func describeGroupHolds(ctx context.Context, r kmsg.Requestor, s side, all []string) (map[string]GroupHold, error) {
	holds := map[string]GroupHold{}

	for groups := range slices.Chunk(all, holdsAtOnce) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, group := range groups {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
				ConfigNames: []string{grouphold.EnableSetting, grouphold.TopicsSetting},
			})
		}

		resp, err := req.RequestWith(ctx, r)
		if err != nil {
			return nil, err
		}
		if len(resp.Resources) != len(groups) {
			return nil, errIncomplete
		}

		for _, res := range resp.Resources {
			own := Settings{}
			for _, c := range res.Configs {
				if c.Source == kmsg.ConfigSourceGroupConfig && c.Value != nil {
					own[c.Name] = *c.Value
				}
			}

			right := fmt.Sprintf("DescribeConfigs on group %q", res.ResourceName)
			holds[res.ResourceName] = GroupHold{grouphold.Of(own), s.failure(res.ErrorCode, res.ErrorMessage, right)}
		}
	}
	return holds, nil
}

// Lacks reports whether a hold of the target leaves out a mirrored topic that the source's hold covers.
func (h GroupHold) Lacks(source GroupHold, scope Scope) bool {
	return slices.ContainsFunc(source.Topics, func(topic string) bool {
		return (topic == grouphold.All || scope.Topic(topic)) && !h.Has(topic)
	})
}

// SyncGroupHold makes a group of the target hold the mirrored topics that it holds on the source, and no other
// mirrored ones. It goes on holding the target's own topics.
func SyncGroupHold(ctx context.Context, tgt kmsg.Requestor, group string, source, has GroupHold, scope Scope) error {
	mirrored := func(topic string) bool { return topic == grouphold.All || scope.Topic(topic) }

	topics := slices.DeleteFunc(slices.Clone(has.Topics), mirrored)
	for _, topic := range source.Topics {
		if mirrored(topic) {
			topics = append(topics, topic)
		}
	}
	on, list := source.On || len(topics) > 0, grouphold.Format(topics)

	switch {
	case on == has.On && list == grouphold.Format(has.Topics):
		return nil
	case !on:
		return alterQueue(ctx, tgt, group, map[string]*string{grouphold.EnableSetting: nil})
	}

	// A new list only adds to one of all topics. To unset it is safe, since retention then waits in all topics too.
	if has.HasAll() && list != grouphold.All {
		if err := alterQueue(ctx, tgt, group, map[string]*string{grouphold.TopicsSetting: nil}); err != nil {
			return err
		}
	}
	return alterQueue(ctx, tgt, group,
		map[string]*string{grouphold.EnableSetting: new("true"), grouphold.TopicsSetting: &list})
}
