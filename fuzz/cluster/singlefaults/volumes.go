package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/fuzz/internal/campaign"
	"sekali/internal/localcluster"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// layout says where the nodes of a round keep their files.
type layout int

const (
	oneDisk   layout = iota // all in the round's directory
	volumes                 // each data directory is a file system of its own
	etcdApart               // likewise, but etcd's files stay in the round's directory
)

const (
	// leftFree is too little for the records of clients on a volume, but enough to follow and to rejoin an ISR.
	leftFree = 26 << 20

	// pauseMax fails a round on volumes. It is far above what a busy machine adds, and below the timeouts of the round's
	// clients: they must be sent away, and not give up by themselves.
	pauseMax = 25 * time.Second
)

// onVolumes mounts a volume for each node before it starts.
func (r *round) onVolumes(program localcluster.Program) localcluster.Program {
	r.volumes = map[int32]*localcluster.Volume{}
	return func(c *localcluster.Cluster, n *localcluster.Node) ([]string, error) {
		volume, err := localcluster.MountVolume("ext4", n.Dir+".img", n.Dir)
		if err != nil {
			return nil, err
		}
		r.volumes[n.ID] = volume
		r.Defer(func() {
			if err := volume.Unmount(); err != nil {
				fmt.Fprintln(os.Stderr, err)
			}
		})

		if r.layout == etcdApart {
			apart := n.Dir + "-quorum"
			if err := errors.Join(os.Mkdir(apart, 0o700), os.Symlink(apart, filepath.Join(n.Dir, store.QuorumDir))); err != nil {
				return nil, err
			}
		}
		return program(c, n)
	}
}

// thawingOnError thaws the volumes if a step fails, since the nodes could not be killed otherwise.
func (r *round) thawingOnError(step func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		err := step(ctx)
		if err == nil {
			return nil
		}
		for _, volume := range r.volumes {
			err = errors.Join(err, volume.Thaw())
		}
		return err
	}
}

func (r *round) freezeDisk(ctx context.Context) error {
	volume := r.volumes[r.victim.ID]
	r.mend = volume.Thaw
	return errors.Join(r.midWrite(ctx), volume.Freeze())
}

// fillDisk also keeps asking for preferred leaders, which must not bring the partitions back to the full node.
func (r *round) fillDisk(ctx context.Context) error {
	ballast := filepath.Join(r.victim.Dir, "ballast")
	r.mend = func() error { return os.Remove(ballast) }
	if err := r.midWrite(ctx); err != nil {
		return err
	}

	return r.awaitLeadsNothing(ctx, func() error {
		if err := growBallast(ballast); err != nil { // again and again, since the node frees what it has reserved
			return err
		}
		_, err := localcluster.Request[*kmsg.ElectLeadersResponse](ctx, r.partner, kmsg.NewPtrElectLeadersRequest())
		return err
	})
}

// growBallast lets a file take all space but leftFree.
func growBallast(name string) error {
	_, free, err := vfs.OS().Free(filepath.Dir(name))
	if err != nil || free <= leftFree {
		return err
	}

	f, err := vfs.OS().OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	size, err := f.Size()
	if err == nil {
		err = vfs.AllocateRange(f, size, free-leftFree)
	}
	return errors.Join(err, f.Close())
}

// checkPause reports the longest time for which any client, of transactions and groups too, got nothing done.
func (r *round) checkPause() error {
	pause := r.Load.LongestStep()
	r.Did += fmt.Sprintf(" (of any client %.2f s)", pause.Seconds())
	if pause > pauseMax {
		return fmt.Errorf("%w: a client was held up for %v", campaign.ErrStuck, pause)
	}
	return nil
}
