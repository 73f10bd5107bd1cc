package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"sekali/internal/base/retention"
	"sekali/internal/broker/settings"
	"sekali/internal/cli/confirm"
	"sekali/internal/cluster/status"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// configAcceptCmd lets a default take effect that keeps less than the recorded value.
type configAcceptCmd struct {
	clientFlags
	Names []string `arg:"" optional:"" name:"name" help:"${accept_names}"`
	planFlags
	question
}

// acceptance is the plan for one setting.
type acceptance struct {
	status.HeldSetting
	Effect   string    `json:"effect"`
	Exposed  []exposed `json:"partitions"`
	Executed bool      `json:"executed"`
}

// exposed is the records of a partition that a new value may let go.
type exposed struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	First     int64  `json:"first_offset"`
	Last      int64  `json:"last_offset"`
	Bytes     int64  `json:"bytes"` // on disk and in the bucket
}

// Run accepts all the settings or none, and none whose plan it cannot make.
func (c *configAcceptCmd) Run(io streams) error {
	survey := clusterStatusCmd{clientFlags: c.clientFlags, extra: status.WithTier}
	var reports []*status.Report
	if err := survey.poll(func(r []*status.Report, _ map[int32]error) bool { reports = r; return true }); err != nil {
		return err
	}
	plan, err := heldSettings(reports, c.Names)
	if err != nil {
		return err
	}

	change := confirm.Change{Source: kmsg.ConfigSourceStaticBrokerConfig, Values: map[string]*string{}}
	for _, a := range plan {
		change.Values[a.Name] = &a.New
	}
	if c.Execute {
		if err := c.ask(io, &c.clientFlags, exposedByChange(&c.clientFlags, change, nil)); err != nil {
			return err
		}
	}

	return c.withClient(func(ctx context.Context, cl *kgo.Client) error {
		for i := range plan {
			plan[i].Exposed, err = exposedBy(ctx, kadm.NewClient(cl), plan[i].HeldSetting, reports)
			if err != nil {
				return fmt.Errorf("cannot tell what %s would delete: %w", cell(plan[i].Name), err)
			}
		}

		if len(plan) > 0 {
			if err := acceptSettings(ctx, cl, plan, !c.Execute); err != nil {
				return err
			}
		}
		return c.print(io, plan)
	})
}

// heldSettings returns those that the nodes report, or of these the ones that are named.
func heldSettings(reports []*status.Report, names []string) ([]acceptance, error) {
	plan := []acceptance{}
	has := func(name string) bool {
		return slices.ContainsFunc(plan, func(a acceptance) bool { return a.Name == name })
	}
	for _, r := range reports {
		for _, f := range r.Findings {
			if h := f.Held; h != nil && !has(h.Name) && (names == nil || slices.Contains(names, h.Name)) {
				s, _ := retention.Named(h.Name)
				plan = append(plan, acceptance{HeldSetting: *h, Effect: s.Goes})
			}
		}
	}

	for _, name := range names {
		if !has(name) {
			return nil, fmt.Errorf("%q has no new value on which the nodes agree; see: sekali cluster status", name)
		}
	}
	return plan, nil
}

// exposedBy returns the records of each partition that follows a held default. Any of them may go under the new value.
func exposedBy(ctx context.Context, adm *kadm.Client, h status.HeldSetting, reports []*status.Report) (
	[]exposed, error) {
	all := []exposed{}
	topics, err := followers(ctx, adm, h)
	if err != nil || len(topics) == 0 {
		return all, err
	}

	starts, startErr := adm.ListStartOffsets(ctx, topics...)
	ends, endErr := adm.ListEndOffsets(ctx, topics...)
	sizes, sizeErr := partitionBytes(ctx, adm, reports)
	if err := cmp.Or(startErr, endErr, sizeErr, starts.Error(), ends.Error()); err != nil {
		return nil, err
	}

	starts.Each(func(start kadm.ListedOffset) {
		end, _ := ends.Lookup(start.Topic, start.Partition)
		if end.Offset > start.Offset {
			size := sizes[start.Topic][start.Partition]
			all = append(all, exposed{start.Topic, start.Partition, start.Offset, end.Offset - 1, size})
		}
	})

	slices.SortFunc(all, func(a, b exposed) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return all, nil
}

// followers returns the topics on which a broker setting acts: those that do not override it, and whose cleanup policy
// uses it.
func followers(ctx context.Context, adm *kadm.Client, h status.HeldSetting) (names []string, _ error) {
	s, _ := retention.Named(h.Name)

	// needs is what a topic's cleanup.policy must include for the setting to act on it; "": any policy will do.
	needs := "compact"
	switch {
	case s.Topic == "retention.ms" || s.Topic == "retention.bytes":
		needs = "delete"
	case s.Topic == "cleanup.policy":
		needs = ""
	case s.Topic == "" && h.Name != "log.cleaner.enable":
		return nil, nil
	}

	topics, err := adm.ListTopics(ctx)
	if err != nil || len(topics) == 0 {
		return nil, err
	}
	configs, err := adm.DescribeTopicConfigs(ctx, topics.Names()...)
	for _, t := range configs {
		err = cmp.Or(err, t.Err)
		if s.Topic != "" && confirm.Protected(t) {
			continue
		}
		if !slices.ContainsFunc(t.Configs, func(c kadm.Config) bool {
			overridden := c.Key == s.Topic && c.Source == kmsg.ConfigSourceDynamicTopicConfig
			otherPolicy := c.Key == "cleanup.policy" && needs != "" &&
				!slices.Contains(settings.SplitList(c.MaybeValue()), needs)
			return overridden || otherPolicy
		}) {
			names = append(names, t.Name)
		}
	}
	return names, err
}

// partitionBytes returns the size of each partition's largest replica, with what only the bucket has.
func partitionBytes(ctx context.Context, adm *kadm.Client, reports []*status.Report) (
	map[string]map[int32]int64, error) {
	sizes := map[string]map[int32]int64{}
	raise := func(topic string, partition int32, size int64) {
		if sizes[topic] == nil {
			sizes[topic] = map[int32]int64{}
		}
		sizes[topic][partition] = max(sizes[topic][partition], size)
	}

	dirs, err := logDirs(ctx, adm)
	for _, node := range dirs {
		node.EachPartition(func(p kadm.DescribedLogDirPartition) { raise(p.Topic, p.Partition, p.Size) })
	}

	for _, r := range reports {
		if r.Tier == nil {
			continue
		}
		for _, p := range r.Tier.Partitions {
			// The bucket also has records that are still on the disk. Count only its share of the offsets below them.
			onlyThere := float64(p.LocalStart-p.LogStart) / float64(max(p.TierEnd-p.LogStart, 1))
			raise(p.Topic, p.Partition, p.LocalBytes+int64(float64(p.RemoteBytes)*onlyThere))
		}
	}
	return sizes, err
}

func acceptSettings(ctx context.Context, cl *kgo.Client, plan []acceptance, validateOnly bool) error {
	all := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker}
	for _, a := range plan {
		all.Configs = append(all.Configs, settingOp{Name: settings.AcceptPrefix + a.Name, Value: new(a.New)})
	}

	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = append(req.Resources, all)
	req.ValidateOnly = validateOnly
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return errors.Join(err, errUnconfirmed)
	}
	for _, r := range resp.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return explain(err, textOf(r.ErrorMessage))
		}
	}

	for i := range plan {
		plan[i].Executed = !validateOnly
	}
	return nil
}

func (c *configAcceptCmd) print(io streams, plan []acceptance) error {
	switch {
	case c.JSON:
		return c.show(io, plan, nil, nil)
	case len(plan) == 0:
		_, err := fmt.Fprintln(io.out, "No setting is held.")
		return err
	}

	var rows [][]string
	for _, a := range plan {
		change := fmt.Sprintf("from %s to %s", cell(orDash(a.InForce)), cell(orDash(a.New)))
		rows = append(rows, []string{cell(a.Name), change, "-", "-", printable(a.Effect)})
		for _, e := range a.Exposed {
			rows = append(rows, []string{cell(a.Name), change, fmt.Sprintf("%s-%d", cell(e.Topic), e.Partition),
				bytesCell(e.Bytes), fmt.Sprintf("offsets %d to %d", e.First, e.Last)})
		}
	}
	return c.show(io, plan, []string{"SETTING", "CHANGE", "PARTITION", "BYTES", "MAY GO"}, rows)
}
