package front

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
)

// AwaitQueueSettings returns once the queue's coordinator has every setting that was stored before the call. A fetch
// does not wait for the metadata, but a description of settings does.
func (c Caller) AwaitQueueSettings(ctx context.Context, queue string) error {
	var latest kmsg.Tags
	fronttag.Mark(&latest) // or a coordinator that is cut off describes its old settings

	_, err := c.describeAtCoordinator(ctx, queue, latest)
	return err
}

// QueueSettingsInForce returns the settings by which the queue's coordinator works. It needs no quorum of the metadata,
// and without one they may be outdated.
func (c Caller) QueueSettingsInForce(ctx context.Context, queue string) (map[string]string, error) {
	return c.describeAtCoordinator(ctx, queue, kmsg.Tags{})
}

func (c Caller) describeAtCoordinator(ctx context.Context, queue string, tags kmsg.Tags) (map[string]string, error) {
	req := &kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: queue, UnknownTags: tags},
	}}

	settings := map[string]string{}
	err := c.c.retry(ctx, func() *Error {
		return coordinate(ctx, c, groupKey(queue), req, func(resp *kmsg.DescribeConfigsResponse) *Error {
			if len(resp.Resources) != 1 {
				return malformed("the queue")
			}

			r := &resp.Resources[0]
			for _, s := range r.Configs {
				if s.Value != nil {
					settings[s.Name] = *s.Value
				}
			}
			return codeError(r.ErrorCode, r.ErrorMessage, "group", queue)
		})
	})
	return settings, err.orNil()
}
