package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/base/shell"
	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/retry"
	"sekali/internal/share"
	"sekali/internal/share/grouphold"
)

const (
	// listWait is how long a command waits for a group's coordinator to list the topics of a new hold.
	listWait = 10 * time.Second
	listPoll = 100 * time.Millisecond

	skipsHeld = "a worker skips the held records unless it has auto.offset.reset=earliest"
)

// tellGroup says if a hold was given to a group that does not exist, as after a typo. Other settings get no such check,
// since it asks every node and so waits for one that is silent.
func (c *groupAlterCmd) tellGroup(ctx context.Context, cl *kgo.Client, io streams, set map[string]string) {
	if !grouphold.On(set) || c.JSON {
		return
	}

	listed, err := groupQuery{names: []string{c.Group}}.list(ctx, cl)
	if _, exists := listed[c.Group]; err == nil && !exists {
		fmt.Fprintf(io.out, "%s does not exist yet, or you may not describe it\n", cell(c.Group))
	}
}

// tellHold says which topics a consumer group holds, if the command has changed that and the user may see it.
func (c *groupAlterCmd) tellHold(ctx context.Context, cl *kgo.Client, io streams, set map[string]string) {
	_, listSet := set[grouphold.TopicsSetting]
	if !grouphold.On(set) && !listSet && !slices.Contains(c.Unset, grouphold.TopicsSetting) {
		return
	}

	// The node that is asked may not know of the change yet, and the coordinator has yet to add what the group reads.
	due, _ := topicsReadBy(ctx, cl, c.Group)
	due = append(due, grouphold.Parse(set[grouphold.TopicsSetting])...)

	h, err := policy.ReadGroupHold(ctx, cl, c.Group)
	unlisted := func(topic string) bool { return !h.Has(topic) }
	awaited := func() bool { return (h.On || grouphold.On(set)) && (!h.Listed || slices.ContainsFunc(due, unlisted)) }
	for end := time.Now().Add(listWait); err == nil && awaited() && time.Now().Before(end); {
		if !retry.Sleep(ctx, listPoll) {
			break
		}
		h, err = policy.ReadGroupHold(ctx, cl, c.Group)
	}
	if err != nil || !h.On {
		return
	}

	if len(h.Topics) > 0 && !c.JSON {
		printHold(io, c.Group, h)
	}
	printWarnings(io.err, holdWarnings(ctx, cl, c.Group, h))
}

// topicsReadBy returns the existing topics in which a consumer group has an offset or an assignment.
func topicsReadBy(ctx context.Context, cl *kgo.Client, group string) (topics []string, _ error) {
	listed, err := groupQuery{names: []string{group}}.list(ctx, cl)
	l, exists := listed[group]
	if !exists || l.GroupType == share.Type {
		return nil, err
	}

	g, err := describeGroup(ctx, cl, l)
	if err != nil {
		return nil, err
	}
	for _, o := range g.Offsets {
		if o.Error == "" {
			topics = append(topics, o.Topic)
		}
	}
	return slices.Compact(topics), nil
}

// printHold prints nothing for a group that holds nothing.
func printHold(io streams, group string, h grouphold.Hold) {
	if h.HasAny() {
		fmt.Fprintf(io.out, "retention by time waits for %s in %s\n", cell(group), heldTopics(h))
	}
}

func heldTopics(h grouphold.Hold) string {
	if h.HasAll() || !h.Listed {
		return "all topics"
	}
	return printable(strings.Join(h.Topics, ", "))
}

// holdWarnings name the ways in which a hold may be another than its user means.
func holdWarnings(ctx context.Context, cl *kgo.Client, group string, h grouphold.Hold) (lines []string) {
	switch {
	case !h.Listed:
		return []string{fmt.Sprintf("the coordinator of %s has not said yet which topics it reads; until it does, "+
			"retention by time waits in all topics", cell(group))}
	case len(h.Topics) == 0:
		return []string{fmt.Sprintf("%s has no offsets yet, so it holds no topic until it subscribes to one or commits "+
			"there; to hold one from now on, add --set %s=TOPIC", cell(group), grouphold.TopicsSetting)}
	case h.HasAll():
		return []string{fmt.Sprintf("wherever %s has no offset, %s", cell(group), skipsHeld)}
	}

	adm := kadm.NewClient(cl)
	existing, err := adm.ListTopics(ctx)
	if err != nil {
		return nil
	}

	committed, err := adm.FetchOffsets(ctx, group)
	offsetsKnown := err == nil || errors.Is(err, kerr.GroupIDNotFound)

	for _, topic := range h.Topics {
		if !existing.Has(topic) {
			lines = append(lines, fmt.Sprintf("there is no topic %s that you may describe; %s holds it once it exists",
				cell(topic), cell(group)))
		} else if where := withoutOffset(existing[topic], committed); offsetsKnown && where != "" {
			reset := shell.Command("sekali group reset-offsets", group, shell.Flag("--topic", where), "--to-earliest --execute")
			lines = append(lines, fmt.Sprintf("%s has no offset in %s, so %s; before one starts, run: %s",
				cell(group), where, skipsHeld, reset))
		}
	}
	return lines
}

// withoutOffset names the partitions of a topic that have no offset, as --topic takes them, or returns "". A reset of
// any other partition would repeat records.
func withoutOffset(t kadm.TopicDetail, committed kadm.OffsetResponses) string {
	var numbers []string
	for _, p := range t.Partitions.Sorted() {
		if o, ok := committed.Lookup(t.Topic, p.Partition); !ok || (o.Err == nil && o.At < 0) {
			numbers = append(numbers, fmt.Sprint(p.Partition))
		}
	}

	if len(numbers) == 0 {
		return ""
	}
	return cell(t.Topic) + ":" + strings.Join(numbers, ",")
}
