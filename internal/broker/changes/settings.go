package changes

import (
	"cmp"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/audit"
	"sekali/internal/broker/settings"
)

// settingsMax is more settings than any resource has.
const settingsMax = 500

// configurable identifies something that has settings.
type configurable struct {
	kind kmsg.ConfigResourceType
	name string
}

var configResources = map[kmsg.ConfigResourceType]string{
	kmsg.ConfigResourceTypeTopic: topicResource, kmsg.ConfigResourceTypeGroupConfig: groupResource,
	kmsg.ConfigResourceTypeBroker: "NODE", kmsg.ConfigResourceTypeBrokerLogger: "LOGGER",
	kmsg.ConfigResourceTypeClientMetrics: "CLIENT_METRICS",
}

func configResource(kind kmsg.ConfigResourceType) string {
	return cmp.Or(configResources[kind], "UNKNOWN")
}

// addSetting lists a setting under its operation. A value that was not accepted is hidden: it may be a secret under a
// wrong name.
func addSetting(d audit.Details, operation, name string, value *string, code int16) {
	list, ok := d[operation].(audit.Details)
	if !ok {
		list = audit.Details{}
		d[operation] = list
	}

	switch {
	case len(list) >= settingsMax && code != 0:
		d["omitted"] = true
	case value == nil || operation == "delete":
		list[settings.ShownName(name)] = nil
	case code != 0:
		list[settings.ShownName(name)] = settings.Hidden
	default:
		list[settings.ShownName(name)] = settings.ShownValue(name, *value)
	}
}

func alterConfigs(c *change, req *kmsg.AlterConfigsRequest, resp *kmsg.AlterConfigsResponse) {
	for _, r := range resp.Resources {
		c.note(configurable{r.ResourceType, r.ResourceName}, r.ErrorCode)
	}

	for _, r := range req.Resources {
		code, d := c.take(configurable{r.ResourceType, r.ResourceName}), audit.Details{}
		for _, s := range r.Configs {
			addSetting(d, "set", s.Name, s.Value, code)
		}
		c.record(configResource(r.ResourceType), r.ResourceName, code, d)
	}
}

func incrementalAlterConfigs(c *change, req *kmsg.IncrementalAlterConfigsRequest,
	resp *kmsg.IncrementalAlterConfigsResponse) {
	for _, r := range resp.Resources {
		c.note(configurable{r.ResourceType, r.ResourceName}, r.ErrorCode)
	}

	for _, r := range req.Resources {
		code, d := c.take(configurable{r.ResourceType, r.ResourceName}), audit.Details{}
		for _, s := range r.Configs {
			addSetting(d, strings.ToLower(s.Op.String()), s.Name, s.Value, code)
		}
		c.record(configResource(r.ResourceType), r.ResourceName, code, d)
	}
}
