// Package racks measures reads from followers: how much a consumer gets from its own rack, and how much later than at
// the leader.
package racks

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
	"sekali/internal/localcluster"
)

const (
	selector = "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector"

	atLeader, atFollower = "at the leader", "at a follower"
	median               = "median ms"
)

var (
	timedLoads = []load{
		{name: "quiet", partitions: 1, every: 50 * time.Millisecond, records: 1},
		{name: "busy", partitions: 1, every: time.Millisecond, records: 10},
		{name: "transactions", partitions: 1, every: 50 * time.Millisecond, records: 1, transactional: true},
	}
	wideLoad = load{name: "wide", partitions: 12, every: time.Millisecond, records: 12}
)

type bench struct {
	suite.Options
	brokers *suite.Brokers
	topics  int
	delays  suite.Figures
	shares  []float64
}

func rackOf(id int32) string { return fmt.Sprint("rack", id) }

// Run measures the suite.
func Run(ctx context.Context, args []string) (met bool, err error) {
	b := &bench{Options: suite.Options{Rounds: 3, Turn: 3 * time.Second, Page: "bench/results/racks.md"}}
	if err := b.Parse("racks [flags]", args); err != nil {
		return false, err
	}
	program := func(c *localcluster.Cluster, n *localcluster.Node) ([]string, error) {
		return localcluster.Sekali(b.Sekali, selector, "broker.rack="+rackOf(n.ID))(c, n)
	}
	if b.brokers, err = b.Start(ctx, localcluster.Size, program); err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, b.brokers.Close()) }()
	for round := range b.Rounds {
		if err := b.round(ctx, round); err != nil {
			return false, err
		}
	}
	return b.publish()
}

func (b *bench) round(ctx context.Context, round int) error {
	for _, l := range timedLoads {
		for _, side := range suite.InTurn(round, atLeader, atFollower) {
			got, err := b.measure(ctx, l, side)
			if err != nil {
				return fmt.Errorf("%s, %s: %w", l.name, side, err)
			}
			b.delays.Add(l.name, median, side, got.medianMs)
		}
	}
	got, err := b.measure(ctx, wideLoad, atFollower)
	b.shares = append(b.shares, got.ownPercent)
	return err
}

func (b *bench) publish() (met bool, _ error) {
	results := []goal.Result{goal.AtLeast(99).Judge("traffic", "bytes from the consumer's own rack, %", b.shares)}
	for _, l := range timedLoads {
		results = append(results, goal.AtMost(2).Judge("latency", l.name+": a follower against the leader",
			suite.Ratios(b.delays.Of(l.name, median, atFollower), b.delays.Of(l.name, median, atLeader))))
	}
	met = !slices.ContainsFunc(results, func(r goal.Result) bool { return r.Verdict == goal.Missed })
	return met, b.Publish("Reads in the same rack", func(w io.Writer) {
		goal.NewRun("make bench-racks", b.Sekali, results).Table(w)
		fmt.Fprintf(w, method, b.Turn, b.delays.Table([]string{atLeader, atFollower}))
	})
}

const method = `
Three nodes in three racks share one machine with the franz-go clients, so the figures leave out the network between
zones. Records have 1 KiB and are written with acks=all. Each turn lasts %v and has a new topic and new clients.

- **Traffic** counts every byte that a consumer of 12 partitions receives, including metadata and redirects, at up to
  12,000 records a second.
- **Latency** runs from the call that produces a record to the poll that returns it with read_committed, on one
  partition. Only records from the consumer's own rack count. The quiet topic gets a record every 50 ms, and the busy
  one up to 10,000 a second. A transaction has one record, and begins every 50 ms.

%s`
