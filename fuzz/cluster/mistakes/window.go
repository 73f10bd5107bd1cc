package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"sekali/fuzz/internal/campaign"
	"sekali/fuzz/internal/workload"
	"sekali/internal/localcluster"
	"sekali/internal/localcluster/idload"
)

const (
	windowTopic = "replayed"
	// windowIDs is more than a partition keeps in memory, so that it has runs.
	windowIDs = 600_000
	// repeatGap is how many ids are left out after each that is sent again.
	repeatGap = 199
)

// changeWindow sets, lengthens, removes and sets again the window of a topic with runs, changes its scope and adds a
// partition. After each step it sends old ids again. On a cluster, one node misses the longer window, and leads next.
func (r *round) changeWindow(ctx context.Context) error {
	away := r.Cluster.Nodes[r.victim]
	lengthen := r.alteringWindow("--dedup", "7d")
	if r.nodes > 1 {
		whileDown := r.rebooting(r.chosen(), lengthen, r.repeatWindow)
		lengthen = func(ctx context.Context) error {
			return inTurn(ctx, whileDown, r.AwaitHealthy, r.preferring(away))
		}
	}

	return inTurn(ctx, r.rest, r.fillWindowTopic,
		r.alteringWindow("--dedup", "1h"), r.repeatWindow, r.awaitingRuns(true),
		r.alteringWindow("--dedup", "1s"), r.awaitingRuns(false),
		lengthen, r.repeatWindow,
		r.alteringWindow("--dedup", "0"), r.alteringWindow("--dedup", "7d"), r.perhapsRestart, r.repeatWindow,
		r.alteringWindow("--set", "sekali.dedup.scope=partition"),
		r.alteringWindow("--set", "sekali.dedup.scope=topic", "--partitions", "2"), r.repeatingIn(2))
}

func (r *round) idTopic(partitions int32) idload.Topic {
	return idload.Topic{Addrs: r.Cluster.Addrs(), Name: windowTopic, Partitions: partitions}
}

func (r *round) fillWindowTopic(ctx context.Context) error {
	settings := map[string]string{"cleanup.policy": "delete", "retention.ms": "-1", "segment.bytes": "4194304"}
	if err := r.Cluster.CreateTopic(ctx, windowTopic, 1, settings); err != nil {
		return err
	}
	return r.idTopic(1).WriteRange(ctx, 0, windowIDs, 0)
}

// alteringWindow runs `topic alter`, and again if a node's absence has failed it.
func (r *round) alteringWindow(flags ...string) act {
	args := append([]string{"topic", "alter", windowTopic}, flags...)
	return func(ctx context.Context) error {
		return r.Await(ctx, func() error { return r.must(ctx, args...) })
	}
}

// awaitingRuns waits until every node has runs of the topic, or until none has, which shows that its ids have expired.
func (r *round) awaitingRuns(wanted bool) act {
	check := func(n *localcluster.Node) error {
		runs, err := filepath.Glob(filepath.Join(n.Dir, windowTopic+"-0", idload.RunFiles))
		if err == nil && wanted != (len(runs) > 0) {
			err = fmt.Errorf("node %d has %d runs of ids", n.ID, len(runs))
		}
		return err
	}

	return func(ctx context.Context) error {
		return r.Await(ctx, func() error { return localcluster.Each(r.Cluster.Nodes, check) })
	}
}

func (r *round) repeatWindow(ctx context.Context) error { return r.repeatingIn(1)(ctx) }

// repeatingIn sends ids from all over the topic to so many partitions, and requires that none is stored again.
func (r *round) repeatingIn(partitions int32) act {
	return func(ctx context.Context) error {
		topic := r.idTopic(partitions)
		if err := topic.WriteRange(ctx, 0, windowIDs, repeatGap); err != nil {
			return err
		}

		err := topic.Audit(ctx, windowIDs)
		if errors.Is(err, idload.ErrDoubled) {
			return campaign.As(workload.ErrDoubled, err)
		}
		return err
	}
}
