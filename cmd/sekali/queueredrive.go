package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/alecthomas/kong"

	"sekali/internal/front"
	"sekali/internal/front/queueadmin"
)

type queueRedriveCmd struct {
	clientFlags
	letterChoice
	Copy    bool `name:"copy" help:"${redrive_copy}"`
	Early   bool `name:"ignore-due-time" help:"${redrive_early}"`
	Execute bool `name:"execute" help:"Deliver the records again. Without this flag, nothing changes."`
}

// Validate is called by the parser.
func (c *queueRedriveCmd) Validate(parsed *kong.Context) error {
	if c.Same && !c.Copy {
		return errors.New("--assume-same-topic needs --copy")
	}
	return c.check(parsed)
}

// Run shows the chosen letters, and with --execute redrives them.
func (c *queueRedriveCmd) Run(io streams) error {
	printWarnings(io.err, c.repeats)
	return c.withCaller(func(ctx context.Context, as front.Caller) error {
		return c.apply(ctx, as, func(plan *queueadmin.Plan) error { return c.carryOut(ctx, io, as, plan) })
	})
}

func (c *queueRedriveCmd) carryOut(ctx context.Context, io streams, as front.Caller, plan *queueadmin.Plan) error {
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
	Execute bool `name:"execute" help:"${dismiss_execute}"`
}

// Validate is called by the parser.
func (c *queueDismissCmd) Validate(parsed *kong.Context) error { return c.check(parsed) }

// Run shows the chosen letters, and with --execute dismisses them.
func (c *queueDismissCmd) Run(io streams) error {
	printWarnings(io.err, c.repeats)
	return c.withCaller(func(ctx context.Context, as front.Caller) error {
		return c.apply(ctx, as, func(plan *queueadmin.Plan) error {
			spared := c.spare(plan)
			return errors.Join(c.carryOut(ctx, io, as, plan), spared)
		})
	})
}

// spare takes the records that back off out of a plan that has only their key to go by, and returns why. A key goes on
// once its letter is closed, so a repeated command would otherwise dismiss the next payment after its first failure.
func (c *queueDismissCmd) spare(plan *queueadmin.Plan) error {
	backsOff := func(l queueadmin.Letter) bool { return l.DueMs != 0 }
	i := slices.IndexFunc(plan.Letters, backsOff)
	if i < 0 || c.Delayed || c.Offsets != nil {
		return nil
	}

	l := plan.Letters[i]
	plan.Letters = slices.DeleteFunc(plan.Letters, backsOff)
	return fmt.Errorf("a record of the key has no letter, and comes again at %s; if it must never be done, name it with "+
		"--partition %d --offset %d", queueadmin.TimeText(l.DueMs), l.Partition, l.Offset)
}

func (c *queueDismissCmd) carryOut(ctx context.Context, io streams, as front.Caller, plan *queueadmin.Plan) error {
	c.limit(plan)
	if err := c.print(io, plan); err != nil {
		return err
	}

	var doubtful []queueadmin.Letter
	for i, l := range plan.Letters {
		// Only a choice by reason, or by the key of an original that is gone, depends on the dead-letter topic.
		byCopy := c.Reason != nil || (c.Key != nil && l.Gone)
		assumed := c.Same || !byCopy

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
		return fmt.Errorf("--key or --reason has chosen %s; %s",
			counted(len(doubtful), "unproven letter", "unproven letters"),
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
}
