package policy

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/share"
)

const startSetting = "share.auto.offset.reset"

// holdsAtOnce keeps a request of ReadHolds well within the size that a broker accepts.
const holdsAtOnce = 1000

// Hold is what a queue's settings say of the topics that it has not begun. The zero value holds none of them.
type Hold struct {
	Unread error // why the source has not told the settings

	on    bool
	named string // by share.TopicSetting
}

// ReadHolds asks the source for the holds of many queues in few requests. native names them, with the argument that
// ReadQueue would take for each.
func ReadHolds(ctx context.Context, src kmsg.Requestor, native map[string]bool) (map[string]Hold, error) {
	holds := map[string]Hold{}

	for groups := range slices.Chunk(slices.Sorted(maps.Keys(native)), holdsAtOnce) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, group := range groups {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
				ConfigNames: []string{startSetting, share.HoldSetting, share.TopicSetting},
			})
		}

		resp, err := req.RequestWith(ctx, src)
		if err != nil {
			return nil, err
		}
		if len(resp.Resources) != len(groups) {
			return nil, errIncomplete
		}

		for _, res := range resp.Resources {
			d, err := queueDescription(res, onSource)
			holds[res.ResourceName] = holdOf(withDefaults(d.own, native[res.ResourceName]), err)
		}
	}
	return holds, nil
}

// holdOf knows that a queue which starts at the latest record holds no topic before it begins it.
func holdOf(queue Settings, unread error) Hold {
	start := queue[startSetting]
	skipsRecords := start == "" || strings.EqualFold(start, "latest")
	holds := strings.EqualFold(queue[share.HoldSetting], "true")
	return Hold{Unread: unread, on: holds && !skipsRecords, named: strings.TrimSpace(queue[share.TopicSetting])}
}

// Topics returns those whose retention waits for the queue, if its own record names the recorded ones.
func (h Hold) Topics(recorded []string) []string {
	switch {
	case !h.on:
		return nil
	case h.named == "" || slices.Contains(recorded, h.named):
		return recorded
	}
	return append(slices.Clip(recorded), h.named)
}
