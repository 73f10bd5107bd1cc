package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
)

// topicMoveCmd gives partitions other replicas.
type topicMoveCmd struct {
	clientFlags
	topicPart
	To     []int32 `name:"to" aliases:"replicas" placeholder:"ID" help:"${move_to}"`
	Cancel bool    `name:"cancel" help:"Cancel the moves in progress."`
	planFlags
}

// moveStep is a line of topic move.
type moveStep struct {
	planStep
	From []int32 `json:"from"`
	To   []int32 `json:"to"`
}

// Validate is called by the parser, so what it rejects is a usage error.
func (c *topicMoveCmd) Validate() error {
	if c.Cancel == (len(c.To) > 0) {
		return errors.New("give either --to, such as --to 1,2,4, or --cancel")
	}
	if len(slices.Compact(slices.Sorted(slices.Values(c.To)))) < len(c.To) {
		return errors.New("--to names a node twice")
	}
	return nil
}

// Run returns when the moves have begun.
func (c *topicMoveCmd) Run(io streams) error {
	return c.admin(func(ctx context.Context, adm *kadm.Client) error {
		plan, err := c.plan(ctx, adm)
		if err != nil {
			return err
		}
		if c.Partitions != nil && movesAsOne(ctx, adm, c.Name) {
			printWarnings(io.err, []string{"with sekali.dedup.scope=topic, partitions only move together; leave out -p"})
		}

		done := "canceled"
		if !c.Cancel {
			done = "started"
			if slices.ContainsFunc(plan, func(s moveStep) bool { return len(s.To) < len(s.From) }) {
				printWarnings(io.err, []string{"this leaves only " + counted(len(c.To), "copy", "copies") +
					": --to is the whole list of replicas"})
			}
		}

		if c.Execute {
			if err = c.begin(ctx, adm, plan); deniedWhole(err) {
				return explain(err, "this needs Alter on the cluster; nothing was changed")
			}
		}

		var rows [][]string
		for _, s := range plan {
			rows = append(rows, s.row(done, nodesCell(s.From), nodesCell(s.To)))
		}
		err = errors.Join(c.show(io, plan, []string{"TOPIC", "PARTITION", "FROM", "TO", "RESULT"}, rows), err)
		if err == nil && c.Execute && !c.Cancel {
			fmt.Fprintln(io.err, "For the progress, see: sekali cluster status")
		}
		return err
	})
}

func (c *topicMoveCmd) plan(ctx context.Context, adm *kadm.Client) (plan []moveStep, _ error) {
	t, err := c.find(ctx, adm)
	if err != nil {
		return nil, err
	}
	if c.Cancel {
		return planCancel(ctx, adm, t)
	}

	brokers, err := adm.ListBrokers(ctx)
	if err != nil {
		return nil, err
	}
	live := brokers.NodeIDs()
	for _, p := range t.Partitions.Sorted() {
		for _, id := range c.To {
			if !slices.Contains(live, id) && !slices.Contains(p.Replicas, id) {
				return nil, fmt.Errorf("node %d is unknown or down; the live nodes are %s", id, joinInts(live))
			}
		}
		plan = append(plan, moveStep{planStep{Topic: c.Name, Partition: p.Partition}, p.Replicas, c.To})
	}
	return plan, nil
}

// movesAsOne reports whether the topic's partitions share their message ids, as far as its settings may be read.
func movesAsOne(ctx context.Context, adm *kadm.Client, topic string) bool {
	configs, _ := adm.DescribeTopicConfigs(ctx, topic)
	own, _ := configs.On(topic, nil)
	values := map[string]string{}
	for _, s := range own.Configs {
		values[s.Key] = s.MaybeValue()
	}
	return cmp.Or(values[idWindowSetting], "0") != "0" && values["sekali.dedup.scope"] != "partition"
}

func planCancel(ctx context.Context, adm *kadm.Client, t kadm.TopicDetail) (plan []moveStep, _ error) {
	moves, err := adm.ListPartitionReassignments(ctx, kadm.TopicDetails{t.Topic: t}.TopicsSet())
	for _, m := range moves.Sorted() {
		old := slices.DeleteFunc(slices.Clone(m.Replicas), func(id int32) bool {
			return slices.Contains(m.AddingReplicas, id)
		})
		plan = append(plan, moveStep{planStep{Topic: t.Topic, Partition: m.Partition}, m.Replicas, old})
	}
	if err == nil && len(plan) == 0 {
		err = errors.New("none of these partitions is moving")
	}
	return plan, err
}

// begin sends one request, as the partitions of a topic that share their message ids need.
func (c *topicMoveCmd) begin(ctx context.Context, adm *kadm.Client, plan []moveStep) error {
	var req kadm.AlterPartitionAssignmentsReq
	for _, s := range plan {
		req.Assign(s.Topic, s.Partition, c.To) // no replicas: cancel
	}

	results, err := adm.AlterPartitionAssignments(ctx, req)
	for i, s := range plan {
		r, ok := results[s.Topic][s.Partition]
		err = errors.Join(err, plan[i].settle(ok, explain(r.Err, r.ErrMessage)))
	}
	return err
}
