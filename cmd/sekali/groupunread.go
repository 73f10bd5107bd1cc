package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/cli/consume"
	"sekali/internal/clock"
	"sekali/internal/front/fronttag"
	"sekali/internal/share"
)

// unreadFigures tell what a consumer group has not read. They are missing where its coordinator does not know them.
type unreadFigures struct {
	OldestMs *int64 `json:"oldest_age_ms,omitempty"` // 0: nothing is unread
	Lost     *int64 `json:"lost,omitempty"`
	Unknown  bool   `json:"unknown,omitempty"` // whether records wait, in some partition

	oldestIn    consume.Partition
	unproven    bool // the group may have finished that oldest record without a commit
	mayHaveLost bool
	lostIn      []string // as --topic takes them
}

// toldPartition is what the coordinator says of one partition.
type toldPartition struct {
	fronttag.Unread
	fronttag.Waiting
	complete bool // it has sent Waiting
}

func (f *unreadFigures) add(in consume.Partition, u toldPartition) {
	if f.OldestMs == nil || u.AgeMs > *f.OldestMs {
		f.OldestMs, f.oldestIn, f.unproven = &u.AgeMs, in, u.Unknown
	}
	f.Unknown = f.Unknown || u.Unknown

	if f.Lost == nil {
		f.Lost = new(int64)
	}
	if u.Lost > 0 {
		*f.Lost += u.Lost
		f.lostIn = append(f.lostIn, fmt.Sprintf("%s:%d", cell(in.Topic), in.Number))
	}

	f.mayHaveLost = f.mayHaveLost || u.MayHaveLost
	if f.mayHaveLost && *f.Lost == 0 {
		f.Lost = nil
	}
}

// lagIsPartial reports whether records may wait that the group's lag does not count.
func (g *describedGroup) lagIsPartial() bool {
	return g.withheld || slices.ContainsFunc(g.Offsets, func(o describedOffset) bool {
		return o.Error != "" || o.Lag < 0 && (o.Unknown || o.Committed >= 0)
	})
}

// markUnknown replaces the figures that are 0 only because nothing is known.
func (g *describedGroup) markUnknown() {
	if g.Lag == 0 && g.lagIsPartial() {
		g.Lag = -1
	}

	g.dropUnknownAge()
	for i := range g.Offsets {
		g.Offsets[i].dropUnknownAge()
	}
}

func (f *unreadFigures) dropUnknownAge() {
	if f.Unknown && f.OldestMs != nil && *f.OldestMs == 0 {
		f.OldestMs = nil
	}
}

// correctLag takes out what does not wait, and counts a partition without an offset. The coordinator may have measured
// a replica that lacks the last records, so its word counts only up to the end that it has seen.
func (o *describedOffset) correctLag(u toldPartition) {
	switch {
	case u.Unknown && u.AgeMs == 0 && o.Lag > 0: // the offsets may have no records
		o.Lag = -1
	case !u.complete || u.Unknown || o.End < 0:
	case o.Committed < 0:
		o.Lag = u.Lag
	case u.ClearTo >= o.End: // also on a standby, where an offset may come before its records
		o.Lag = 0
	}
}

// toldGroup is what the coordinator says of a group.
type toldGroup struct {
	partitions map[consume.Partition]toldPartition
	fronttag.Diagnosis
	withheld bool // ACLs have kept a topic out
}

// askUnread asks the coordinator what waits for a group, and perhaps why. Without a response it returns nothing.
func askUnread(ctx context.Context, cl *kgo.Client, group string, why bool) toldGroup {
	asked := kmsg.NewOffsetFetchRequestGroup()
	asked.Group = group
	fronttag.Mark(&asked.UnknownTags)
	fronttag.AskWithheld(&asked.UnknownTags)
	if why {
		fronttag.AskWhy(&asked.UnknownTags)
	}
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Groups = append(req.Groups, asked)

	resp, err := req.RequestWith(ctx, cl)
	if err != nil || len(resp.Groups) != 1 {
		return toldGroup{}
	}

	found := map[consume.Partition]toldPartition{}
	for _, t := range resp.Groups[0].Topics {
		for _, p := range t.Partitions {
			if u, ok := fronttag.UnreadOf(&p.UnknownTags); ok {
				w, complete := fronttag.WaitingOf(&p.UnknownTags)
				found[consume.Partition{Topic: t.Topic, Number: p.Partition}] = toldPartition{u, w, complete}
			}
		}
	}

	withheld, _ := fronttag.Withheld(&resp.Groups[0].UnknownTags)
	return toldGroup{found, fronttag.DiagnosisOf(&resp.Groups[0].UnknownTags), withheld}
}

// addUnread adds the ages and the losses, and with why the diagnosis.
func (g *describedGroup) addUnread(ctx context.Context, cl *kgo.Client, why bool) {
	if g.Type == share.Type || g.State == absentState {
		return
	}

	told := askUnread(ctx, cl, g.Group, why)
	g.Cause, g.Diagnosis, g.nextStep, g.Worker = told.Cause, told.Text, told.Next, told.Worker
	g.withheld, g.Unknown = told.withheld, told.withheld
	g.addPartitions(ctx, cl, told.partitions)

	g.Lag = 0
	for i := range g.Offsets {
		o := &g.Offsets[i]
		in := consume.Partition{Topic: o.Topic, Number: o.Partition}

		if u, ok := told.partitions[in]; ok {
			o.add(in, u)
			g.add(in, u)
			o.correctLag(u)
		}
		g.Lag += max(o.Lag, 0)
	}
}

// addPartitions adds those that the group reads, but in which it has neither an offset nor a member.
func (g *describedGroup) addPartitions(ctx context.Context, cl *kgo.Client, found map[consume.Partition]toldPartition) {
	missing := maps.Clone(found)
	for _, o := range g.Offsets {
		delete(missing, consume.Partition{Topic: o.Topic, Number: o.Partition})
	}
	if len(missing) == 0 {
		return
	}

	topics := kadm.TopicsSet{}
	for p := range missing {
		topics.Add(p.Topic)
	}
	ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, topics.Topics()...)

	for p := range missing {
		o := describedOffset{Topic: p.Topic, Partition: p.Number, Committed: -1, End: -1, Lag: -1}
		o.setEnd(ends, err)
		g.Offsets = append(g.Offsets, o)
	}
	slices.SortFunc(g.Offsets, func(a, b describedOffset) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
}

// runningWorkers returns a line for each of the groups that has a worker without membership. Its coordinator lets such
// a group be deleted.
func runningWorkers(ctx context.Context, cl *kgo.Client, listed kadm.ListedGroups, groups []string) (lines []string) {
	for _, group := range groups {
		if l := listed[group]; l.State != "Empty" || l.GroupType == share.Type {
			continue
		}
		if d := askUnread(ctx, cl, group, false); d.Worker != "" {
			lines = append(lines, fmt.Sprintf("group %s has a running worker (%s); without the group, its next start "+
				"can repeat every record", cell(group), printable(d.Worker)))
		}
	}
	return lines
}

// printUnread prints lines for what waits, for the reason, and for a loss, where there is any. They are not columns,
// because scripts read the table.
func (g *describedGroup) printUnread(io streams) {
	if g.Worker != "" {
		fmt.Fprintf(io.out, "running without membership: %s\n", printable(g.Worker))
	}
	if g.OldestMs == nil && !g.Unknown {
		g.printDiagnosis(io) // a queue has only that
		return
	}

	var age time.Duration
	if g.OldestMs != nil {
		age = clock.Millis(*g.OldestMs).Round(time.Second)
	}
	switch {
	case g.OldestMs == nil:
		fmt.Fprintln(io.out, "oldest unread record: unknown")
	case *g.OldestMs > 0 && g.unproven:
		fmt.Fprintf(io.out, "oldest unread record: %v old, in %s-%d, unless it was finished without a commit\n", age,
			cell(g.oldestIn.Topic), g.oldestIn.Number)
	case *g.OldestMs > 0:
		fmt.Fprintf(io.out, "oldest unread record: %v old, in %s-%d\n", age, cell(g.oldestIn.Topic), g.oldestIn.Number)
	}

	hasOffset := func(o describedOffset) bool { return o.Committed >= 0 }
	if without := slices.DeleteFunc(slices.Clone(g.Offsets), hasOffset); len(without) > 0 {
		fmt.Fprintf(io.out, "no offset in %d of %s\n", len(without), counted(len(g.Offsets), "partition", "partitions"))
	}
	g.printDiagnosis(io)

	if g.Lost == nil && g.mayHaveLost {
		fmt.Fprintln(io.out, "lost: unknown; records were deleted, and the group has never committed")
	} else if g.Lost != nil && *g.Lost > 0 {
		fmt.Fprintf(io.out, "lost: %d offsets were deleted before the group had read them\n", *g.Lost)
		fmt.Fprintf(io.out, "lost in: %s\n", strings.Join(g.lostIn, " "))
	}
}

func (g *describedGroup) printDiagnosis(io streams) {
	if g.Cause != "" {
		fmt.Fprintf(io.out, "cause: %s\n", printable(g.Cause))
		fmt.Fprintf(io.out, "diagnosis: %s\n", printable(g.Diagnosis))
		fmt.Fprintf(io.out, "next step: %s\n", printable(g.nextStep))
	}
}
