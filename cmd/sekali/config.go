package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"sekali/internal/broker/settings"
	"sekali/internal/cli/confirm"
	"sekali/internal/cli/failfast"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// configCmd groups the commands for the settings of running nodes.
type configCmd struct {
	List  configListCmd  `cmd:"" aliases:"ls,get" help:"Show the settings in force, and their sources."`
	Set   configSetCmd   `cmd:"" help:"Change settings of all nodes, one node or a topic, without a restart."`
	Unset configUnsetCmd `cmd:"" help:"Remove what set has stored, so that the next source applies."`

	Accept configAcceptCmd `cmd:"" help:"Let a default take effect that keeps less than the recorded value."`
}

// configScope says whose settings are meant; by default those of all nodes.
type configScope struct {
	clientFlags
	Node  *int32  `name:"node" xor:"scope" placeholder:"ID" help:"This node instead of all."`
	Topic *string `name:"topic" short:"t" xor:"scope" help:"This topic instead of the nodes."`
}

// settingInForce is a line of config list. Nodes that agree share one. Value is nil if it is unset or secret.
type settingInForce struct {
	Name   string  `json:"name"`
	Value  *string `json:"value"`
	Source string  `json:"source"`
	Live   bool    `json:"live"`
	Secret bool    `json:"secret,omitempty"`
	Nodes  []int32 `json:"nodes,omitempty"`
}

var settingSources = map[kmsg.ConfigSource]string{
	kmsg.ConfigSourceDynamicTopicConfig: "topic", kmsg.ConfigSourceDynamicBrokerConfig: "node",
	kmsg.ConfigSourceDynamicDefaultBrokerConfig: "cluster", kmsg.ConfigSourceStaticBrokerConfig: "startup",
}

// nodes returns the live nodes of the scope.
func (c *configScope) nodes(ctx context.Context, cl *kgo.Client) ([]int32, error) {
	brokers, err := kadm.NewClient(cl).ListBrokers(ctx)
	if err != nil || c.Node == nil {
		return brokers.NodeIDs(), err
	}
	if !slices.Contains(brokers.NodeIDs(), *c.Node) {
		return nil, fmt.Errorf("node %d is unknown or down; the live nodes are %s", *c.Node, joinInts(brokers.NodeIDs()))
	}
	return []int32{*c.Node}, nil
}

// inForce returns the settings by name. A node that fails is named in the error, beside the settings of the others.
func (c *configScope) inForce(ctx context.Context, cl *kgo.Client) ([]settingInForce, error) {
	return c.inForceVia(ctx, cl, func(id int32) kmsg.Requestor { return failfast.Node(cl, id) })
}

// inForceVia is inForce with a choice of how each node is asked.
func (c *configScope) inForceVia(ctx context.Context, cl *kgo.Client, node func(id int32) kmsg.Requestor) (
	[]settingInForce, error) {
	if c.Topic != nil {
		return describeSettings(ctx, cl, kmsg.ConfigResourceTypeTopic, *c.Topic)
	}
	nodes, failed := c.nodes(ctx, cl)
	all := []settingInForce{}
	own, errs := make([][]settingInForce, len(nodes)), make([]error, len(nodes))
	var asked sync.WaitGroup // all at once, so that a stalled node does not use up the others' time
	for i, id := range nodes {
		asked.Go(func() {
			own[i], errs[i] = describeSettings(ctx, node(id), kmsg.ConfigResourceTypeBroker, fmt.Sprint(id))
		})
	}
	asked.Wait()
	for i, id := range nodes {
		if err := errs[i]; err != nil {
			failed = errors.Join(failed, fmt.Errorf("node %d: %w", id, err))
		}
		for _, s := range own[i] {
			at := slices.IndexFunc(all, func(o settingInForce) bool {
				return o.Name == s.Name && o.Source == s.Source && textOf(o.Value) == textOf(s.Value)
			})
			if at < 0 {
				at, all = len(all), append(all, s)
			}
			all[at].Nodes = append(all[at].Nodes, id)
		}
	}
	slices.SortStableFunc(all, bySettingName)
	return all, failed
}

func bySettingName(a, b settingInForce) int { return strings.Compare(a.Name, b.Name) }

func describeSettings(ctx context.Context, via kmsg.Requestor, kind kmsg.ConfigResourceType, name string) (
	all []settingInForce, _ error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}}
	resp, err := req.RequestWith(ctx, via)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return nil, explain(err, textOf(r.ErrorMessage))
		}
		for _, s := range r.Configs {
			all = append(all, settingInForce{Name: s.Name, Value: s.Value, Live: !s.ReadOnly, Secret: s.IsSensitive,
				Source: cmp.Or(settingSources[s.Source], "default")})
		}
	}
	slices.SortFunc(all, bySettingName)
	return all, nil
}

func printSettings(io streams, all []settingInForce, withNodes bool) error {
	head, rows := []string{"SETTING", "SOURCE", "VALUE"}, [][]string{}
	if withNodes {
		head = slices.Insert(head, 2, "LIVE", "NODES")
	}
	for _, s := range all {
		row := []string{s.Name, s.Source, orDash(textOf(s.Value))}
		if s.Secret {
			row[2] = settings.Hidden
		}
		if withNodes {
			row = slices.Insert(row, 2, map[bool]string{true: "yes", false: "no"}[s.Live], joinInts(s.Nodes))
		}
		rows = append(rows, row)
	}
	return printTable(io.out, head, rows)
}

type configListCmd struct {
	configScope
	Names   []string `arg:"" optional:"" name:"name" help:"Only these settings; a part of a name finds all that have it."`
	Changed bool     `name:"changed" help:"Leave out the defaults."`
	JSON    bool     `name:"json" help:"JSON instead of a table."`
}

// Run prints the settings. A name that matches none is an error.
func (c *configListCmd) Run(io streams) error {
	return c.withClient(func(ctx context.Context, cl *kgo.Client) error {
		all, err := c.inForce(ctx, cl)
		if len(all) == 0 && err != nil {
			return err
		}
		wanted := map[string]bool{}
		for _, name := range c.Names {
			exact, found := slices.ContainsFunc(all, func(s settingInForce) bool { return s.Name == name }), false
			for _, s := range all {
				if s.Name == name || !exact && strings.Contains(s.Name, name) {
					wanted[s.Name], found = true, true
				}
			}
			if !found {
				err = errors.Join(err, fmt.Errorf("no setting has %q in its name", settings.ShownName(name)))
			}
		}
		all = slices.DeleteFunc(all, func(s settingInForce) bool {
			return len(c.Names) > 0 && !wanted[s.Name] || c.Changed && s.Source == "default"
		})
		if c.JSON {
			return errors.Join(printJSON(io.out, all), err)
		}
		return errors.Join(printSettings(io, all, c.Topic == nil), err)
	})
}

// configChange is what set and unset share.
type configChange struct {
	configScope
	changeReport
	DryRun bool `name:"dry-run" help:"Only check that the change would be accepted."`
	question
}

type configSetCmd struct {
	configChange
	Settings []string `arg:"" name:"name=value" sep:"none" help:"Such as log.retention.ms=30d."`
}

// Run stores all settings or none.
func (c *configSetCmd) Run(io streams) error {
	given, err := pairs(c.Settings)
	if err != nil {
		return err
	}
	var ops []settingOp
	for _, name := range slices.Sorted(maps.Keys(given)) {
		ops = append(ops, settingOp{Name: name, Value: new(given[name])})
	}

	err = c.apply(io, "set", ops)
	if c.Topic != nil {
		return withSettingsMeant(err, c.Settings)
	}
	return err
}

type configUnsetCmd struct {
	configChange
	Names []string `arg:"" name:"name"`
}

// Run removes all settings or none.
func (c *configUnsetCmd) Run(io streams) error {
	var ops []settingOp
	for _, name := range slices.Compact(slices.Sorted(slices.Values(c.Names))) {
		ops = append(ops, settingOp{Name: name, Op: kmsg.IncrementalAlterConfigOpDelete})
	}
	return c.apply(io, "unset", ops)
}

type settingOp = kmsg.IncrementalAlterConfigsRequestResourceConfig

func (c *configChange) apply(io streams, verb string, ops []settingOp) (err error) {
	defer c.finish(io, &err)
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, Configs: ops}
	whose := "all nodes"
	if c.Topic != nil {
		r.ResourceType, r.ResourceName, whose = kmsg.ConfigResourceTypeTopic, *c.Topic, "topic "+cell(*c.Topic)
	} else if c.Node != nil {
		r.ResourceName, whose = fmt.Sprint(*c.Node), fmt.Sprint("node ", *c.Node)
	}
	if c.DryRun {
		verb, c.Yes = "would "+verb, true // there is nothing to ask
	}
	if err := c.ask(io, &c.clientFlags, exposedByChange(&c.clientFlags, c.change(ops), c.Topic)); err != nil {
		return err
	}
	risks := c.windowRisks(ops)

	return c.withClient(func(ctx context.Context, cl *kgo.Client) error {
		warnings, err := c.check(ctx, cl, ops)
		if err != nil {
			return err
		}
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources, req.ValidateOnly = append(req.Resources, r), c.DryRun
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		for _, r := range resp.Resources {
			if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
				return explain(err, textOf(r.ErrorMessage))
			}
		}
		for _, op := range ops {
			c.report(io, op.Name, verb, "%s %s for %s\n", verb, cell(op.Name), whose)
		}
		printWarnings(io.err, append(warnings, risks...))
		return nil
	})
}

// change returns ops as a change at the source of the scope.
func (c *configScope) change(ops []settingOp) confirm.Change {
	change := confirm.Change{Source: kmsg.ConfigSourceDynamicDefaultBrokerConfig, Values: map[string]*string{}}
	switch {
	case c.Topic != nil:
		change.Source = kmsg.ConfigSourceDynamicTopicConfig
	case c.Node != nil:
		change.Source = kmsg.ConfigSourceDynamicBrokerConfig
	}

	for _, op := range ops {
		change.Values[op.Name] = op.Value
	}
	return change
}

// riskySettings let a cluster lose acknowledged records.
var riskySettings = map[string]string{minISRSetting: "1", "unclean.leader.election.enable": "true"}

// check rejects a misspelled name, which a broker might store without effect. It uses whatever settings can be read:
// a change needs neither that permission nor every node.
func (c *configChange) check(ctx context.Context, cl *kgo.Client, ops []settingOp) (warnings []string, _ error) {
	if _, err := c.nodes(ctx, cl); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout/4)
	defer cancel()
	all, _ := c.inForceVia(ctx, cl, func(id int32) kmsg.Requestor { return cl.Broker(int(id)) }) // one attempt each
	for _, op := range ops {
		found := len(all) == 0 || c.Topic != nil || strings.HasPrefix(op.Name, "listener.name.") ||
			unlistedSettings[op.Name]
		for _, s := range all {
			found = found || s.Name == op.Name
			if s.Name == op.Name && s.Source == "node" && c.Node == nil && c.Topic == nil {
				warnings = append(warnings, fmt.Sprintf("node %s keeps its own value; to remove it: "+
					"sekali config unset %s --node %d", joinInts(s.Nodes), cell(s.Name), s.Nodes[0]))
			}
		}
		if !found {
			return nil, fmt.Errorf("nodes have no setting %q; see: sekali config list, or for a topic add --topic",
				settings.ShownName(op.Name))
		}
		if risky, ok := riskySettings[op.Name]; ok && strings.EqualFold(textOf(op.Value), risky) {
			warnings = append(warnings, op.Name+"="+risky+" lets a cluster lose acknowledged records")
		} else if op.Name == minISRSetting && c.Topic != nil {
			warnings = append(warnings, changedMinISRRisks(ctx, kadm.NewClient(cl), *c.Topic, textOf(op.Value))...)
		}
	}
	return append(warnings, unreached(ctx, kadm.NewClient(cl), c.change(ops))...), nil
}

// unlistedSettings exist only at run time, so a broker need not list them until they are set.
var unlistedSettings = map[string]bool{
	"leader.replication.throttled.rate": true, "follower.replication.throttled.rate": true,
}
