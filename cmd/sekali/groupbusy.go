package main

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/clock"
	"sekali/internal/share"
)

// This file lets a plan foresee that the coordinator will reject its order. The requests have no way to only ask.

const (
	// stopMembers also explains the members that are left after a stop.
	stopMembers = "stop them first, and note that a static member (group.instance.id) stays after its stop until its " +
		"session.timeout.ms has passed"
	groupBusy = "it has members; " + stopMembers
	// workersPatience is how long a coordinator lets an order wait for workers that have just stopped.
	workersPatience = 3500 * time.Millisecond
)

// whyInUse returns why a group could not be deleted now, or nothing.
func whyInUse(ctx context.Context, cl *kgo.Client, l kadm.ListedGroup) (string, error) {
	if l.GroupType != share.Type {
		if l.State != "Empty" {
			return groupBusy, nil
		}
		return "", nil
	}

	// A queue with unfinished deliveries is in use. If it only has members, they may have just stopped, so wait for them
	// as the coordinator would.
	for ends := time.Now().Add(workersPatience); ; {
		g, err := describeGroup(ctx, cl, l)
		switch {
		case err != nil:
			return "", unwrapShards(err)
		case slices.ContainsFunc(g.Offsets, func(o describedOffset) bool {
			return o.Queue != nil && *o.Queue != queueBacklog{}
		}):
			return queueBusy, nil
		case len(g.Members) == 0:
			return "", nil
		case time.Now().After(ends) || !clock.SleepUnless(clock.Real(), listPause, ctx.Done()):
			return queueBusy, nil
		}
	}
}

// warnIfInUse adds to a plan that its group is in use. The plan is of use meanwhile, so this is no error.
func warnIfInUse(ctx context.Context, io streams, cl *kgo.Client, group string) {
	listed, _ := groupQuery{names: []string{group}}.list(ctx, cl) // the plan has shown any error
	l, exists := listed[group]
	if !exists {
		return
	}

	why, _ := whyInUse(ctx, cl, l)
	if why == groupBusy {
		why = "for the topics that the group reads, because " + why
	} else if why != "" {
		why = "because " + why
	}
	if why != "" {
		printWarnings(io.err, []string{"--execute is rejected " + why})
	}
}
