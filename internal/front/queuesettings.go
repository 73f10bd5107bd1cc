package front

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
)

// AwaitQueueSettings returns once the queue's coordinator has every setting that was stored before the call. A fetch
// does not wait for the metadata, but a description of settings does.
func (c Caller) AwaitQueueSettings(ctx context.Context, queue string) error {
	req := &kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: queue},
	}}
	fronttag.Mark(&req.Resources[0].UnknownTags) // or a coordinator that is cut off describes its old settings

	return c.c.retry(ctx, func() *Error {
		return coordinate(ctx, c, groupKey(queue), req, func(resp *kmsg.DescribeConfigsResponse) *Error {
			if len(resp.Resources) != 1 {
				return malformed("the queue")
			}
			return codeError(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage, "group", queue)
		})
	}).orNil()
}
