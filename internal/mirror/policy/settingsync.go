package policy

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ReadSettings returns the settings to copy. Each topic is in exactly one of the two results.
func ReadSettings(ctx context.Context, src kmsg.Requestor, topics []string) (map[string]Settings, map[string]error) {
	described, failed := describe(ctx, src, onSource, topics)
	all := map[string]Settings{}
	for topic, d := range described {
		if d.own["sekali.mirror"] != "" {
			failed[topic] = fmt.Errorf("%s: %w", topic, ErrMirrored)
		} else if s, err := choose(d.effective); err != nil {
			failed[topic] = fmt.Errorf("settings of %s: %w", topic, err)
		} else {
			all[topic] = s
		}
	}
	return all, failed
}

// ReadCopied returns the settings in force for topics of the target. Each topic is in exactly one of the two results.
func ReadCopied(ctx context.Context, tgt kmsg.Requestor, topics []string) (map[string]Settings, map[string]error) {
	described, failed := describe(ctx, tgt, onTarget, topics)
	all := map[string]Settings{}
	for topic, d := range described {
		all[topic] = d.effective
	}
	return all, failed
}

// TargetsOwn returns the settings that an operator may have given a copy.
func TargetsOwn(ctx context.Context, tgt kmsg.Requestor, topic string) (Settings, error) {
	described, failed := describe(ctx, tgt, onTarget, []string{topic})
	own := described[topic].own
	maps.DeleteFunc(own, func(name, _ string) bool { return !isTargetsOwn(name) && name != idMax })
	return own, failed[topic]
}

// CheckSettings compares the copied settings that decide which records and message ids a topic keeps with the source's.
// It returns the source's. A topic has failed if it could not be read, or with ErrChanged if the source may keep more.
func CheckSettings(
	ctx context.Context, src kmsg.Requestor, copied map[string]Settings,
) (seen map[string]Settings, failed map[string]error) {
	seen = map[string]Settings{}
	described, failed := describe(ctx, src, onSource, slices.Sorted(maps.Keys(copied)), keepingSettings()...)
	for topic, d := range described {
		seen[topic] = d.effective
		for _, name := range keepingSettings() {
			if d.effective.mayKeepMore(copied[topic], name) {
				failed[topic] = fmt.Errorf("%s of topic %s %w", name, topic, ErrChanged)
			}
		}
	}
	return seen, failed
}

// SyncSettings changes the settings of the target's topics that differ from want. It returns the topics that failed.
func SyncSettings(ctx context.Context, tgt kmsg.Requestor, want map[string]Settings) map[string]error {
	described, failed := describe(ctx, tgt, onTarget, slices.Sorted(maps.Keys(want)))
	for _, topic := range slices.Sorted(maps.Keys(described)) {
		if err := syncTopic(ctx, tgt, topic, described[topic], want[topic]); err != nil {
			failed[topic] = fmt.Errorf("change the settings of %s: %w", topic, err)
		}
	}
	return failed
}

// SettingsDiffer returns a sentence for each topic that SyncSettings would change.
func SettingsDiffer(ctx context.Context, tgt kmsg.Requestor, want map[string]Settings) ([]string, error) {
	topics := slices.Sorted(maps.Keys(want))
	described, failed := describe(ctx, tgt, onTarget, topics)

	var all []string
	for _, topic := range topics {
		if err := failed[topic]; err != nil {
			return nil, err
		}
		if names := slices.Sorted(maps.Keys(changes(described[topic], want[topic]))); len(names) > 0 {
			all = append(all, fmt.Sprintf("settings of %s are not copied yet: %s", topic, strings.Join(names, ", ")))
		}
	}
	return all, nil
}

func syncTopic(ctx context.Context, tgt kmsg.Requestor, topic string, d description, want Settings) error {
	todo := changes(d, want)
	if len(todo) == 0 {
		return nil
	}
	return alter(ctx, tgt, topic, todo)
}

func alter(ctx context.Context, tgt kmsg.Requestor, topic string, todo map[string]*string) error {
	return alterResource(ctx, tgt, kmsg.ConfigResourceTypeTopic, topic, "topic "+topic, todo)
}

func alterResource(ctx context.Context, tgt kmsg.Requestor, kind kmsg.ConfigResourceType, resource, shown string,
	todo map[string]*string) error {
	res := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: resource}
	for _, name := range slices.Sorted(maps.Keys(todo)) {
		c := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: todo[name]}
		if c.Value == nil {
			c.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		res.Configs = append(res.Configs, c)
	}

	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = append(req.Resources, res)
	resp, err := req.RequestWith(ctx, tgt)
	if err != nil {
		return err
	}
	if len(resp.Resources) != 1 {
		return errIncomplete
	}
	return onTarget.failure(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage, "AlterConfigs on "+shown)
}

// description has the settings in force for a topic, and those of them that are set on the topic itself.
type description struct {
	effective, own Settings
}

// describe puts each topic into exactly one of its results. Without names it asks for all settings.
func describe(ctx context.Context, r kmsg.Requestor, s side, topics []string,
	names ...string) (map[string]description, map[string]error) {
	all, failed := map[string]description{}, map[string]error{}
	for part := range slices.Chunk(topics, perRequest) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, topic := range part {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: names})
		}

		resp, err := req.RequestWith(ctx, r)
		for _, topic := range part {
			if err != nil {
				failed[topic] = fmt.Errorf("read the settings of %s on %s: %w", topic, s, err)
			} else if d, err := descriptionOf(resp, s, topic); err != nil {
				failed[topic] = fmt.Errorf("read the settings of %s: %w", topic, err)
			} else {
				all[topic] = d
			}
		}
	}
	return all, failed
}

func descriptionOf(resp *kmsg.DescribeConfigsResponse, s side, topic string) (description, error) {
	for _, res := range resp.Resources {
		if res.ResourceName != topic {
			continue
		}

		d := description{effective: Settings{}, own: Settings{}}
		for _, c := range res.Configs {
			if c.Value == nil {
				continue
			}
			// The default limit of a source below feature level 7 is a bound of that broker, and not one of the topic.
			if c.Name == idMax && c.Source != kmsg.ConfigSourceDynamicTopicConfig {
				continue
			}

			d.effective[c.Name] = *c.Value
			if c.Name == "delete.retention.ms" && *c.Value == "-1" {
				d.effective[c.Name] = foreverMs
			}
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
				d.own[c.Name] = *c.Value
			}
		}
		return d, s.failure(res.ErrorCode, res.ErrorMessage, "DescribeConfigs on topic "+topic)
	}
	return description{}, errIncomplete
}
