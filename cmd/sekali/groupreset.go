package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"sekali/internal/base/shell"
	"sekali/internal/cli/consume"
	"sekali/internal/share"

	"github.com/alecthomas/kong"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// groupResetCmd sets committed offsets.
type groupResetCmd struct {
	clientFlags
	Group      string        `arg:"" name:"group"`
	Topics     []string      `name:"topic" short:"t" sep:"none" placeholder:"TOPIC[:0,1,...]" help:"${reset_topic}"`
	AllTopics  bool          `name:"all-topics" help:"All partitions for which the group has committed."`
	ToEarliest bool          `name:"to-earliest" xor:"to" help:"To the first record kept."`
	ToLatest   bool          `name:"to-latest" xor:"to" help:"To the end."`
	ToOffset   *int64        `name:"to-offset" xor:"to" help:"To this offset."`
	ShiftBy    *int64        `name:"shift-by" xor:"to" help:"By so many; back: --shift-by=-N."`
	ToDatetime string        `name:"to-datetime" xor:"to" placeholder:"TIME" help:"${reset_time}"`
	ByDuration time.Duration `name:"by-duration" xor:"to" help:"${reset_duration}"`
	Queue      bool          `name:"queue" help:"If the group does not exist, create it as a queue."`
	Execute    bool          `name:"execute" xor:"do" help:"Do it."`
	DryRun     bool          `name:"dry-run" xor:"do" help:"Only show what --execute would do; the default."`
	JSON       bool          `name:"json" help:"JSON instead of a table."`
}

// resetOffset is a line of group reset-offsets. Committed is -1 where nothing was.
type resetOffset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed_offset"`
	New       int64  `json:"new_offset"`
	Note      string `json:"note,omitempty"`
}

const resetTargets = "--to-earliest, --to-latest, --to-offset, --shift-by, --to-datetime or --by-duration"

// Help is shown below the command's summary.
func (*groupResetCmd) Help() string {
	return "Give --topic or --all-topics, and one of " + resetTargets + ". A group that does not exist is created."
}

// Validate demands a target. The parser's own check would print all of them in the usage line.
func (*groupResetCmd) Validate(parsed *kong.Context) error {
	for _, p := range parsed.Path {
		if p.Flag != nil && slices.Contains(p.Flag.Xor, "to") {
			return nil
		}
	}
	return errors.New("missing flags: " + resetTargets)
}

// Run shows the new offsets, and with --execute commits them.
func (c *groupResetCmd) Run(io streams) error {
	if c.AllTopics == (len(c.Topics) > 0) {
		return errors.New("name the partitions by --topic, or all that the group has committed by --all-topics")
	}
	if c.ByDuration < 0 {
		return errors.New("--by-duration is negative: it is how long ago")
	}
	return c.adminAndClient(func(ctx context.Context, adm *kadm.Client, cl *kgo.Client) error {
		exists, err := c.idle(ctx, cl)
		if err != nil {
			return err
		}
		plan, err := c.plan(ctx, adm)
		if err != nil {
			return err
		}
		printWarnings(io.err, c.groupEffects(exists))
		printWarnings(io.err, resetEffects(plan))
		if c.Execute {
			offsets := kadm.Offsets{}
			for _, r := range plan {
				offsets.AddOffset(r.Topic, r.Partition, r.New, -1)
			}
			if c.Queue {
				err = resetQueue(ctx, adm, c.Group, offsets)
			} else {
				err = adm.CommitAllOffsets(ctx, c.Group, offsets)
			}
			if err != nil {
				return fmt.Errorf("reset %s: %w", cell(c.Group), err)
			}
		}
		if err := c.print(io, plan); err != nil {
			return err
		}
		if !c.Execute {
			warnIfInUse(ctx, io, cl, c.Group)
			fmt.Fprintln(io.err, "Nothing was changed; to do it, add --execute.")
		}
		return nil
	})
}

// groupEffects says what a reset does to the group as a whole. After a typo in its name, that is to create another.
func (c *groupResetCmd) groupEffects(exists bool) []string {
	switch {
	case c.Queue && exists:
		return []string{"the queue delivers every record from the new offsets on, also those that are done"}
	case c.Queue:
		return []string{fmt.Sprintf("there is no queue %s, so the reset creates it; it delivers every record from the new "+
			"offsets on, also those that another queue has finished; see: sekali queue list", cell(c.Group))}
	case !exists:
		return []string{fmt.Sprintf("there is no group %s, so the reset creates it; see: sekali group list", cell(c.Group))}
	}
	return nil
}

// resetEffects names the offsets that a reset makes the group skip or repeat.
func resetEffects(plan []resetOffset) (lines []string) {
	for _, r := range plan {
		if r.Committed < 0 || r.New == r.Committed {
			continue
		}
		verb := "skips"
		if r.New < r.Committed {
			verb = "repeats"
		}
		lines = append(lines, fmt.Sprintf("%s-%d: the group %s offsets %d to %d", cell(r.Topic), r.Partition, verb,
			min(r.Committed, r.New), max(r.Committed, r.New)-1))
	}
	return lines
}

func (c *groupResetCmd) print(io streams, plan []resetOffset) error {
	if c.JSON {
		return printJSON(io.out, plan)
	}
	var rows [][]string
	for _, r := range plan {
		rows = append(rows, []string{c.Group, r.Topic, strconv.Itoa(int(r.Partition)), known(r.Committed),
			strconv.FormatInt(r.New, 10), r.Note})
	}
	return printTable(io.out, []string{"GROUP", "TOPIC", "PARTITION", "COMMITTED", "NEW-OFFSET", "NOTE"}, rows)
}

// idle refuses a group with members: their next commits would overwrite what is set here. It sets c.Queue.
// A queue's coordinator decides by itself, since it can wait for a worker that has just stopped.
func (c *groupResetCmd) idle(ctx context.Context, cl *kgo.Client) (exists bool, _ error) {
	listed, err := groupQuery{names: []string{c.Group}}.list(ctx, cl)
	if err != nil {
		return false, err
	}
	g, exists := listed[c.Group]
	if exists && c.Queue && g.GroupType != share.Type {
		return true, fmt.Errorf("%s is a consumer group; leave out --queue", cell(c.Group))
	}
	if c.Queue = c.Queue || g.GroupType == share.Type; exists && !c.Queue && g.State != "Empty" {
		return true, fmt.Errorf("%s is %s: offsets can be set only while it has no members; %s; "+
			"see: %s", cell(c.Group), g.State, stopMembers, shell.Command("sekali group describe", c.Group))
	}
	return exists, nil
}

// plan computes the new offset of each partition.
func (c *groupResetCmd) plan(ctx context.Context, adm *kadm.Client) ([]resetOffset, error) {
	committed, err := groupOffsets(ctx, adm, c.Group, c.Queue)
	if err != nil {
		return nil, err
	}
	set, err := c.partitions(ctx, adm, committed)
	if err != nil {
		return nil, err
	}
	if len(set) == 0 {
		return nil, fmt.Errorf("%s has committed nothing; name partitions by --topic", cell(c.Group))
	}
	wanted, err := c.wanted(ctx, adm, set, committed)
	if err != nil {
		return nil, err
	}
	starts, err := adm.ListStartOffsets(ctx, set.Topics()...)
	if err != nil {
		return nil, err
	}
	ends, err := adm.ListEndOffsets(ctx, set.Topics()...)
	if err != nil {
		return nil, err
	}
	var plan []resetOffset
	for _, t := range set.Sorted() {
		for _, p := range t.Partitions {
			r := resetOffset{Topic: t.Topic, Partition: p, Committed: -1}
			if o, ok := committed.Lookup(t.Topic, p); ok {
				r.Committed = o.At
			}
			start, end, err := rangeOf(starts, ends, t.Topic, p)
			if err != nil {
				return nil, err
			}
			if r.New, err = wanted(t.Topic, p, start, end); err != nil {
				return nil, err
			}
			switch {
			case r.New < start:
				r.New, r.Note = start, "raised to the first record kept"
			case r.New > end:
				r.New, r.Note = end, "lowered to the end"
			}
			plan = append(plan, r)
		}
	}
	return plan, nil
}

func rangeOf(starts, ends kadm.ListedOffsets, name string, partition int32) (start, end int64, err error) {
	s, ok := starts.Lookup(name, partition)
	e, also := ends.Lookup(name, partition)
	if !ok || !also {
		return 0, 0, fmt.Errorf("%s-%d: no such partition; see: sekali topic list", name, partition)
	}
	if err := errors.Join(s.Err, e.Err); err != nil {
		return 0, 0, fmt.Errorf("%s-%d: %w", name, partition, err)
	}
	return s.Offset, e.Offset, nil
}

// partitions are those that are named, or that the group has committed.
func (c *groupResetCmd) partitions(ctx context.Context, adm *kadm.Client,
	committed kadm.OffsetResponses) (kadm.TopicsSet, error) {
	set := kadm.TopicsSet{}
	committed.Each(func(o kadm.OffsetResponse) {
		if c.AllTopics {
			set.Add(o.Topic, o.Partition)
		}
	})
	return addNamedPartitions(ctx, adm, set, c.Topics)
}

// addNamedPartitions adds to set what words of the form TOPIC[:0,1,...] name.
func addNamedPartitions(ctx context.Context, adm *kadm.Client, set kadm.TopicsSet, words []string) (
	kadm.TopicsSet, error) {
	for _, word := range words {
		name, list, some := strings.Cut(word, ":")
		if !some {
			details, err := adm.ListTopics(ctx, name)
			if err != nil {
				return nil, err
			}
			if t := details[name]; t.Err != nil {
				return nil, fmt.Errorf("%s: %w", cell(name), explain(t.Err, ""))
			}
			set.Add(name, details[name].Partitions.Numbers()...)
			continue
		}
		for n := range strings.SplitSeq(list, ",") {
			p, err := strconv.ParseInt(n, 10, 32)
			if err != nil || p < 0 {
				return nil, fmt.Errorf("--topic %s: %q is not the number of a partition", word, n)
			}
			set.Add(name, int32(p))
		}
	}
	return set, nil
}

// wanted is how the flags turn a partition with records from start to end (exclusive) into an offset, before it is held
// against what there is.
func (c *groupResetCmd) wanted(ctx context.Context, adm *kadm.Client, set kadm.TopicsSet,
	committed kadm.OffsetResponses) (func(name string, partition int32, start, end int64) (int64, error), error) {
	at := func(fn func(start, end int64) int64) func(string, int32, int64, int64) (int64, error) {
		return func(_ string, _ int32, start, end int64) (int64, error) { return fn(start, end), nil }
	}
	switch {
	case c.ToEarliest:
		return at(func(start, _ int64) int64 { return start }), nil
	case c.ToLatest:
		return at(func(_, end int64) int64 { return end }), nil
	case c.ToOffset != nil:
		return at(func(_, _ int64) int64 { return *c.ToOffset }), nil
	case c.ShiftBy != nil:
		return func(name string, partition int32, _, _ int64) (int64, error) {
			o, ok := committed.Lookup(name, partition)
			if !ok || o.At < 0 {
				return 0, fmt.Errorf("%s-%d: nothing is committed that could be shifted; use another --to-...", name, partition)
			}
			if by := *c.ShiftBy; by <= math.MaxInt64-o.At { // o.At is not negative: back, it cannot fall too far
				return o.At + by, nil
			}
			return math.MaxInt64, nil
		}, nil
	}
	when := time.Now().Add(-c.ByDuration)
	if c.ToDatetime != "" {
		var err error
		if when, err = consume.ParseTime(c.ToDatetime); err != nil {
			return nil, fmt.Errorf("--to-datetime %s is %w", cell(c.ToDatetime), err)
		}
	}
	// On the wire a negative time means something else: -1 is the end of the log.
	found, err := adm.ListOffsetsAfterMilli(ctx, max(when.UnixMilli(), 0), set.Topics()...)
	if err != nil {
		return nil, err
	}
	return func(name string, partition int32, _, end int64) (int64, error) {
		switch o, ok := found.Lookup(name, partition); {
		case !ok:
			return 0, fmt.Errorf("%s-%d: the broker did not look up that time", name, partition)
		case o.Err != nil:
			return 0, fmt.Errorf("%s-%d: looking up that time: %w", name, partition, o.Err)
		case o.Offset >= 0:
			return o.Offset, nil
		}
		return end, nil
	}, nil
}
