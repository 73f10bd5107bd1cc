package main

import (
	"cmp"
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
	Same       bool    `name:"assume-same-topic" help:"Vouch that no unproven letter is of a deleted topic of that name."`
	JSON       bool    `name:"json" help:"JSON with every letter, instead of a table."`
}

// check rejects an empty filter, as from a variable that is not set, which would choose every letter.
func (c *letterChoice) check() error {
	emptyReason := c.Reason != nil && *c.Reason == ""
	emptyTopic := c.Topic != nil && *c.Topic == ""
	emptyPartitions := c.Partitions != nil && len(c.Partitions) == 0
	emptyOffsets := c.Offsets != nil && len(c.Offsets) == 0

	switch {
	case emptyReason, emptyTopic, emptyPartitions, emptyOffsets:
		return errors.New("a filter is empty; leave it out to choose all letters")
	case len(c.Offsets) > 0 && len(c.Partitions) != 1:
		return errors.New("--offset needs one --partition")
	case c.Count != nil && *c.Count < 1:
		return errors.New("--count must be at least 1")
	}
	return nil
}

func (c *letterChoice) leavesOut(l queueadmin.Letter) bool {
	otherTopic := c.Topic != nil && l.Topic != *c.Topic
	otherPartition := c.Partitions != nil && !slices.Contains(c.Partitions, l.Partition)
	otherOffset := c.Offsets != nil && !slices.Contains(c.Offsets, l.Offset)
	return otherTopic || otherPartition || otherOffset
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
		plan.Letters = plan.Letters[:*c.Count]
		plan.More = true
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
	note(len(plan.Letters)-len(rows), "Further records, which --json lists")
	note(unproven, "Letters from below feature level 6, whose reasons may be those of a deleted topic with the same "+
		"name, and which --json marks as unproven")
	note(plan.Closed+plan.Expired,
		"Letters left out because they were redriven or dismissed, are older than a reset, their topic or feature level 5, "+
			"or lost their originals under 0.4.0")
	return err
}

type queueRedriveCmd struct {
	clientFlags
	letterChoice
	Copy    bool `name:"copy" help:"Where an original is gone, append the letter's copy, which every reader sees."`
	Early   bool `name:"ignore-due-time" help:"Also deliver records that are parked for a bad due time, at once."`
	Execute bool `name:"execute" help:"Deliver them again. Without it nothing changes."`
}

// Validate is called by the parser.
func (c *queueRedriveCmd) Validate() error {
	if c.Same && !c.Copy {
		return errors.New("--assume-same-topic needs --copy")
	}
	return c.check()
}

// Run shows the chosen letters, and with --execute redrives them.
func (c *queueRedriveCmd) Run(io streams) error {
	return c.withCaller(func(ctx context.Context, as front.Caller) error {
		plan, err := c.plan(ctx, as)
		if err != nil {
			return err
		}

		for i := range plan.Letters {
			plan.Letters[i].IgnoreTime = c.Early || len(c.Offsets) > 0
			plan.Letters[i].AssumeSameTopic = c.Same
		}

		// Letters that stay open come last, so that --count does not choose the same ones again and again.
		slices.SortStableFunc(plan.Letters, func(a, b queueadmin.Letter) int {
			return cmp.Compare(c.obstacleTo(a), c.obstacleTo(b))
		})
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

// obstacle is why a redrive leaves a chosen letter open.
type obstacle int

const (
	noObstacle obstacle = iota
	badDueTime
	copyNotAllowed
	copyUnproven
	copyMissing
)

func (c *queueRedriveCmd) obstacleTo(l queueadmin.Letter) obstacle {
	switch {
	case l.Gone && !l.Copy.Whole:
		return copyMissing
	case l.Gone && !c.Copy:
		return copyNotAllowed
	case l.Gone && l.Unproven && !c.Same:
		return copyUnproven
	case l.TooEarly():
		return badDueTime
	}
	return noObstacle
}

func (c *queueRedriveCmd) redrive(ctx context.Context, io streams, as front.Caller, plan *queueadmin.Plan) error {
	byObstacle := map[obstacle][]queueadmin.Letter{}
	for _, l := range plan.Letters {
		o := c.obstacleTo(l)
		byObstacle[o] = append(byObstacle[o], l)
	}
	explainRedrive(io, byObstacle, plan.Readers)

	if err := c.deliver(ctx, io, as, byObstacle[noObstacle]); err != nil {
		return err
	}

	gone := len(byObstacle[copyNotAllowed]) + len(byObstacle[copyUnproven]) + len(byObstacle[copyMissing])
	askedForThem := c.Copy || len(c.Offsets) > 0 // otherwise one old letter would fail every later run of a script
	if c.Execute && askedForThem && gone > 0 {
		return fmt.Errorf("%s open, because the original is gone and no copy was appended",
			counted(gone, "letter stays", "letters stay"))
	}
	return nil
}

func (c *queueRedriveCmd) deliver(ctx context.Context, io streams, as front.Caller, letters []queueadmin.Letter) error {
	apply := queueadmin.Redrive
	if c.Copy {
		apply = queueadmin.RedriveCopies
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

// explainRedrive says which letters stay open, and which are delivered early or as copies.
func explainRedrive(io streams, byObstacle map[obstacle][]queueadmin.Letter, readers []string) {
	var early, copies, vouched int
	for _, l := range byObstacle[noObstacle] {
		if l.BadTime {
			early++
		}
		if l.Gone {
			copies++
		}
		if l.Gone && l.Unproven {
			vouched++
		}
	}

	note := func(n int, format string) {
		if n > 0 {
			fmt.Fprintf(io.err, format+"\n", n)
		}
	}
	note(len(byObstacle[badDueTime]), "Records that stay parked because a redrive would ignore their bad due time: %d. "+
		"Produce each again with the right time, then close it with sekali queue dismiss. To deliver them at once, "+
		"name them with --partition and --offset, or add --ignore-due-time.")
	note(early, "Records with a bad due time that are delivered at once, which may be too early: %d")
	note(len(byObstacle[copyMissing]), "Letters that stay open because their originals are gone, and the dead-letter "+
		"topics have no whole copies that you may read: %d. Make sure that you may read those topics and the queue's "+
		"settings; "+queueadmin.MissingCopyAdvice+".")
	note(len(byObstacle[copyNotAllowed]), "Letters that stay open because their originals are gone: %d. To append their "+
		"copies to the topic, add --copy; to close them without a delivery, use sekali queue dismiss.")
	if unproven := byObstacle[copyUnproven]; len(unproven) > 0 {
		fmt.Fprintf(io.err, "Letters that stay open because their copies may be of another topic: %d; %s.\n",
			len(unproven), queueadmin.UnprovenAdvice(unproven, "--assume-same-topic"))
	}
	note(copies, "Letters whose originals are gone, and whose copies go to the end of the topic: %d")
	note(vouched, "Copies among them without a topic id, which are wrong if they are of a deleted topic of that name: %d")

	if copies+len(byObstacle[copyNotAllowed])+len(byObstacle[copyUnproven]) > 0 {
		explainReaders(io, readers)
	}
}

func explainReaders(io streams, readers []string) {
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

		// Only a choice by reason depends on what the dead-letter topic has.
		assumed := c.Same || c.Reason == nil
		var doubtful []queueadmin.Letter
		for i, l := range plan.Letters {
			plan.Letters[i].AssumeSameTopic = assumed
			if l.Unproven && !assumed {
				doubtful = append(doubtful, l)
			}
		}

		records := counted(len(plan.Letters), "record", "records")
		switch {
		case len(plan.Letters) == 0:
			fmt.Fprintln(io.err, "There is nothing to dismiss.")
		case len(doubtful) > 0:
			return fmt.Errorf("--reason has chosen %s; %s", counted(len(doubtful), "unproven letter", "unproven letters"),
				queueadmin.UnprovenAdvice(doubtful, "--assume-same-topic"))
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
