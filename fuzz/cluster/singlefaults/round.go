package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/fuzz/internal/campaign"
	"sekali/fuzz/internal/workload"
	"sekali/internal/localcluster"
)

const (
	pace = 500 * time.Millisecond // of the clients; most of a round's CPU time goes by it
	// hold is how long a lasting fault stays at least. It is well above the timers by which nodes react.
	hold = 15 * time.Second
)

// round is one plan on a cluster of its own. It never sets Harmed, so any exit of a node fails it.
type round struct {
	*campaign.Round
	plan
	network                localcluster.Network
	volumes                map[int32]*localcluster.Volume // by node; nil with the layout oneDisk
	victim, partner, third *localcluster.Node
	mend                   func() error // ends a lasting fault; nil if the fault is over by itself
	leftOut                bool         // the others go on without comparing their copies with the victim's
}

func steps(played *campaign.Round, p plan) []campaign.Step {
	r := &round{Round: played, plan: p}
	r.Row = p.row()
	inject := func(ctx context.Context) error { return p.inject(r, ctx) }
	return []campaign.Step{
		{Name: "found the cluster", Do: r.found, Failure: campaign.ErrSetup, Waits: 2},
		{Name: "inject the fault", Do: r.thawingOnError(inject), Failure: campaign.ErrStuck, Waits: 2},
		{Name: "serve in spite of it", Do: r.thawingOnError(r.serve), Failure: campaign.ErrStuck, Waits: 2},
		{Name: "read in spite of it", Do: r.thawingOnError(r.readDuringFault), Failure: campaign.ErrStuck, Waits: 2},
		{Name: "recover", Do: r.recover, Failure: campaign.ErrStuck, Waits: 2},
		{Name: "read everything", Do: r.Read, Failure: campaign.ErrStuck},
		{Name: "compare the replicas", Do: r.compareReplicas, Failure: campaign.ErrDiffer},
		{Name: "stop and check", Do: r.Check, Failure: campaign.ErrCheck},
	}
}

func (r *round) found(ctx context.Context) (err error) {
	program := localcluster.Sekali(r.Daemon)
	if r.Defer(r.network.Close); r.part == link {
		program = r.network.Connect(program)
	} else if r.healing {
		program = localcluster.Sekali(r.Daemon, healSoon)
	} else if r.layout != oneDisk {
		program = r.onVolumes(program)
	}
	if r.Cluster, err = localcluster.Start(ctx, r.Dir, program); err != nil {
		return err
	}
	load := workload.Config{Pace: pace, Patient: r.layout != oneDisk, Removers: true}
	if r.Load, err = workload.Start(ctx, r.Cluster, load); err != nil {
		return err
	}
	if err := errors.Join(r.Settle(ctx), r.Cluster.Rebalance(ctx), r.Settle(ctx)); err != nil {
		return err
	}
	nodes, err := r.Cluster.FromQuorumLeader(ctx)
	if err != nil {
		return err
	}
	r.victim, r.partner, r.third = nodes[r.first], nodes[r.second], nodes[localcluster.Size-r.first-r.second]
	r.Did = fmt.Sprintf("A is node %d", nodes[0].ID)
	r.Load.LongestWrite()
	r.Load.LongestStep()
	return nil
}

// progress waits until every client has been served.
func (r *round) progress(ctx context.Context) error { return r.Await(ctx, r.Load.Progress()) }

func (r *round) serve(ctx context.Context) error {
	if r.mend != nil {
		if err := campaign.Sleep(ctx, hold); err != nil {
			return err
		}
	}
	if err := r.progress(ctx); err != nil {
		return err
	}
	r.Did += fmt.Sprintf("; longest write pause %.2f s", r.Load.LongestWrite().Seconds())
	if r.layout != oneDisk {
		return r.checkPause()
	}
	return nil
}

// readDuringFault shows that no record depends on the part that has failed.
func (r *round) readDuringFault(ctx context.Context) error {
	if r.mend == nil {
		return nil
	}
	if err := r.Load.Finish(ctx); err != nil {
		return err
	}
	return errors.Join(r.Await(ctx, func() error { return r.Load.Resume(ctx) }), r.progress(ctx))
}

func (r *round) recover(ctx context.Context) error {
	if r.Load.LongestWrite(); r.mend != nil {
		if err := r.mend(); err != nil {
			return err
		}
	}
	if err := errors.Join(r.Await(ctx, func() error { return r.healthy(ctx) }), r.progress(ctx)); err != nil {
		return err
	}
	r.Did += fmt.Sprintf(", and %.2f s in the recovery", r.Load.LongestWrite().Seconds())
	return nil
}

// healthy allows for one problem. A node that was left out reports the write that a power cut interrupted, since it
// cannot know that nobody was promised it. The workload does know, and looks for every acknowledged record.
func (r *round) healthy(ctx context.Context) error {
	if s, err := r.Cluster.Status(ctx); err == nil && r.leftOut && len(s.Problems) == 1 {
		for _, f := range s.Findings {
			if f.Kind == "overridden" && f.Node == r.victim.ID {
				r.Did += " (it reports an interrupted write)"
				return nil
			}
		}
	}
	return r.Cluster.Healthy(ctx)
}

func (r *round) compareReplicas(ctx context.Context) error {
	if r.healing { // no node has every partition
		return nil
	}
	return r.Await(ctx, r.Load.CompareReplicas)
}

type partition = kmsg.MetadataResponseTopicPartition

// lacks is nil if, by the partner's metadata, the victim has a role in no partition.
func (r *round) lacks(ctx context.Context, role string, holders func(partition) []int32) error {
	m, err := r.partner.Metadata(ctx)
	if err != nil {
		return err
	}
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			if slices.Contains(holders(p), r.victim.ID) {
				return fmt.Errorf("node %d is still %s of %s-%d", r.victim.ID, role, *t.Topic, p.Partition)
			}
		}
	}
	return nil
}

func (r *round) awaitNone(ctx context.Context, role string, holders func(partition) []int32) error {
	return r.Await(ctx, func() error { return r.lacks(ctx, role, holders) })
}
