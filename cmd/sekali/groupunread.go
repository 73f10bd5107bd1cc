package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/cli/consume"
	"sekali/internal/clock"
	"sekali/internal/front/fronttag"
	"sekali/internal/share"
)

// unreadFigures tell what a consumer group has not read. They are missing where its coordinator does not tell them.
type unreadFigures struct {
	OldestMs *int64 `json:"oldest_age_ms,omitempty"` // 0: nothing is unread
	Lost     *int64 `json:"lost,omitempty"`

	oldestIn consume.Partition
	lostIn   []string // as --topic takes them
}

func (f *unreadFigures) add(in consume.Partition, u fronttag.Unread) {
	if f.Lost == nil {
		f.OldestMs, f.Lost = new(int64), new(int64)
	}

	if u.AgeMs > *f.OldestMs {
		*f.OldestMs, f.oldestIn = u.AgeMs, in
	}

	if u.Lost > 0 {
		*f.Lost += u.Lost
		f.lostIn = append(f.lostIn, fmt.Sprintf("%s:%d", cell(in.Topic), in.Number))
	}
}

// addUnread asks the coordinator for the ages and the losses. Without a response the group is shown without them.
func (g *describedGroup) addUnread(ctx context.Context, cl *kgo.Client) {
	if g.Type == share.Type || g.State == absentState {
		return
	}

	asked := kmsg.NewOffsetFetchRequestGroup()
	asked.Group = g.Group
	fronttag.Mark(&asked.UnknownTags)
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Groups = append(req.Groups, asked)

	resp, err := req.RequestWith(ctx, cl)
	if err != nil || len(resp.Groups) != 1 {
		return
	}

	found := map[consume.Partition]fronttag.Unread{}
	for _, t := range resp.Groups[0].Topics {
		for _, p := range t.Partitions {
			if u, ok := fronttag.UnreadOf(&p.UnknownTags); ok {
				in := consume.Partition{Topic: t.Topic, Number: p.Partition}
				found[in] = u
				g.add(in, u) // also where the group has no offset
			}
		}
	}

	for i := range g.Offsets {
		o := &g.Offsets[i]
		in := consume.Partition{Topic: o.Topic, Number: o.Partition}
		if u, ok := found[in]; ok {
			o.add(in, u)
		}
	}
}

// printUnread prints a line for the age and two for a loss, where there is any. They are not columns, because scripts
// read the table.
func (g *describedGroup) printUnread(io streams) {
	if g.Lost == nil {
		return
	}

	if *g.OldestMs > 0 {
		age := clock.Millis(*g.OldestMs).Round(time.Second)
		fmt.Fprintf(io.out, "oldest unread record: %v old, in %s-%d\n", age, cell(g.oldestIn.Topic), g.oldestIn.Number)
	}

	if *g.Lost > 0 {
		fmt.Fprintf(io.out, "lost: %d offsets were deleted before the group had read them\n", *g.Lost)
		fmt.Fprintf(io.out, "lost in: %s\n", strings.Join(g.lostIn, " "))
	}
}
