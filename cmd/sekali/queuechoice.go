package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"sekali/internal/cli/advice"
	"sekali/internal/cli/render"
	"sekali/internal/front"
	"sekali/internal/front/queueadmin"
)

// lettersShown bounds the table of a plan.
const lettersShown = 50

// letterChoice is how redrive and dismiss choose among the open letters of a queue.
type letterChoice struct {
	Name       string  `arg:"" name:"queue"`
	Reason     *string `name:"reason" placeholder:"TEXT" help:"${letters_reason}"`
	Key        *string `name:"key" help:"Select only records with this key."`
	Topic      *string `name:"topic" short:"t" help:"Select only records that the queue read from this topic."`
	Partitions []int32 `name:"partition" short:"p" help:"${letters_partition}"`
	Offsets    []int64 `name:"offset" help:"${letters_offset}"`
	Delayed    bool    `name:"delayed" help:"${letters_delayed}"`
	Count      *int    `name:"count" short:"n" help:"Select at most this many records."`

	Same bool `name:"assume-same-topic" help:"${letters_same_topic}"`

	JSON bool `name:"json" help:"Print every selected record as JSON, instead of a table."`

	repeats []string // warnings about the filters that were given more than once
}

// check rejects an empty filter, as from a variable that is not set, which would choose every letter.
func (c *letterChoice) check(parsed *kong.Context) error {
	c.repeats = repeatWarnings(parsed, "key", "reason", "topic")

	emptyReason := c.Reason != nil && *c.Reason == ""
	emptyKey := c.Key != nil && *c.Key == ""
	emptyTopic := c.Topic != nil && *c.Topic == ""
	emptyPartitions := c.Partitions != nil && len(c.Partitions) == 0
	emptyOffsets := c.Offsets != nil && len(c.Offsets) == 0

	switch {
	case emptyReason, emptyKey, emptyTopic, emptyPartitions, emptyOffsets:
		return errors.New("a filter is empty; leave it out to choose all letters")
	case len(c.Offsets) > 0 && len(c.Partitions) != 1:
		return errors.New("--offset needs one --partition")
	case c.Delayed && c.Reason != nil:
		return errors.New("--reason chooses only letters, since a queue does not store why a record backs off")
	case c.Count != nil && *c.Count < 1:
		return errors.New("--count must be at least 1")
	}
	return nil
}

// repeatWarnings has a warning for each of these flags that is given more than once, since the parser keeps only its
// last value. That is no error, because a script may override a filter on purpose.
func repeatWarnings(parsed *kong.Context, names ...string) (warnings []string) {
	given := map[string]int{}
	for _, p := range parsed.Path {
		if p.Flag != nil {
			given[p.Flag.Name]++
		}
	}

	for _, name := range names {
		if given[name] > 1 {
			warnings = append(warnings, fmt.Sprintf("--%s is given more than once, and only the last counts; "+
				"run the command once for each", name))
		}
	}
	return warnings
}

func (c *letterChoice) hasPlaceOf(l queueadmin.Letter) bool {
	otherTopic := c.Topic != nil && l.Topic != *c.Topic
	otherPartition := c.Partitions != nil && !slices.Contains(c.Partitions, l.Partition)
	otherOffset := c.Offsets != nil && !slices.Contains(c.Offsets, l.Offset)
	otherKind := c.Delayed && l.DueMs == 0
	return !otherTopic && !otherPartition && !otherOffset && !otherKind
}

// apply calls act with the letters that the filters choose, but for --count. Afterwards it fails for an offset that was
// named in vain.
func (c *letterChoice) apply(ctx context.Context, as front.Caller, act func(*queueadmin.Plan) error) error {
	named := c.Key != nil || c.Offsets != nil
	plan, err := queueadmin.List(ctx, as, c.Name, queueadmin.Filter{Reason: textOf(c.Reason), Key: textOf(c.Key),
		Delayed: c.Delayed || named, Place: c.hasPlaceOf})
	if err != nil {
		return err
	}

	if len(plan.Letters) == 0 && (c.Delayed || c.Key != nil) {
		if err := queueadmin.CheckBackoffsListed(ctx, as, c.Name); err != nil {
			return err
		}
	}

	inVain := c.checkOffsets(ctx, as, plan)
	return errors.Join(act(plan), inVain)
}

// checkOffsets returns an error with the state of the first named record that the plan lacks.
func (c *letterChoice) checkOffsets(ctx context.Context, as front.Caller, plan *queueadmin.Plan) error {
	missing := slices.DeleteFunc(slices.Clone(c.Offsets), func(offset int64) bool {
		return slices.ContainsFunc(plan.Letters, func(l queueadmin.Letter) bool { return l.Offset == offset })
	})
	if len(missing) == 0 {
		return nil
	}

	at := front.Position{Topic: textOf(c.Topic), Partition: c.Partitions[0], Offset: missing[0]}
	state, err := queueadmin.Explain(ctx, as, c.Name, at)
	if err != nil {
		return err
	}

	if len(missing) > 1 {
		state += fmt.Sprintf("; the offsets %v were left out too", missing[1:])
	}
	return fmt.Errorf("offset %d of partition %d was left out, because it %s", at.Offset, at.Partition, state)
}

// limit applies --count.
func (c *letterChoice) limit(plan *queueadmin.Plan) {
	if c.Count != nil && len(plan.Letters) > *c.Count {
		plan.Letters = plan.Letters[:*c.Count]
		plan.More = true
	}
}

func (c *letterChoice) print(io streams, plan *queueadmin.Plan) error {
	if c.JSON {
		return printJSON(io.out, plan)
	}

	shown := plan.Letters[:min(len(plan.Letters), lettersShown)]
	err := printLetters(io, shown)

	unproven := 0
	for _, l := range plan.Letters {
		if l.Unproven {
			unproven++
		}
	}

	note := func(n int, text string) {
		if n > 0 {
			fmt.Fprintf(io.err, "%s: %d\n", text, n)
		}
	}
	note(len(plan.Letters)-len(shown), "Further records, which --json lists")
	note(unproven, "Letters from below feature level 6, whose reasons may be those of a deleted topic with the same "+
		"name, and which --json marks as unproven")
	if plan.OldClosed {
		fmt.Fprintln(io.err, "Closed letters are left out. Among them may be some that are older than feature level 5, or "+
			"that lost their originals under 0.4.0.")
	} else if plan.Closed+plan.Expired > 0 && !c.Delayed {
		fmt.Fprintln(io.err, "Closed letters are left out, although the dead-letter topic keeps their records.")
	}
	return err
}

// printLetters prints a table, which has a column of keys if any letter has one.
func printLetters(io streams, letters []queueadmin.Letter) error {
	heads := []string{"TOPIC", "PARTITION", "OFFSET", "DELIVERIES", "REASON"}
	if slices.ContainsFunc(letters, func(l queueadmin.Letter) bool { return l.Key != "" }) {
		heads = append(heads, "KEY")
	}

	var rows [][]string
	var long longReasons
	for _, l := range letters {
		l.Reason = long.cell(l.Topic, l.Partition, l.Offset, l.Reason)
		if l.DueMs != 0 {
			l.Reason = "(backs off until " + queueadmin.TimeText(l.DueMs) + ") " + l.Reason
		}
		if l.Parked {
			l.Reason = "(parked) " + l.Reason
		}
		if l.Gone {
			l.Reason = "(original gone) " + l.Reason
		}

		row := []string{l.Topic, fmt.Sprint(l.Partition), known(l.Offset), fmt.Sprint(l.Count), strings.TrimSpace(l.Reason),
			render.Cell(orDash(string(l.Key)))}
		rows = append(rows, row[:len(heads)])
	}

	err := render.UncutTable(advice.Verbatim(io.out), heads, rows)
	long.print(io)
	return err
}
