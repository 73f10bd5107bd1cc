package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"sekali/internal/base/shell"
	"sekali/internal/cli/confirm"
	"sekali/internal/feature"
	"sekali/internal/front/fronttag"
	"sekali/internal/protect"
	"sekali/internal/storage/store"
	"sekali/internal/tier/tierstatus"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// topicCmd groups what is done to topics.
type topicCmd struct {
	List     topicListCmd     `cmd:"" aliases:"ls" help:"List topics."`
	Create   topicCreateCmd   `cmd:"" help:"Create topics."`
	Describe topicDescribeCmd `cmd:"" help:"Show partitions, offsets and settings of topics."`
	Alter    topicAlterCmd    `cmd:"" help:"Change settings or add partitions."`
	Trim     topicTrimCmd     `cmd:"" help:"Delete the oldest records; only shows them without --execute."`
	Move     topicMoveCmd     `cmd:"" help:"Move partitions to other nodes; only shows the plan without --execute."`
	Delete   topicDeleteCmd   `cmd:"" aliases:"rm" help:"Delete topics with all their records."`
}

// topicListCmd lists topics.
type topicListCmd struct {
	clientFlags
	Internal bool `name:"internal" help:"Internal topics too."`
	Wide     bool `name:"wide" short:"w" help:"Also the number of replicas, and the bytes of one copy and in a bucket."`
	JSON     bool `name:"json" help:"JSON instead of a table."`
}

// listedTopic is a line of topic list.
type listedTopic struct {
	Name       string `json:"name"`
	ID         string `json:"id"`
	Partitions int    `json:"partitions"`
	Internal   bool   `json:"internal"`
	Replicas   int    `json:"replicas"`
	Bytes      *int64 `json:"bytes,omitempty"` // with --wide; -1: unknown

	RemoteBytes *int64 `json:"remote_bytes,omitempty"` // likewise, if the daemon has a bucket
}

// Run prints name, number of partitions and id of every topic.
func (c *topicListCmd) Run(io streams) error {
	return c.admin(func(ctx context.Context, adm *kadm.Client) error {
		details, err := adm.ListTopicsWithInternal(ctx)
		if err != nil {
			return err
		}
		head, sizes := []string{"TOPIC", "PARTITIONS", "ID"}, kadm.DescribedAllLogDirs{}
		var remote func(topic string) int64
		if c.Wide {
			head = append(head, "REPLICAS", "BYTES")
			sizes, err = logDirs(ctx, adm)
			if remote = remoteBytes(c.clientFlags); remote != nil {
				head = append(head, "REMOTE-BYTES")
			}
		}
		all, rows := []listedTopic{}, [][]string{}
		for _, t := range details.Sorted() {
			if t.IsInternal && !c.Internal {
				continue
			}
			line := listedTopic{t.Topic, topicID(t.ID), len(t.Partitions), t.IsInternal, fewestReplicas(t), nil, nil}
			row := []string{t.Topic, strconv.Itoa(len(t.Partitions)), topicID(t.ID)}
			if c.Wide {
				line.Bytes = new(leaderBytes(t, sizes))
				row = append(row, strconv.Itoa(line.Replicas), known(*line.Bytes))
			}
			if remote != nil {
				line.RemoteBytes = new(remote(t.Topic))
				row = append(row, known(*line.RemoteBytes))
			}
			all, rows = append(all, line), append(rows, row)
		}
		if c.JSON {
			return errors.Join(printJSON(io.out, all), err)
		}
		return errors.Join(printTable(io.out, head, rows), err)
	})
}

// remoteBytes returns the size of each topic in the bucket, -1 if a node is silent. It is nil without a known bucket.
func remoteBytes(flags clientFlags) func(topic string) int64 {
	s, first, err := surveyTier(flags, 0)
	if err != nil || !s.Enabled {
		return nil
	}
	return remoteSizes(s, len(first.Members))
}

func remoteSizes(s *tierstatus.Status, members int) func(topic string) int64 {
	if len(s.Nodes) < members { // the survey may lack whole topics
		return func(string) int64 { return -1 }
	}
	sizes := map[string]int64{}
	for _, t := range s.Topics {
		sizes[t.Name] = t.RemoteBytes
	}
	return func(topic string) int64 { return sizes[topic] }
}

func fewestReplicas(t kadm.TopicDetail) int {
	n := len(t.Partitions[0].Replicas)
	for _, p := range t.Partitions {
		n = min(n, len(p.Replicas))
	}
	return n
}

// leaderBytes is the size of a topic on its leaders, or -1 if one of them has not reported.
func leaderBytes(t kadm.TopicDetail, sizes kadm.DescribedAllLogDirs) (sum int64) {
	for _, p := range t.Partitions {
		r, ok := sizes[p.Leader].LookupPartition(p.Topic, p.Partition)
		if !ok {
			return -1
		}
		sum += r.Size
	}
	return sum
}

// topicCreateCmd creates topics.
type topicCreateCmd struct {
	clientFlags
	changeReport
	Names      []string `arg:"" name:"topic"`
	Partitions int32    `name:"partitions" short:"p" default:"-1" help:"${topic_partitions}"`
	Set        []string `name:"set" short:"c" aliases:"config" sep:"none" placeholder:"NAME=VALUE" help:"${topic_set}"`
	IfMissing  bool     `name:"if-not-exists" help:"A topic that exists already is no error."`

	Dedup *time.Duration `name:"dedup" placeholder:"WINDOW" help:"${topic_dedup}"`

	Replicas *int16 `name:"replicas" short:"r" aliases:"replication-factor" placeholder:"N" help:"Copies of a partition."`
}

const idWindowSetting = store.IDSettingPrefix + "window.ms"

// Validate is called by the parser, so what it rejects is a usage error.
func (c *topicCreateCmd) Validate() error {
	if c.Dedup != nil && (*c.Dedup < time.Second || *c.Dedup > feature.IDWindowMax) {
		return errors.New("--dedup is a time from 1s to 3650d")
	}
	if c.Replicas != nil && *c.Replicas < 1 {
		return errors.New("--replicas must be at least 1")
	}
	return nil
}

// Run creates each topic and says so.
func (c *topicCreateCmd) Run(io streams) (err error) {
	defer c.finish(io, &err)
	settings, err := pairs(c.Set)
	if err != nil {
		return fmt.Errorf("--set: %w", err)
	}
	configs := map[string]*string{}
	for name, value := range settings {
		configs[name] = kadm.StringPtr(value)
	}
	if c.Dedup != nil {
		if configs[idWindowSetting] != nil {
			return errors.New("--dedup sets " + idWindowSetting + ", and so does --set; leave out one of the two")
		}
		configs[idWindowSetting] = kadm.StringPtr(strconv.FormatInt(c.Dedup.Milliseconds(), 10))
	}
	replicas := int16(-1) // the daemon's default
	if c.Replicas != nil {
		replicas = *c.Replicas
	}
	return c.admin(func(ctx context.Context, adm *kadm.Client) error {
		answers, err := adm.CreateTopics(ctx, c.Partitions, replicas, configs, c.Names...)
		if err != nil {
			return err
		}
		var errs []error
		for _, a := range answers.Sorted() {
			switch {
			case c.IfMissing && isExists(a.Err):
				c.report(io, a.Topic, "exists", "%s exists\n", a.Topic)
				printWarnings(io.err, missingWindow(ctx, adm, a.Topic, confirm.Change{Values: configs}))
			case a.Err != nil:
				errs = append(errs, c.rejected(a))
			default:
				c.report(io, a.Topic, "created", "created %s%s\n", a.Topic, withPartitions(a))
				printRetention(io.err, a)
				printWarnings(io.err, newTopicRisks(a))
				printWarnings(io.err, confirm.Change{Values: configs}.Window(nil).Delays())
				printWarnings(io.err, confirm.Change{Values: configs}.Window(nil).ScopeRisks(int(a.NumPartitions)))
			}
		}
		return errors.Join(errs...)
	})
}

// rejected is the daemon's reason for not creating a topic, with the next step where there is a usual one.
func (c *topicCreateCmd) rejected(a kadm.CreateTopicResponse) error {
	err := fmt.Errorf("create %s: %w", cell(a.Topic), explain(a.Err, a.ErrMessage))

	switch {
	case isExists(a.Err):
		return fmt.Errorf("%w\nIt is unchanged; see: %s", err, shell.Command("sekali topic describe", a.Topic))
	case errors.Is(a.Err, kerr.InvalidReplicationFactor) && c.Replicas != nil:
		return fmt.Errorf("%w\nLeave out --replicas for the default, or count the nodes with: sekali cluster status", err)
	case errors.Is(a.Err, kerr.InvalidConfig):
		err = withSettingsMeant(err, c.Set)
		return fmt.Errorf("%w\nAny existing topic shows the settings: sekali config list --topic NAME", err)
	}
	return err
}

// topicAlterCmd changes settings or adds partitions.
type topicAlterCmd struct {
	clientFlags
	changeReport
	Name       string   `arg:"" name:"topic"`
	Set        []string `name:"set" short:"c" aliases:"config" sep:"none" placeholder:"NAME=VALUE" help:"${topic_set}"`
	Unset      []string `name:"unset" placeholder:"NAME" help:"${topic_unset}"`
	Partitions int      `name:"partitions" short:"p" help:"Total number of partitions, larger than now."`

	Dedup *time.Duration `name:"dedup" placeholder:"WINDOW" help:"${topic_dedup} 0 turns that off."`
	question
}

// Validate is called by the parser, so what it rejects is a usage error.
func (c *topicAlterCmd) Validate() error {
	if c.Dedup != nil && *c.Dedup != 0 && (*c.Dedup < time.Second || *c.Dedup > feature.IDWindowMax) {
		return errors.New("--dedup is 0, or a time from 1s to 3650d")
	}
	return nil
}

// Run makes the changes and says what was done.
func (c *topicAlterCmd) Run(io streams) (err error) {
	defer c.finish(io, &err)
	settings, err := pairs(c.Set)
	if err != nil {
		return fmt.Errorf("--set: %w", err)
	}
	if c.Dedup != nil {
		if _, set := settings[idWindowSetting]; set || slices.Contains(c.Unset, idWindowSetting) {
			return errors.New("--dedup sets " + idWindowSetting + "; leave it out of --set and --unset")
		}
		settings[idWindowSetting] = strconv.FormatInt(c.Dedup.Milliseconds(), 10)
	}
	var changes []kadm.AlterConfig
	for name, value := range settings {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: kadm.StringPtr(value)})
	}
	for _, name := range c.Unset {
		changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name})
	}
	if len(changes) == 0 && c.Partitions == 0 {
		return errors.New("nothing to change: give --set, --unset, --dedup or --partitions")
	}
	slices.SortFunc(changes, func(a, b kadm.AlterConfig) int { return strings.Compare(a.Name, b.Name) })

	change := confirm.Change{Source: kmsg.ConfigSourceDynamicTopicConfig, Values: map[string]*string{}}
	for _, op := range changes {
		change.Values[op.Name] = op.Value
	}
	if err := c.ask(io, &c.clientFlags, exposedByChange(&c.clientFlags, change, &c.Name)); err != nil {
		return err
	}
	window, err := c.warnOfWindow(io, change)
	if err != nil {
		return err
	}

	if len(changes) > 0 {
		err := c.withClient(func(ctx context.Context, cl *kgo.Client) error {
			if err := c.alterSettings(ctx, cl, changes); err != nil {
				return err
			}
			printWarnings(io.err, changedMinISRRisks(ctx, kadm.NewClient(cl), c.Name, settings[minISRSetting]))
			return nil
		})
		if err != nil {
			return err
		}
		if err := c.awaitWindow(io, window); err != nil {
			return err
		}
		c.report(io, c.Name, "changed", "changed %d settings of %s\n", len(changes), c.Name)
	}
	if c.Partitions == 0 {
		return nil
	}

	return c.admin(func(ctx context.Context, adm *kadm.Client) error {
		answers, err := adm.UpdatePartitions(ctx, c.Partitions, c.Name)
		if err != nil {
			return err
		}
		for _, a := range answers.Sorted() {
			if a.Err != nil {
				return fmt.Errorf("alter %s: %w", cell(a.Topic), explain(a.Err, a.ErrMessage))
			}
		}
		c.report(io, c.Name, "grown", "%s has %d partitions\n", c.Name, c.Partitions)
		fmt.Fprintln(io.err, "Consumers may need five minutes to find the new partitions, unless they restart.")
		return nil
	})
}

// alterSettings sends the changes. With --yes, a window of message ids may leave out what only the tier has.
func (c *topicAlterCmd) alterSettings(ctx context.Context, cl *kgo.Client, changes []kadm.AlterConfig) error {
	topic := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: c.Name}
	for _, change := range changes {
		op := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: change.Name, Value: change.Value}
		if change.Op == kadm.DeleteConfig {
			op.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		topic.Configs = append(topic.Configs, op)
	}
	if c.Yes {
		fronttag.Mark(&topic.UnknownTags)
	}

	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = append(req.Resources, topic)
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}

	for _, r := range resp.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return fmt.Errorf("alter %s: %w", cell(c.Name), withSettingsMeant(explain(err, textOf(r.ErrorMessage)), c.Set))
		}
	}
	return nil
}

// topicDeleteCmd deletes topics.
type topicDeleteCmd struct {
	clientFlags
	changeReport
	Names     []string `arg:"" name:"topic"`
	IfPresent bool     `name:"if-exists" help:"A topic that does not exist is no error."`
	DryRun    bool     `name:"dry-run" help:"Only show the offsets and bytes that would go."`
	question
}

// preview deletes nothing.
func (c *topicDeleteCmd) preview(ctx context.Context, adm *kadm.Client, io streams) (errs error) {
	for _, name := range c.Names {
		plan, err := wholeTopic(ctx, c.clientFlags, adm, name)
		if c.IfPresent && isUnknown(err) {
			c.report(io, name, "absent", "%s does not exist\n", cell(name))
			continue
		}
		if err == nil && isProtected(ctx, adm, name) {
			err = protect.Deletion(name)
		}
		if errs = errors.Join(errs, err); err == nil {
			c.report(io, name, "planned", "would delete %s\n", cell(name))
		}
		if c.JSON {
			printGoing(io.err, plan)
		} else {
			printGoing(io.out, plan)
		}
	}
	return errs
}

// Run deletes each topic and says so.
func (c *topicDeleteCmd) Run(io streams) (err error) {
	defer c.finish(io, &err)
	c.Yes = c.Yes || c.DryRun // there is nothing to ask
	if err := c.ask(io, &c.clientFlags, readersOf(c.Names)); err != nil {
		return err
	}

	return c.admin(func(ctx context.Context, adm *kadm.Client) error {
		if c.DryRun {
			return c.preview(ctx, adm, io)
		}
		plans := map[string][]trimStep{}
		listing, cancel := whileListing(ctx)
		defer cancel()
		for _, name := range c.Names {
			plans[name], _ = wholeTopic(listing, c.clientFlags, adm, name) // a topic that cannot be read can be deleted
		}
		answers, err := adm.DeleteTopics(ctx, c.Names...)
		if err != nil {
			return err
		}
		var errs []error
		for _, a := range answers.Sorted() {
			switch {
			case c.IfPresent && isUnknown(a.Err):
				c.report(io, a.Topic, "absent", "%s does not exist\n", cell(a.Topic))
			case a.Err != nil:
				errs = append(errs, fmt.Errorf("delete %s: %w", cell(a.Topic), explain(a.Err, a.ErrMessage)))
			default:
				c.report(io, a.Topic, "deleted", "deleted %s\n", a.Topic)
				printGoing(io.err, plans[a.Topic])
			}
		}
		return errors.Join(errs...)
	})
}

// withPartitions is empty for a user without DescribeConfigs, from whom the broker withholds the number.
func withPartitions(created kadm.CreateTopicResponse) string {
	if created.NumPartitions < 0 {
		return ""
	}
	return fmt.Sprintf(" with %d partitions", created.NumPartitions)
}
