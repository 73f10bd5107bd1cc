package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/cli/confirm"
)

// groupDeleteOffsetsCmd makes a group forget its position in topics.
type groupDeleteOffsetsCmd struct {
	clientFlags
	Group  string   `arg:"" name:"group"`
	Topics []string `name:"topic" short:"t" required:"" sep:"none" placeholder:"TOPIC[:0,1,...]" help:"${reset_topic}"`
	planFlags
	question
}

// offsetStep is a line of group delete-offsets.
type offsetStep struct {
	planStep
	Committed int64 `json:"committed_offset"`
}

// Run shows the committed offsets, and with --execute deletes them.
func (c *groupDeleteOffsetsCmd) Run(io streams) error {
	if c.Execute {
		if err := c.ask(io, &c.clientFlags, c.survey); err != nil {
			return err
		}
	}

	return c.adminAndClient(func(ctx context.Context, adm *kadm.Client, cl *kgo.Client) error {
		named, err := addNamedPartitions(ctx, adm, kadm.TopicsSet{}, c.Topics)
		if err != nil {
			return err
		}

		remove, follows := c.delete, afterGroupDeletion
		queue, err := isQueue(ctx, cl, c.Group)
		if queue {
			remove, follows = c.deleteOfQueue, afterQueueDeletion
			err = c.checkWholeTopics()
		}
		if err != nil {
			return err
		}

		committed, err := groupOffsets(ctx, adm, c.Group, queue)
		if err != nil {
			return err
		}
		var plan []offsetStep
		for _, o := range committed.Sorted() {
			if named.Lookup(o.Topic, o.Partition) {
				plan = append(plan, offsetStep{planStep{Topic: o.Topic, Partition: o.Partition}, o.At})
			}
		}
		if len(plan) == 0 {
			return fmt.Errorf("%s has no offsets there; %s", cell(c.Group), c.nextStep(ctx, cl, named, committed))
		}

		printWarnings(io.err, []string{"without these offsets, " + follows})
		if !queue {
			printWarnings(io.err, releaseWarning(c.Group, c.released(ctx, cl, named)))
		}

		if !c.Execute {
			warnIfInUse(ctx, io, cl, c.Group)
		} else if err = remove(ctx, adm, plan); deniedWhole(err) {
			return explain(err, "this needs Delete on the group; nothing was changed")
		}

		var rows [][]string
		for _, s := range plan {
			rows = append(rows, s.row("deleted", known(s.Committed)))
		}
		return errors.Join(c.show(io, plan, []string{"TOPIC", "PARTITION", "COMMITTED", "RESULT"}, rows), err)
	})
}

func (c *groupDeleteOffsetsCmd) survey(ctx context.Context, adm *kadm.Client, cl *kgo.Client) ([]string, error) {
	set, err := addNamedPartitions(ctx, adm, kadm.TopicsSet{}, c.Topics)
	if err != nil {
		return nil, err
	}
	named := func(_ *describedGroup, p confirm.Position) bool { return set.Lookup(p.Topic, p.Number) }
	losses, err := unfinishedOf([]string{c.Group}, named)(ctx, adm, cl)
	unread, unknown := unreadIn(ctx, adm, c.Group, c.released(ctx, cl, set))
	return append(losses, unread...), cmp.Or(err, unknown)
}

func (c *groupDeleteOffsetsCmd) delete(ctx context.Context, adm *kadm.Client, plan []offsetStep) error {
	set := kadm.TopicsSet{}
	for _, s := range plan {
		set.Add(s.Topic, s.Partition)
	}

	results, err := adm.DeleteOffsets(ctx, c.Group, set)
	for i, s := range plan {
		result, ok := results[s.Topic][s.Partition]
		if errors.Is(result, kerr.GroupSubscribedToTopic) {
			result = explain(result, "members of the group read this topic; "+stopMembers)
		}
		err = errors.Join(err, plan[i].settle(ok, result))
	}
	return err
}
