package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"sekali/internal/front"
	"sekali/internal/front/queueadmin"
)

// lettersShown bounds the table of a redrive.
const lettersShown = 50

type queueRedriveCmd struct {
	clientFlags
	Name       string  `arg:"" name:"queue"`
	Reason     *string `name:"reason" placeholder:"TEXT" help:"Only letters whose reason contains this."`
	Topic      *string `name:"topic" short:"t" help:"Only originals in this topic."`
	Partitions []int32 `name:"partition" short:"p" help:"Only originals in this partition; may be repeated."`
	Offsets    []int64 `name:"offset" help:"Only the original at this offset of --partition; may be repeated."`
	Count      *int    `name:"count" short:"n" help:"Only so many."`
	Execute    bool    `name:"execute" help:"Deliver them again. Without it nothing changes."`
	JSON       bool    `name:"json" help:"JSON with every letter, instead of a table."`
}

// Validate rejects an empty filter, as from a variable that is not set, which would choose every letter.
func (c *queueRedriveCmd) Validate() error {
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

func (c *queueRedriveCmd) leavesOut(l queueadmin.Letter) bool {
	return c.Topic != nil && l.Topic != *c.Topic || c.Partitions != nil && !slices.Contains(c.Partitions, l.Partition) ||
		c.Offsets != nil && !slices.Contains(c.Offsets, l.Offset)
}

// Run shows the chosen letters, and with --execute redrives them.
func (c *queueRedriveCmd) Run(io streams) error {
	return c.withCaller(func(ctx context.Context, as front.Caller) error {
		plan, err := queueadmin.List(ctx, as, c.Name, queueadmin.Filter{Reason: textOf(c.Reason)})
		if err != nil {
			return err
		}
		if plan.Letters = slices.DeleteFunc(plan.Letters, c.leavesOut); c.Count != nil && len(plan.Letters) > *c.Count {
			plan.Letters, plan.More = plan.Letters[:*c.Count], true
		}
		if err := c.print(io, plan); err != nil {
			return err
		}
		switch records := counted(len(plan.Letters), "record", "records"); {
		case len(plan.Letters) == 0:
			fmt.Fprintln(io.err, "There is nothing to redrive.")
		case !c.Execute:
			fmt.Fprintf(io.err, "Nothing was changed; to deliver %s again, add --execute.\n", records)
		default:
			if n, err := queueadmin.Redrive(ctx, as, c.Name, plan.Letters); err != nil {
				return fmt.Errorf("%w; at least %d of %s were redriven, and a new plan shows the rest", err, n, records)
			}
			fmt.Fprintf(io.err, "Queue %s delivers %s again.\n", cell(c.Name), records)
		}
		return nil
	})
}

func (c *queueRedriveCmd) print(io streams, plan *queueadmin.Plan) error {
	if c.JSON {
		return printJSON(io.out, plan)
	}
	var rows [][]string
	for _, l := range plan.Letters[:min(len(plan.Letters), lettersShown)] {
		if l.Parked {
			l.Reason = "(parked)"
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
	note(plan.Expired, "Letters left out because their originals are deleted, including any that were redriven before")
	note(plan.Closed, "Letters left out because they were redriven, or are older than a reset or feature level 5")
	return err
}
