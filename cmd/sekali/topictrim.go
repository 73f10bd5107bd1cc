package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"sekali/internal/cli/confirm"
	"sekali/internal/cli/consume"
	"sekali/internal/protect"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// topicPart names a topic, or some of its partitions.
type topicPart struct {
	Name       string  `arg:"" name:"topic"`
	Partitions []int32 `name:"partition" short:"p" placeholder:"N" help:"Only these partitions; by default all."`
}

// find returns the topic with only those partitions.
func (c *topicPart) find(ctx context.Context, adm *kadm.Client) (kadm.TopicDetail, error) {
	emptyList := c.Partitions != nil && len(c.Partitions) == 0
	if c.Name == "" || emptyList { // as from a variable that is not set
		return kadm.TopicDetail{}, errors.New("the topic or --partition is empty")
	}

	topics, err := adm.ListTopicsWithInternal(ctx, c.Name)
	t := topics[c.Name]
	if err = cmp.Or(err, explain(t.Err, "")); err != nil {
		return t, fmt.Errorf("%s: %w", cell(c.Name), err)
	}

	for _, n := range c.Partitions {
		if _, ok := t.Partitions[n]; !ok {
			return t, fmt.Errorf("%s has the partitions 0 to %d, not %d", c.Name, len(t.Partitions)-1, n)
		}
	}
	for n := range t.Partitions {
		if c.Partitions != nil && !slices.Contains(c.Partitions, n) {
			delete(t.Partitions, n)
		}
	}
	return t, nil
}

// topicTrimCmd deletes the oldest records of partitions.
type topicTrimCmd struct {
	clientFlags
	topicPart
	Before string `name:"before" required:"" placeholder:"OFFSET" help:"${trim_before}"`
	planFlags
	question

	shown map[confirm.Partition]confirm.Going // what the question was about; nil if none was due
}

// trimStep is a line of topic trim.
type trimStep struct {
	planStep
	Start    int64 `json:"log_start_offset"`
	NewStart int64 `json:"new_log_start_offset"`
	End      int64 `json:"high_watermark"`
	Bytes    int64 `json:"bytes"` // about so many go; -1: unknown
}

// Validate is called by the parser, so what it rejects is a usage error.
func (c *topicTrimCmd) Validate() error {
	_, noOffset := strconv.ParseUint(c.Before, 10, 63)
	if _, noTime := consume.ParseTime(c.Before); noOffset != nil && noTime != nil && c.Before != "end" {
		return errors.New("--before needs an offset, a time such as 2026-01-31T12:00:00Z, or end")
	}
	return nil
}

// Run deletes nothing unless the plan is valid for every partition.
func (c *topicTrimCmd) Run(io streams) error {
	if c.Execute && c.asks(io) {
		if err := c.ask(io, &c.clientFlags, c.survey); err != nil {
			return err
		}
	} else {
		if err := survey(c.survey).tell(io, &c.clientFlags); err != nil {
			return err
		}
		c.shown = nil // nobody has agreed to these offsets, so they do not limit the plan
	}

	return c.admin(func(ctx context.Context, adm *kadm.Client) error {
		t, err := c.find(ctx, adm)
		if err != nil {
			return err
		}
		if err := checkTrimmable(ctx, adm, io, t); err != nil {
			return err
		}

		plan, err := c.plan(ctx, adm, t)
		if err != nil {
			return err
		}
		if err := c.limit(ctx, adm, plan); err != nil {
			return err
		}
		sizes := topicBytes(ctx, c.clientFlags, adm, c.Name)
		for i := range plan {
			plan[i].estimate(sizes)
		}

		if c.Execute {
			err = trimPartitions(ctx, adm, plan)
		}
		printGoing(io.err, plan)
		noteOpenLetters(io, &c.clientFlags, c.Name)

		var rows [][]string
		for _, s := range plan {
			rows = append(rows, s.row("trimmed", known(s.Start), known(s.NewStart), known(s.End)))
		}
		head := []string{"TOPIC", "PARTITION", "LOG-START", "NEW-LOG-START", "HIGH-WATERMARK", "RESULT"}
		return errors.Join(c.show(io, plan, head, rows), err)
	})
}

// survey finds the unfinished records of the plan. Without a valid plan the trim deletes nothing, and Run says why.
func (c *topicTrimCmd) survey(ctx context.Context, adm *kadm.Client, cl *kgo.Client) ([]string, error) {
	c.shown = map[confirm.Partition]confirm.Going{}
	t, err := c.find(ctx, adm)
	var plan []trimStep
	if err == nil {
		plan, _ = c.plan(ctx, adm, t)
	}

	for _, s := range plan {
		c.shown[confirm.Partition{Topic: s.Topic, Number: s.Partition}] = confirm.Going{From: s.Start, Before: s.NewStart}
	}
	if isProtected(ctx, adm, c.Name) {
		return nil, nil
	}
	return unfinishedIn(ctx, cl, c.shown)
}

// limit keeps the records that have arrived since the question. It rejects the plan for a protected topic here, because
// the broker's response has no room for the reason.
func (c *topicTrimCmd) limit(ctx context.Context, adm *kadm.Client, plan []trimStep) error {
	protected := isProtected(ctx, adm, c.Name)
	for i, s := range plan {
		if protected && s.NewStart > s.Start {
			return protect.Trim(s.Topic, s.Partition, s.NewStart)
		}
		if c.shown == nil {
			continue
		}

		shown, ok := c.shown[confirm.Partition{Topic: s.Topic, Number: s.Partition}]
		if !ok {
			return fmt.Errorf("%s has changed meanwhile; nothing was deleted. Run the command again", s.Topic)
		}
		plan[i].NewStart = max(s.Start, min(s.NewStart, shown.Before))
	}
	return nil
}

// checkTrimmable lets a dry run fail where the broker would, as far as the topic's settings may be read.
func checkTrimmable(ctx context.Context, adm *kadm.Client, io streams, t kadm.TopicDetail) error {
	if t.IsInternal {
		return fmt.Errorf("%s is internal and cannot be trimmed", t.Topic)
	}

	configs, _ := adm.DescribeTopicConfigs(ctx, t.Topic)
	own, _ := configs.On(t.Topic, nil)
	for _, s := range own.Configs {
		switch value := s.MaybeValue(); {
		case s.Key == "cleanup.policy" && value != "" && !strings.Contains(value, "delete"):
			return fmt.Errorf("%s cannot be trimmed: its cleanup.policy is %s, without delete", t.Topic, value)
		case s.Key == idWindowSetting && value != "0":
			printWarnings(io.err, []string{"the message ids of deleted records are forgotten, so a repeat is stored again"})
		}
	}
	return nil
}

func (c *topicTrimCmd) plan(ctx context.Context, adm *kadm.Client, t kadm.TopicDetail) (plan []trimStep, _ error) {
	for _, p := range t.Partitions.Sorted() {
		if p.Leader < 0 {
			return nil, fmt.Errorf("%s-%d has no leader; nothing was deleted. Name other partitions with -p, "+
				"or see: sekali cluster status", c.Name, p.Partition)
		}
	}

	// A failure counts only if it concerns a partition of the plan.
	starts, startErr := adm.ListStartOffsets(ctx, c.Name)
	ends, endErr := adm.ListEndOffsets(ctx, c.Name)
	targets, timeErr := ends, error(nil)
	if at, err := consume.ParseTime(c.Before); err == nil {
		targets, timeErr = adm.ListOffsetsAfterMilli(ctx, max(at.UnixMilli(), 0), c.Name)
	}
	stables, stableErr := adm.ListCommittedOffsets(ctx, c.Name) // last, so that only a transaction keeps it lower

	for _, p := range t.Partitions.Sorted() {
		start, end, err := rangeOf(starts, ends, c.Name, p.Partition)
		target, stable, other := rangeOf(targets, stables, c.Name, p.Partition)
		if err != nil || other != nil {
			return nil, cmp.Or(startErr, endErr, timeErr, stableErr, err, other)
		}

		target = min(target, end) // what has arrived since the search by time stays
		if offset, err := strconv.ParseInt(c.Before, 10, 64); err == nil {
			target = offset
		}
		switch {
		case target > end:
			return nil, fmt.Errorf("%s-%d ends at offset %d, before %d; nothing was deleted. Name partitions with -p, "+
				"or delete all records with --before end", c.Name, p.Partition, end, target)
		case target > max(stable, start):
			return nil, fmt.Errorf("%s-%d has an open transaction from offset %d, which would lose records; nothing was "+
				"deleted. Trim up to there, or see: sekali txn list --state Ongoing", c.Name, p.Partition, stable)
		}
		plan = append(plan, trimStep{planStep: planStep{Topic: c.Name, Partition: p.Partition}, Start: start,
			NewStart: max(start, target), End: end})
	}
	return plan, nil
}

func trimPartitions(ctx context.Context, adm *kadm.Client, plan []trimStep) error {
	offsets := kadm.Offsets{}
	for _, s := range plan {
		offsets.AddOffset(s.Topic, s.Partition, s.NewStart, -1)
	}

	results, err := adm.DeleteRecords(ctx, offsets)
	err = unwrapShards(err)
	for i, s := range plan {
		r, ok := results.Lookup(s.Topic, s.Partition)
		err = errors.Join(err, plan[i].settle(ok, r.Err))
	}
	return err
}
