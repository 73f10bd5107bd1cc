package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sekali/internal/front"
	"sekali/internal/front/queueadmin"
)

// lettersShown bounds the table of a plan.
const lettersShown = 50

// letterChoice is how redrive and dismiss choose among the open letters of a queue.
type letterChoice struct {
	Name       string  `arg:"" name:"queue"`
	Reason     *string `name:"reason" placeholder:"TEXT" help:"Only letters whose reason contains this."`
	Topic      *string `name:"topic" short:"t" help:"Only originals in this topic."`
	Partitions []int32 `name:"partition" short:"p" help:"Only originals in this partition; may be repeated."`
	Offsets    []int64 `name:"offset" help:"Only the original at this offset of --partition; may be repeated."`
	Count      *int    `name:"count" short:"n" help:"Only so many."`
	JSON       bool    `name:"json" help:"JSON with every letter, instead of a table."`
}

// check rejects an empty filter, as from a variable that is not set, which would choose every letter.
func (c *letterChoice) check() error {
	switch {
	case c.Reason != nil && *c.Reason == "", c.Topic != nil && *c.Topic == "",
		c.Partitions != nil && len(c.Partitions) == 0, c.Offsets != nil && len(c.Offsets) == 0:
		return errors.New("a filter is empty; leave it out to choose all letters")
	case len(c.Offsets) > 0 && len(c.Partitions) != 1:
		return errors.New("--offset needs one --partition")
	case c.Count != nil && *c.Count < 1:
		return errors.New("--count must be at least 1")
	}
	return nil
}

func (c *letterChoice) leavesOut(l queueadmin.Letter) bool {
	return c.Topic != nil && l.Topic != *c.Topic || c.Partitions != nil && !slices.Contains(c.Partitions, l.Partition) ||
		c.Offsets != nil && !slices.Contains(c.Offsets, l.Offset)
}

// plan lists the letters that the filters choose, but for --count.
func (c *letterChoice) plan(ctx context.Context, as front.Caller) (*queueadmin.Plan, error) {
	plan, err := queueadmin.List(ctx, as, c.Name, queueadmin.Filter{Reason: textOf(c.Reason)})
	if err == nil {
		plan.Letters = slices.DeleteFunc(plan.Letters, c.leavesOut)
	}
	return plan, err
}

// limit applies --count.
func (c *letterChoice) limit(plan *queueadmin.Plan) {
	if c.Count != nil && len(plan.Letters) > *c.Count {
		plan.Letters, plan.More = plan.Letters[:*c.Count], true
	}
}

func (c *letterChoice) print(io streams, plan *queueadmin.Plan) error {
	if c.JSON {
		return printJSON(io.out, plan)
	}

	var rows [][]string
	for _, l := range plan.Letters[:min(len(plan.Letters), lettersShown)] {
		if l.Parked {
			l.Reason = strings.TrimSpace("(parked) " + l.Reason)
		}
		if l.Gone {
			l.Reason = strings.TrimSpace("(original gone) " + l.Reason)
		}
		rows = append(rows, []string{l.Topic, fmt.Sprint(l.Partition), known(l.Offset), fmt.Sprint(l.Count), l.Reason})
	}
	err := printTable(io.out, []string{"TOPIC", "PARTITION", "OFFSET", "DELIVERIES", "REASON"}, rows)

	note := func(n int, text string) {
		if n > 0 {
			fmt.Fprintf(io.err, "%s: %d\n", text, n)
		}
	}
	note(len(plan.Letters)-len(rows), "Further records, which --json lists")
	note(plan.Closed+plan.Expired,
		"Letters left out because they were redriven or dismissed, or are older than a reset or feature level 5")
	return err
}

func countGone(letters []queueadmin.Letter) (n int) {
	for _, l := range letters {
		if l.Gone {
			n++
		}
	}
	return n
}

type queueRedriveCmd struct {
	clientFlags
	letterChoice
	Copy    bool `name:"copy" help:"Where an original is gone, append the letter's copy, which every reader sees."`
	Execute bool `name:"execute" help:"Deliver them again. Without it nothing changes."`
}

// Validate is called by the parser.
func (c *queueRedriveCmd) Validate() error { return c.check() }

// Run shows the chosen letters, and with --execute redrives them.
func (c *queueRedriveCmd) Run(io streams) error {
	return c.withCaller(func(ctx context.Context, as front.Caller) error {
		plan, err := c.plan(ctx, as)
		if err != nil {
			return err
		}
		if !c.Copy { // so that --count does not choose the same gone letters again and again
			slices.SortStableFunc(plan.Letters, goneLast)
		}
		c.limit(plan)

		if err := c.print(io, plan); err != nil {
			return err
		}
		if len(plan.Letters) == 0 {
			fmt.Fprintln(io.err, "There is nothing to redrive.")
			return nil
		}
		return c.redrive(ctx, io, as, plan)
	})
}

func goneLast(a, b queueadmin.Letter) int {
	switch {
	case a.Gone == b.Gone:
		return 0
	case a.Gone:
		return 1
	}
	return -1
}

func (c *queueRedriveCmd) redrive(ctx context.Context, io streams, as front.Caller, plan *queueadmin.Plan) error {
	letters, apply := plan.Letters, queueadmin.RedriveCopies
	if gone := countGone(letters); gone > 0 {
		c.explainCopies(io, gone, plan.Readers)
	}
	if !c.Copy {
		letters, apply = letters[:len(letters)-countGone(letters)], queueadmin.Redrive
	}

	records := counted(len(letters), "record", "records")
	switch {
	case len(letters) == 0:
		fmt.Fprintln(io.err, "Nothing was changed.")
	case !c.Execute:
		fmt.Fprintf(io.err, "Nothing was changed; to deliver %s again, add --execute.\n", records)
	default:
		if n, err := apply(ctx, as, c.Name, letters); err != nil {
			return fmt.Errorf("%w; at least %d of %s were redriven, and a new plan shows the rest", err, n, records)
		}
		fmt.Fprintf(io.err, "Queue %s delivers %s again.\n", cell(c.Name), records)
	}
	return nil
}

func (c *queueRedriveCmd) explainCopies(io streams, gone int, readers []string) {
	if c.Copy {
		fmt.Fprintf(io.err, "Letters whose originals are gone, and whose copies go to the end of the topic: %d\n", gone)
	} else {
		fmt.Fprintf(io.err, "Letters that stay open because their originals are gone: %d. To append their copies to the "+
			"topic, add --copy; to close them without a delivery, use sekali queue dismiss.\n", gone)
	}

	fmt.Fprintln(io.err, "Every reader of the topic sees a copy as a new record, behind all others of its key.")
	if len(readers) == 0 {
		fmt.Fprintln(io.err, "No other group or queue that you may describe has a position there.")
	}
	for _, name := range readers {
		fmt.Fprintf(io.err, "  %s reads it too\n", cell(name))
	}
}

type queueDismissCmd struct {
	clientFlags
	letterChoice
	Execute bool `name:"execute" help:"Close them for good. Without it nothing changes."`
}

// Validate is called by the parser.
func (c *queueDismissCmd) Validate() error { return c.check() }

// Run shows the chosen letters, and with --execute dismisses them.
func (c *queueDismissCmd) Run(io streams) error {
	return c.withCaller(func(ctx context.Context, as front.Caller) error {
		plan, err := c.plan(ctx, as)
		if err != nil {
			return err
		}
		c.limit(plan)
		if err := c.print(io, plan); err != nil {
			return err
		}

		records := counted(len(plan.Letters), "record", "records")
		switch {
		case len(plan.Letters) == 0:
			fmt.Fprintln(io.err, "There is nothing to dismiss.")
		case !c.Execute:
			fmt.Fprintf(io.err, "Nothing was changed; to give up %s for good, add --execute.\n", records)
		default:
			if n, err := queueadmin.Dismiss(ctx, as, c.Name, plan.Letters); err != nil {
				return fmt.Errorf("%w; at least %d of %s were dismissed, and a new plan shows the rest", err, n, records)
			}
			fmt.Fprintf(io.err, "Queue %s has dismissed %s.\n", cell(c.Name), records)
		}
		return nil
	})
}
