package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/fuzz/internal/campaign"
	"sekali/fuzz/internal/workload"
	"sekali/internal/localcluster"
)

// A slip would cost records after slipGrace. It is taken back at once, and slipOver passes before the node returns.
const (
	slipGrace = 3 * day
	slipOver  = slipGrace + day
)

// statements is a topic whose records share their key, and which is not meant to be compacted.
const statements = "statements"

// The ways in which a node is away.
const (
	paused = "paused"
	cutOff = "cut off"
	down   = "down"
)

// slip is a setting that keeps less.
type slip struct {
	topic  string            // the node that is away leads or follows its first partition
	set    map[string]string // by a request, which is taken back by deleting them
	former map[string]string // or by setting these again
	forAll bool              // they are defaults of all nodes, and not the topic's own
	line   string            // instead of a request: a line in every node's file
}

var graceMs = fmt.Sprint(slipGrace.Milliseconds())

var slips = map[string]slip{
	"a topic's retention":        {topic: workload.Ledger, set: map[string]string{"retention.ms": graceMs}},
	"a tiered topic's retention": {topic: tiered, set: map[string]string{"retention.ms": graceMs}},
	"the default retention": {topic: workload.Ledger, forAll: true,
		set: map[string]string{"log.retention.ms": graceMs}},
	"the window of ids": {topic: workload.Orders,
		set:    map[string]string{"sekali.dedup.window.ms": graceMs},
		former: map[string]string{"sekali.dedup.window.ms": fmt.Sprint(idWindow.Milliseconds())}},
	"compaction": {topic: statements,
		set:    map[string]string{"cleanup.policy": "compact", "min.compaction.lag.ms": graceMs},
		former: map[string]string{"cleanup.policy": "delete"}},
	"retention in every file": {topic: workload.Ledger, line: "log.retention.ms=" + graceMs},
	"offsets in every file": {topic: "__consumer_offsets",
		line: fmt.Sprint("offsets.retention.minutes=", int(slipGrace.Minutes()))},
}

func slipNames() []string { return slices.Sorted(maps.Keys(slips)) }

// takeBack makes a slip, takes it back while a node is away, and lets that node return when the slip would have cost
// records.
func (r *round) takeBack(ctx context.Context) error {
	s := slips[r.variant]
	away := r.Cluster.Nodes[r.victim]
	stays := r.Cluster.Nodes[(r.victim+1)%r.nodes]
	leader := away
	if r.follows {
		leader = stays
	}

	// Retention and compaction take only segments below the recovery point, which a restart moves at once.
	prepare := func(ctx context.Context) error { return r.Load.AddStatements(ctx, statements) }
	err := inTurn(ctx, prepare, r.work, r.rest, r.linger, r.rebooting(r.chosen()))
	if err != nil {
		return err
	}

	err = inTurn(ctx, r.slipping(s, away), r.preferring(leader), r.linger, r.leaving(away), r.takingBack(s, stays),
		r.passing(slipOver), sleeping(lingerFor), r.returning(away), r.linger)
	if err != nil || s.line == "" {
		return err
	}
	return r.rebooting(r.Cluster.Nodes, writing(r.rightSettings(), r.Cluster.Nodes))(ctx)
}

// sleeping lets real time pass. Unlike linger it asks nothing of a node, which may be away.
func sleeping(d time.Duration) act {
	return func(ctx context.Context) error { return campaign.Sleep(ctx, d) }
}

func (r *round) slipping(s slip, through *localcluster.Node) act {
	if s.line != "" {
		return r.rebooting(r.Cluster.Nodes, writing(r.rightSettings()+s.line+"\n", r.Cluster.Nodes))
	}
	return r.altering(through, s, s.set)
}

// takingBack returns when the cluster has the former setting again.
func (r *round) takingBack(s slip, through *localcluster.Node) act {
	if s.line == "" {
		return r.altering(through, s, s.former)
	}

	return func(ctx context.Context) error {
		third := r.Cluster.Nodes[(r.victim+2)%r.nodes]
		before, err := os.ReadFile(third.Log)
		if err != nil {
			return err
		}

		one := []*localcluster.Node{through} // is enough to keep more
		if err := errors.Join(r.stop(ctx, one...), writeSettings(r.rightSettings(), one...), r.start(one...)); err != nil {
			return err
		}

		return r.Await(ctx, func() error {
			log, err := os.ReadFile(third.Log)
			if err == nil && !bytes.Contains(log[len(before):], []byte("the nodes disagree about")) {
				err = fmt.Errorf("node %d has not seen the settings of node %d", third.ID, through.ID)
			}
			return err
		})
	}
}

// altering gives the settings of a slip these values, and deletes those that have none.
func (r *round) altering(through *localcluster.Node, s slip, values map[string]string) act {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker}
	if !s.forAll {
		resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeTopic, s.topic
	}
	for name := range s.set {
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: kmsg.IncrementalAlterConfigOpDelete}
		if value, ok := values[name]; ok {
			change.Op, change.Value = kmsg.IncrementalAlterConfigOpSet, &value
		}
		resource.Configs = append(resource.Configs, change)
	}

	return func(ctx context.Context) error {
		r.Note("node %d is asked for %v", through.ID, values)
		return r.Await(ctx, func() error {
			req := kmsg.NewPtrIncrementalAlterConfigsRequest()
			req.Resources = append(req.Resources, resource)
			resp, err := localcluster.Request[*kmsg.IncrementalAlterConfigsResponse](ctx, through, req)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
		})
	}
}

func (r *round) leaving(n *localcluster.Node) act {
	return func(ctx context.Context) (err error) {
		r.Note("node %d is %s", n.ID, r.absence)
		switch r.absence {
		case paused:
			return n.Pause()
		case down:
			return r.stop(ctx, n)
		}

		for _, other := range r.Cluster.Nodes {
			if other != n {
				err = errors.Join(err, r.network.Drop(n, other), r.network.Drop(other, n))
			}
		}
		return err
	}
}

func (r *round) returning(n *localcluster.Node) act {
	return func(context.Context) error {
		r.Note("node %d returns", n.ID)
		switch r.absence {
		case paused:
			return n.Resume()
		case down:
			return r.start(n)
		}
		return r.network.Restore()
	}
}

func (r *round) preferring(n *localcluster.Node) act {
	return func(ctx context.Context) error {
		r.Note("node %d leads", n.ID)
		return r.Cluster.Prefer(ctx, n)
	}
}

// leadInTurn reads everything and sends every id again under each node's lead, since a copy that has lost something
// does not show it while it follows. The node that was away begins, before anything could be copied to it.
func (r *round) leadInTurn(ctx context.Context) error {
	if r.absence == "" || r.nodes == 1 {
		return nil
	}

	for i := range r.nodes {
		n := r.Cluster.Nodes[(r.victim+i)%r.nodes]
		if err := inTurn(ctx, r.preferring(n), r.readAll, r.writeOn, r.rest); err != nil {
			return err
		}
	}
	return nil
}
