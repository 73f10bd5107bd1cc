package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/fuzz/internal/campaign"
	"sekali/fuzz/internal/workload"
	"sekali/internal/localcluster"
)

// settings keep the files small, let the scrub come soon, and keep a busy machine from causing faults of its own.
var settings = slices.Concat(workload.Settings, []string{
	"sekali.wal.bytes=4194304", "sekali.scrub.interval.ms=2000",
	"sekali.replica.stall.ms=3000", "sekali.cluster.silence.ms=6000", "sekali.cluster.etcd.heartbeat.ms=100",
})

const (
	pace = 400 * time.Millisecond // of the clients between bursts; most of a round's CPU time goes by it
	// segmentBatches are enough large batches to fill a segment.
	segmentBatches = 21
)

// round is one plan on a cluster of its own.
type round struct {
	*campaign.Round
	plan
}

func steps(played *campaign.Round, p plan) []campaign.Step {
	r := &round{played, p}
	r.Row = row(p.target, p.harm)
	return []campaign.Step{
		{Name: "found the cluster", Do: r.found, Failure: campaign.ErrSetup},
		{Name: "copy the victim's directory", Do: r.copyEarlier, Failure: campaign.ErrSetup},
		{Name: "write on", Do: r.writeOn, Failure: campaign.ErrSetup},
		{Name: "move records to the bucket", Do: r.awaitTiered, Failure: campaign.ErrSetup},
		{Name: "kill and harm", Do: r.strike, Failure: campaign.ErrSetup},
		{Name: "start", Do: r.start, Failure: campaign.ErrSetup},
		{Name: "recover", Do: r.Settle, Failure: campaign.ErrStuck},
		{Name: "move the leaders", Do: r.moveLeadersLast, Failure: campaign.ErrStuck},
		{Name: "read everything", Do: r.Read, Failure: campaign.ErrStuck},
		{Name: "compare the replicas", Do: r.compareReplicas, Failure: campaign.ErrDiffer},
		{Name: "end with nothing due", Do: r.awaitTiered, Failure: campaign.ErrStuck},
		{Name: "end healthy", Do: r.AwaitHealthy, Failure: campaign.ErrStuck},
		{Name: "stop and check", Do: r.Check, Failure: campaign.ErrCheck},
	}
}

func (r *round) found(ctx context.Context) (err error) {
	program := localcluster.Sekali(r.Daemon, slices.Concat(settings, r.tierSettings())...)
	if r.Cluster, err = localcluster.Start(ctx, r.Dir, program); err != nil {
		return err
	}
	load := workload.Config{Large: r.large, Pace: pace, Tiered: *tiered, Removers: true}
	if r.Load, err = workload.Start(ctx, r.Cluster, load); err != nil {
		return err
	}
	return errors.Join(r.Settle(ctx), r.moveLeaders(ctx, r.leadsFirst), campaign.Sleep(ctx, r.before))
}

func (r *round) earlierCopy() string { return filepath.Join(r.Dir, "earlier") }

// copyEarlier copies the victim's directory as a snapshot of its volume would.
func (r *round) copyEarlier(ctx context.Context) error {
	if r.harm != earlier {
		return nil
	}
	return r.Snapshot(ctx, r.Cluster.Nodes[r.victim], r.earlierCopy())
}

// writeOn makes the earlier state an outdated one, in records and in metadata.
func (r *round) writeOn(ctx context.Context) error {
	if n := r.Cluster.Nodes[r.victim]; r.restart {
		if err := errors.Join(n.Stop(ctx), n.Start(), r.Settle(ctx), r.Cluster.Rebalance(ctx)); err != nil {
			return err
		}
	}
	if r.target.name == sealedSegment {
		if err := r.Load.Burst(ctx, segmentBatches); err != nil {
			return err
		}
	}
	return errors.Join(r.Load.AddTopic(ctx, "late"), campaign.Sleep(ctx, r.after), r.AwaitHealthy(ctx))
}

func (r *round) strike(ctx context.Context) (err error) {
	n := r.Cluster.Nodes[r.victim]
	kill := n.Kill
	if r.killAll {
		kill = r.Cluster.KillAll
	}
	if err := errors.Join(r.Load.Burst(ctx, r.burst), kill()); err != nil {
		return err
	}
	if *recent {
		r.Did = "flipped a bit in recent batches on every node"
		return damageRecent(r.Cluster)
	}
	rng := rand.New(rand.NewPCG(r.seed, 1))
	// If no file of the target has content yet, or has changed, another target takes its place.
	for _, r.target = range slices.Concat([]target{r.target}, targets) {
		if r.Did, err = inflict(rng, r.harm, r.target.name, n.Dir, r.earlierCopy()); !errors.Is(err, errNoEffect) {
			break
		}
	}
	r.Harmed, r.Row = n, row(r.target, r.harm)
	r.Note("%s", r.Did)
	return err
}

func (r *round) start(ctx context.Context) error {
	for _, s := range r.starts {
		if err := errors.Join(campaign.Sleep(ctx, s.pause), r.Cluster.Nodes[s.node].Start()); err != nil {
			return err
		}
		r.Note("started node %d", s.node+1)
	}
	return nil
}

// moveLeaders makes the victim the preferred and the actual leader of every partition, if that is planned.
func (r *round) moveLeaders(ctx context.Context, planned bool) error {
	if !planned {
		return nil
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(r.Cluster.Addrs()...), kgo.DisableClientMetrics())
	if err != nil {
		return err
	}
	defer client.Close()
	admin, id := kadm.NewClient(client), int32(r.victim+1)
	replicas := []int32{id, id%localcluster.Size + 1, (id+1)%localcluster.Size + 1}
	err = r.Await(ctx, func() error {
		m, err := r.Cluster.Nodes[r.victim].Metadata(ctx)
		if err != nil {
			return err
		}
		var order kadm.AlterPartitionAssignmentsReq
		var elsewhere error
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				if order.Assign(*t.Topic, p.Partition, replicas); p.Leader != id {
					elsewhere = fmt.Errorf("%s-%d has leader %d and ISR %v", *t.Topic, p.Partition, p.Leader, p.ISR)
				}
			}
		}
		if elsewhere == nil {
			return nil
		}
		moved, err := admin.AlterPartitionAssignments(ctx, order)
		if err = cmp.Or(err, moved.Error()); err == nil {
			_, err = admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, nil)
		}
		return errors.Join(elsewhere, err)
	})
	if err != nil {
		return err
	}
	return r.Settle(ctx)
}

func (r *round) moveLeadersLast(ctx context.Context) error { return r.moveLeaders(ctx, r.leadsLast) }

func (r *round) compareReplicas(ctx context.Context) error {
	return r.Await(ctx, r.Load.CompareReplicas)
}
