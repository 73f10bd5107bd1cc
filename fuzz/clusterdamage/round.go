package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/fuzz/internal/workload"
	"sekali/internal/localcluster"
)

// settings keep the files small, let the scrub come soon, and keep a busy machine from causing faults of its own.
var settings = slices.Concat(workload.Settings, []string{
	"sekali.wal.bytes=4194304", "sekali.scrub.interval.ms=2000",
	"sekali.replica.stall.ms=3000", "sekali.cluster.silence.ms=6000", "sekali.cluster.etcd.heartbeat.ms=100",
})

const (
	pace      = 400 * time.Millisecond // of the clients between bursts; most of a round's CPU time goes by it
	pollEvery = 200 * time.Millisecond
	// segmentBatches are enough large batches to fill a segment.
	segmentBatches = 21
)

// round is one plan on a cluster of its own.
type round struct {
	result
	dir      string
	cluster  *localcluster.Cluster
	load     *workload.Workload
	harmed   *localcluster.Node // nil before the harm
	verified bool               // every record has been looked for
	journal  string             // what was done when, to be read beside the nodes' logs
}

// play runs a round in dir, which it removes unless the round fails.
func play(ctx context.Context, dir string, p plan) result {
	r, began := &round{result: result{plan: p}, dir: dir}, time.Now()
	r.err = r.run(ctx)
	if r.load != nil {
		if r.err != nil && !r.verified { // whatever went wrong, a loss is the greater news
			last, cancel := context.WithTimeout(ctx, *patience/6)
			r.err = errors.Join(r.err, r.load.Verify(last))
			cancel()
		}
		r.load.Close()
		r.records = r.load.Acknowledged()
	}
	if r.cluster != nil {
		r.err = errors.Join(r.err, as(errExit, r.cluster.Close()), r.traces())
	}
	if r.took = time.Since(began); r.err == nil && !*keep {
		r.err = os.RemoveAll(dir)
	} else {
		r.err = errors.Join(r.err, os.WriteFile(filepath.Join(dir, "round.log"), []byte(r.journal+r.String()), 0o600))
	}
	return r.result
}

func (r *round) note(format string, args ...any) {
	r.journal += time.Now().Format("time=2006-01-02T15:04:05.000Z07:00 ") + fmt.Sprintf(format, args...) + "\n"
}

func (r *round) run(ctx context.Context) error {
	for _, step := range []struct {
		name    string
		do      func(context.Context) error
		failure error
	}{
		{"found the cluster", r.found, errSetup},
		{"copy the victim's directory", r.copyEarlier, errSetup},
		{"write on", r.writeOn, errSetup},
		{"move records to the bucket", r.awaitTiered, errSetup},
		{"kill and harm", r.strike, errSetup},
		{"start", r.start, errSetup},
		{"recover", r.settle, errStuck},
		{"move the leaders", func(ctx context.Context) error { return r.moveLeaders(ctx, r.leadsLast) }, errStuck},
		{"read everything", r.read, errStuck},
		{"compare the replicas", func(ctx context.Context) error { return r.await(ctx, r.load.CompareReplicas) }, errDiffer},
		{"end with nothing due", r.awaitTiered, errStuck},
		{"end healthy", r.awaitHealthy, errStuck},
		{"stop and check", r.check, errCheck},
	} {
		r.note("%s", step.name)
		ctx, cancel := context.WithTimeout(ctx, *patience)
		err := step.do(ctx)
		cancel()
		if err != nil {
			return fmt.Errorf("%s: %w", step.name, as(step.failure, err))
		}
	}
	return nil
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// await repeats try until it succeeds, and looks after the nodes that exit meanwhile.
func (r *round) await(ctx context.Context, try func() error) error {
	var last error
	for {
		if err := r.tend(ctx); err != nil {
			return err
		}
		err := try()
		if err == nil {
			return nil
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		if sleep(ctx, pollEvery) != nil {
			return last
		}
	}
}

func (r *round) awaitHealthy(ctx context.Context) error {
	return r.await(ctx, func() error { return r.cluster.Healthy(ctx) })
}

// settle waits until the cluster is healthy and serves every client.
func (r *round) settle(ctx context.Context) error {
	progress := r.load.Progress()
	if err := r.awaitHealthy(ctx); err != nil {
		return err
	}
	return r.await(ctx, progress)
}

func (r *round) found(ctx context.Context) (err error) {
	if err := os.Mkdir(r.dir, 0o700); err != nil {
		return err
	}
	program := localcluster.Sekali(*binary, slices.Concat(settings, r.tierSettings())...)
	if r.cluster, err = localcluster.Start(ctx, r.dir, program); err != nil {
		return err
	}
	load := workload.Config{Large: r.large, Pace: pace, Tiered: *tiered}
	if r.load, err = workload.Start(ctx, r.cluster, load); err != nil {
		return err
	}
	return errors.Join(r.settle(ctx), r.moveLeaders(ctx, r.leadsFirst), sleep(ctx, r.before))
}

func (r *round) earlierCopy() string { return filepath.Join(r.dir, "earlier") }

// copyEarlier copies the victim's directory as a snapshot of its volume would.
func (r *round) copyEarlier(ctx context.Context) error {
	if r.harm != earlier {
		return nil
	}
	n := r.cluster.Nodes[r.victim]
	return errors.Join(n.Pause(), r.await(ctx, func() error { // a rename that was under way fails the first attempt
		return errors.Join(os.RemoveAll(r.earlierCopy()), copyTree(r.earlierCopy(), n.Dir))
	}), n.Resume())
}

// writeOn makes the earlier state an outdated one, in records and in metadata.
func (r *round) writeOn(ctx context.Context) error {
	if n := r.cluster.Nodes[r.victim]; r.restart {
		if err := errors.Join(n.Stop(ctx), n.Start(), r.settle(ctx), r.cluster.Rebalance(ctx)); err != nil {
			return err
		}
	}
	if r.target.name == sealedSegment {
		if err := r.load.Burst(ctx, segmentBatches); err != nil {
			return err
		}
	}
	return errors.Join(r.load.AddTopic(ctx, "late"), sleep(ctx, r.after), r.awaitHealthy(ctx))
}

func (r *round) strike(ctx context.Context) (err error) {
	n := r.cluster.Nodes[r.victim]
	kill := n.Kill
	if r.killAll {
		kill = r.cluster.KillAll
	}
	if err := errors.Join(r.load.Burst(ctx, r.burst), kill()); err != nil {
		return err
	}
	if *recent {
		r.did = "flipped a bit in recent batches on every node"
		return damageRecent(r.cluster)
	}
	rng := rand.New(rand.NewPCG(r.seed, 1))
	// If no file of the target has content yet, or has changed, another target takes its place.
	for _, r.target = range slices.Concat([]target{r.target}, targets) {
		if r.did, err = inflict(rng, r.harm, r.target.name, n.Dir, r.earlierCopy()); !errors.Is(err, errNoEffect) {
			break
		}
	}
	r.harmed = n
	r.note("%s", r.did)
	return err
}

func (r *round) start(ctx context.Context) error {
	for _, s := range r.starts {
		if err := errors.Join(sleep(ctx, s.pause), r.cluster.Nodes[s.node].Start()); err != nil {
			return err
		}
		r.note("started node %d", s.node+1)
	}
	return nil
}

// moveLeaders makes the victim the preferred and the actual leader of every partition, if that is planned.
func (r *round) moveLeaders(ctx context.Context, planned bool) error {
	if !planned {
		return nil
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(r.cluster.Addrs()...), kgo.DisableClientMetrics())
	if err != nil {
		return err
	}
	defer client.Close()
	admin, id := kadm.NewClient(client), int32(r.victim+1)
	replicas := []int32{id, id%localcluster.Size + 1, (id+1)%localcluster.Size + 1}
	err = r.await(ctx, func() error {
		m, err := r.cluster.Nodes[r.victim].Metadata(ctx)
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
	return r.settle(ctx)
}

func (r *round) read(ctx context.Context) error {
	err := r.load.Finish(ctx)
	r.verified = ctx.Err() == nil
	return err
}

// check requires that every node stops in order and leaves a sound directory.
func (r *round) check(ctx context.Context) error {
	for _, n := range r.cluster.Nodes {
		if err := n.Stop(ctx); err != nil {
			return err
		}
	}
	for _, n := range r.cluster.Nodes {
		if out, err := exec.CommandContext(ctx, *binary, "check", n.Dir).CombinedOutput(); err != nil {
			return fmt.Errorf("node %d: %w\n%s", n.ID, err, out)
		}
	}
	return nil
}
