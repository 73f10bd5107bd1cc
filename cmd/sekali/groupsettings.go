package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front"
	"sekali/internal/front/queueadmin"
	"sekali/internal/share"
	"sekali/internal/share/grouphold"
)

// groupSettingsCmd shows the settings of groups.
type groupSettingsCmd struct {
	clientFlags
	Groups []string `arg:"" optional:"" name:"group" help:"All groups with settings of their own, if none is named."`
	JSON   bool     `name:"json" help:"JSON instead of a table."`
}

// groupSetting is a line of group settings. Source is "group" or "broker".
type groupSetting struct {
	Group  string `json:"group"`
	Base64 string `json:"group_base64,omitempty"`
	Name   string `json:"name"`
	Value  string `json:"value"`
	Source string `json:"source"`
}

// Run prints the settings of the consumer protocol or of a queue, and any other that a group has set.
func (c *groupSettingsCmd) Run(io streams) error {
	return c.withClient(func(ctx context.Context, cl *kgo.Client) error {
		groups := slices.Compact(slices.Sorted(slices.Values(c.Groups)))
		if len(groups) == 0 {
			var err error
			if groups, err = configuredGroups(ctx, cl); err != nil {
				return fmt.Errorf("list the groups with settings: %w", err)
			}
		}

		all, err := describeGroupSettings(ctx, cl, groups)
		if c.JSON {
			return errors.Join(printJSON(io.out, all), err)
		}

		var rows [][]string
		for _, s := range all {
			rows = append(rows, []string{s.Group, s.Name, orDash(s.Value), s.Source})
		}
		return errors.Join(printTable(io.out, []string{"GROUP", "SETTING", "VALUE", "SOURCE"}, rows), err)
	})
}

func configuredGroups(ctx context.Context, cl *kgo.Client) (groups []string, err error) {
	req := kmsg.NewPtrListConfigResourcesRequest()
	req.ResourceTypes = []int8{int8(kmsg.ConfigResourceTypeGroupConfig)}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, explain(err, "")
	}

	for _, r := range resp.ConfigResources {
		groups = append(groups, r.Name)
	}
	slices.Sort(groups)
	return groups, nil
}

func describeGroupSettings(ctx context.Context, cl *kgo.Client, groups []string) ([]groupSetting, error) {
	all, errs := []groupSetting{}, []error(nil)
	queues, _ := kadm.NewClient(cl).ListGroupsByType(ctx, []string{"share"}) // it only chooses among the defaults
	for chunk := range slices.Chunk(groups, 100) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, g := range chunk {
			req.Resources = append(req.Resources,
				kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: g})
		}
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return all, err
		}

		for _, r := range resp.Resources {
			errs = append(errs, groupError("settings of", r.ResourceName, r.ErrorCode, r.ErrorMessage))
			queue := queues[r.ResourceName].GroupType == share.Type || isConfiguredQueue(r.Configs)
			for _, s := range r.Configs {
				line := groupSetting{r.ResourceName, exactName(r.ResourceName), s.Name, textOf(s.Value), "broker"}
				own := s.Source == kmsg.ConfigSourceGroupConfig
				if own {
					line.Source = "group"
				}
				forQueue := queue && queueSetting(s.Name)
				forConsumers := !queue && strings.HasPrefix(s.Name, "consumer.")
				if own || forQueue || forConsumers {
					all = append(all, line)
				}
			}
		}
	}
	return all, errors.Join(errs...)
}

// queueSetting reports whether a group's setting is one of a queue.
func queueSetting(name string) bool {
	return strings.HasPrefix(name, share.SettingPrefix) ||
		strings.HasPrefix(name, "share.") || strings.HasPrefix(name, "errors.")
}

// isConfiguredQueue reports whether a group that need not exist has settings of a queue.
func isConfiguredQueue(configs []kmsg.DescribeConfigsResponseResourceConfig) bool {
	return slices.ContainsFunc(configs, func(s kmsg.DescribeConfigsResponseResourceConfig) bool {
		return s.Source == kmsg.ConfigSourceGroupConfig && queueSetting(s.Name)
	})
}

func textOf(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

func groupError(action, group string, code int16, message *string) error {
	if err := kerr.ErrorForCode(code); err != nil {
		return fmt.Errorf("%s %s: %w", action, cell(group), explain(err, textOf(message)))
	}
	return nil
}

// groupAlterCmd changes the settings of a group.
type groupAlterCmd struct {
	clientFlags
	changeReport
	Group string   `arg:"" name:"group" help:"The group to change, which need not exist yet."`
	Set   []string `name:"set" sep:"none" placeholder:"NAME=VALUE" help:"Set a group setting; may be repeated."`
	Unset []string `name:"unset" placeholder:"NAME" help:"Go back to the broker's value; may be repeated."`
	question
}

// Run makes all changes or none.
func (c *groupAlterCmd) Run(io streams) (err error) {
	defer c.finish(io, &err)
	settings, err := pairs(c.Set)
	if err != nil {
		return fmt.Errorf("--set: %w", err)
	}

	type change = kmsg.IncrementalAlterConfigsRequestResourceConfig
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig,
		ResourceName: c.Group}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		r.Configs = append(r.Configs, change{Name: name, Value: kadm.StringPtr(settings[name])})
	}
	for _, name := range c.Unset {
		r.Configs = append(r.Configs, change{Name: name, Op: kmsg.IncrementalAlterConfigOpDelete})
	}
	if len(r.Configs) == 0 {
		return errors.New("nothing to change: give --set or --unset")
	}

	if c.endsHold(settings) || slices.Contains(c.Unset, grouphold.TopicsSetting) {
		if err := c.ask(io, &c.clientFlags, c.survey(settings)); err != nil {
			return err
		}
	}

	return c.withClient(func(ctx context.Context, cl *kgo.Client) error {
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = append(req.Resources, r)
		dropped := c.droppedRecords(ctx, cl, settings) // before the change, which drops them
		released, _ := c.released(ctx, cl, settings)   // a change does not need the right to read
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		for _, r := range resp.Resources {
			if err := groupError("alter", c.Group, r.ErrorCode, r.ErrorMessage); err != nil {
				return err
			}
		}

		c.report(io, c.Group, "changed", "changed %d settings of %s\n", len(r.Configs), cell(c.Group))
		printWarnings(io.err, dropped)
		printWarnings(io.err, releaseWarning(c.Group, released))
		if topic := strings.TrimSpace(settings[share.DeadTopicSetting]); topic != "" {
			_ = asCaller(ctx, cl, func(as front.Caller) error { // another kind of broker has rules of its own
				if err := queueadmin.CheckLetterTopic(ctx, as, topic); err != nil {
					printWarnings(io.err, []string{fmt.Sprintf("dead letters cannot be written to %s: %v", cell(topic), err)})
				}
				return nil
			})
		}

		c.tellGroup(ctx, cl, io, settings)
		c.tellHold(ctx, cl, io, settings)
		return nil
	})
}

// droppedRecords names the dead records that go if the change removes the dead-letter topic, as far as the user may
// see them.
func (c *groupAlterCmd) droppedRecords(ctx context.Context, cl *kgo.Client, set map[string]string) (lines []string) {
	topic, named := set[share.DeadTopicSetting]
	setsEmpty := named && strings.TrimSpace(topic) == ""
	if !slices.Contains(c.Unset, share.DeadTopicSetting) && !setsEmpty {
		return nil
	}

	groups, _ := describeGroups(ctx, cl, []string{c.Group})
	for _, g := range groups {
		for _, o := range g.Offsets {
			if o.Queue != nil && o.Queue.Dead > 0 {
				lines = append(lines, fmt.Sprintf("%s-%d: the queue drops %d dead records from offset %d on, without letters; "+
					"the node logs their offsets; it keeps those that were not rejected unless a delivery limit is set",
					cell(o.Topic), o.Partition, o.Queue.Dead, o.Committed))
			}
		}
	}
	return lines
}
