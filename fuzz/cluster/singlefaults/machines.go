package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"sekali/internal/localcluster"
)

// midWrite returns while writes are under way.
func (r *round) midWrite(ctx context.Context) error { return r.Load.Burst(ctx, 3) }

func (r *round) kill(ctx context.Context) error {
	r.mend = r.victim.Start
	return errors.Join(r.midWrite(ctx), r.victim.Kill())
}

func (r *round) freeze(ctx context.Context) error {
	r.mend = r.victim.Resume
	return errors.Join(r.midWrite(ctx), r.victim.Pause())
}

func (r *round) reboot(ctx context.Context) error {
	return errors.Join(r.midWrite(ctx), r.victim.PowerOff(), r.victim.Start())
}

// loseMachine leaves the connections open and silent, as a dead machine does. A new one takes its address.
func (r *round) loseMachine(ctx context.Context) error {
	r.mend = func() error { return replaceDisk(r.victim) }
	return errors.Join(r.midWrite(ctx), r.victim.Pause())
}

func replaceDisk(n *localcluster.Node) error {
	return errors.Join(n.PowerOff(), os.RemoveAll(n.Dir), n.Start())
}

func (r *round) cutPower(ctx context.Context) error {
	r.mend, r.leftOut = r.victim.Start, true
	return errors.Join(r.midWrite(ctx), r.Cluster.PowerOffAll(), r.partner.Start(), r.third.Start())
}

// fallBehind takes the victim down, and returns when the others have records that it lacks.
func (r *round) fallBehind(ctx context.Context) error {
	return errors.Join(r.victim.PowerOff(), r.awaitNone(ctx, "in the ISR", func(p partition) []int32 { return p.ISR }),
		r.progress(ctx))
}

func (r *round) cutPowerInRepair(ctx context.Context) error {
	return errors.Join(r.fallBehind(ctx), r.cutPower(ctx))
}

// loseBesideStale leaves the stale victim and a partner whose process was killed.
func (r *round) loseBesideStale(ctx context.Context) error {
	r.mend = func() error { return replaceDisk(r.third) }
	return errors.Join(r.fallBehind(ctx), r.midWrite(ctx), r.Cluster.KillAll(), r.partner.Start(), r.victim.Start())
}

const healSoon = "sekali.cluster.heal.after.ms=10000"

// loseAfterHealing loses a second of three voters, which only a cluster whose learner has taken the first one's vote
// survives.
func (r *round) loseAfterHealing(ctx context.Context) error {
	const learner = localcluster.Size + 1
	err := r.Cluster.Add(r.Dir, learner, func(_ *localcluster.Cluster, n *localcluster.Node) ([]string, error) {
		return append(localcluster.Serve(r.Daemon, n.Dir, n.Addr, healSoon).Args, "--join", r.third.Peer,
			"--peer", n.Peer, "--cluster-secret-file", filepath.Join(r.Dir, "secret")), nil
	})
	if err := errors.Join(err, r.Cluster.AwaitInSync(ctx), r.victim.PowerOff(),
		r.awaitNone(ctx, "a replica", func(p partition) []int32 { return p.Replicas })); err != nil {
		return err
	}
	err = r.Await(ctx, func() error {
		s, err := r.Cluster.Status(ctx)
		if err == nil && (s.Etcd == nil || !slices.Contains(s.Etcd.Voters, learner)) {
			err = fmt.Errorf("node %d does not vote", learner)
		}
		return err
	})
	if err != nil {
		return err
	}
	r.mend = func() error { return errors.Join(r.victim.Start(), r.partner.Start()) }
	return errors.Join(r.midWrite(ctx), r.partner.PowerOff())
}
