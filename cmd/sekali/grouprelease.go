package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/base/shell"
	"sekali/internal/cli/confirm"
	"sekali/internal/mirror/policy"
	"sekali/internal/share"
	"sekali/internal/share/grouphold"
)

// This file tells what a command takes out of a consumer group's hold. Retention deletes the expired records of a
// released topic within a second.

// topicsHeldBy returns the existing topics that a group holds. One that the hold names counts as existing if the
// user may not describe it.
func topicsHeldBy(ctx context.Context, cl *kgo.Client, group string) ([]string, error) {
	h, err := policy.ReadGroupHold(ctx, cl, group)
	if err != nil || !h.HasAny() {
		return nil, err
	}

	adm := kadm.NewClient(cl)
	listed, err := adm.ListTopics(ctx)
	held := slices.DeleteFunc(listed.Names(), func(topic string) bool { return h.Listed && !h.Has(topic) })
	if err != nil || h.HasAll() {
		return held, err
	}

	for _, topic := range h.Topics {
		if !listed.Has(topic) && isTopicWithheld(ctx, adm, topic) {
			held = append(held, topic)
		}
	}
	slices.Sort(held)
	return held, nil
}

// releaseWarning has one line, or none if no topic is released.
func releaseWarning(group string, topics []string) []string {
	if len(topics) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("this ends the hold of %s in %.1000s; retention deletes the expired records there at "+
		"once, read or not", cell(group), heldTopics(grouphold.Hold{Listed: true, Topics: topics}))}
}

// unreadIn describes the records that a group has not committed in topics that it releases.
func unreadIn(ctx context.Context, adm *kadm.Client, group string, topics []string) (losses []string, _ error) {
	if len(topics) == 0 {
		return nil, nil
	}

	committed, err := adm.FetchOffsets(ctx, group)
	if errors.Is(err, kerr.GroupIDNotFound) {
		err = nil
	}
	starts, startErr := adm.ListStartOffsets(ctx, topics...)
	ends, endErr := adm.ListEndOffsets(ctx, topics...)

	for _, end := range ends.Offsets().Sorted() {
		first := starts[end.Topic][end.Partition].Offset
		if o, ok := committed.Lookup(end.Topic, end.Partition); ok {
			first = max(first, o.At)
		}
		if first < end.At {
			losses = append(losses, fmt.Sprintf("%s-%d: group %s has not finished offsets %d to %d, and would stop holding "+
				"them; those that have expired go at once", cell(end.Topic), end.Partition, cell(group), first, end.At-1))
		}
	}
	return losses, cmp.Or(err, startErr, endErr, starts.Error(), ends.Error())
}

// endsHold reports whether the change leaves the group without the hold.
func (c *groupAlterCmd) endsHold(set map[string]string) bool {
	_, given := set[grouphold.EnableSetting]
	return (given && !grouphold.On(set)) || slices.Contains(c.Unset, grouphold.EnableSetting)
}

// released returns the topics that the group holds now, and would not hold after the change.
func (c *groupAlterCmd) released(ctx context.Context, cl *kgo.Client, set map[string]string) ([]string, error) {
	if c.endsHold(set) {
		return topicsHeldBy(ctx, cl, c.Group)
	}
	if !slices.Contains(c.Unset, grouphold.TopicsSetting) {
		return nil, nil
	}

	// The coordinator lists again what the group reads.
	held, err := topicsHeldBy(ctx, cl, c.Group)
	read, unknown := topicsReadBy(ctx, cl, c.Group)
	return slices.DeleteFunc(held, func(topic string) bool { return slices.Contains(read, topic) }), cmp.Or(err, unknown)
}

func (c *groupAlterCmd) survey(set map[string]string) survey {
	return func(ctx context.Context, adm *kadm.Client, cl *kgo.Client) ([]string, error) {
		topics, err := c.released(ctx, cl, set)
		losses, unknown := unreadIn(ctx, adm, c.Group, topics)
		return losses, cmp.Or(err, unknown)
	}
}

// released returns the topics that each group holds, be it a group that does not exist. It leaves out a group
// whose settings the user may not read: to delete one does not need that right.
func (c *groupDeleteCmd) released(ctx context.Context, cl *kgo.Client, listed kadm.ListedGroups) map[string][]string {
	all := map[string][]string{}
	for _, group := range c.Groups {
		if listed[group].GroupType != share.Type {
			all[group], _ = topicsHeldBy(ctx, cl, group)
		}
	}
	return all
}

// survey describes the running workers, and the positions and the held records that would go. A group with members is
// not deleted.
func (c *groupDeleteCmd) survey(ctx context.Context, adm *kadm.Client, cl *kgo.Client) ([]string, error) {
	deletable := func(g *describedGroup, _ confirm.Position) bool { return len(g.Members) == 0 }
	losses, err := unfinishedOf(c.Groups, deletable)(ctx, adm, cl)

	listed, unlisted := groupQuery{names: c.Groups}.list(ctx, cl)
	losses = append(runningWorkers(ctx, cl, listed, c.Groups), losses...)

	released := c.released(ctx, cl, listed)
	for _, group := range c.Groups {
		if l, exists := listed[group]; exists && l.State != "Empty" {
			continue
		}

		unread, unknown := unreadIn(ctx, adm, group, released[group])
		losses, err = append(losses, unread...), cmp.Or(err, unknown)
	}
	return losses, cmp.Or(err, unlisted)
}

// released returns the held topics whose last offsets are among the named partitions. It returns none if the user may
// not read the group's settings: to delete offsets does not need that right.
func (c *groupDeleteOffsetsCmd) released(ctx context.Context, cl *kgo.Client, named kadm.TopicsSet) []string {
	held, _ := topicsHeldBy(ctx, cl, c.Group)
	if len(held) == 0 {
		return nil
	}

	committed, _ := groupOffsets(ctx, kadm.NewClient(cl), c.Group, false) // the plan reports a failure
	goes, stays := map[string]bool{}, map[string]bool{}
	for _, o := range committed.Sorted() {
		if named.Lookup(o.Topic, o.Partition) {
			goes[o.Topic] = true
		} else {
			stays[o.Topic] = true
		}
	}
	return slices.DeleteFunc(held, func(topic string) bool { return !goes[topic] || stays[topic] })
}

// nextStep advises a user who has named only partitions without offsets. A topic leaves a hold with its last offset, so
// a held topic that has none needs one first.
func (c *groupDeleteOffsetsCmd) nextStep(
	ctx context.Context, cl *kgo.Client, named kadm.TopicsSet, committed kadm.OffsetResponses,
) string {
	h, _ := policy.ReadGroupHold(ctx, cl, c.Group) // to delete offsets does not need the right to read it

	for _, t := range named.Sorted() {
		switch {
		case !h.On || !h.Has(t.Topic) || len(committed[t.Topic]) > 0:
		case h.HasAll():
			return "to end its hold in all topics that it does not read, run: " +
				shell.Command("sekali group alter", c.Group, "--unset "+grouphold.TopicsSetting)
		default:
			reset := shell.Command("sekali group reset-offsets", c.Group, shell.Flag("--topic", t.Topic),
				"--to-earliest --execute")
			return fmt.Sprintf("to end its hold in %s, repeat this command after: %s", cell(t.Topic), reset)
		}
	}
	return "see: " + shell.Command("sekali group describe", c.Group)
}
