package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/fuzz/internal/campaign"
	"sekali/fuzz/internal/workload"
	"sekali/internal/localcluster"
	"sekali/internal/storage/store"
)

func (r *round) slowDisk(ctx context.Context) error {
	strace, err := r.victim.DelayFlushes(700 * time.Millisecond)
	if err != nil {
		return campaign.As(campaign.ErrSetup, err)
	}
	r.Defer(strace.Kill)
	r.mend = func() error {
		defer strace.Kill()
		return strace.Alive()
	}
	return r.awaitLeadsNothing(ctx, func() error { return nil })
}

// awaitLeadsNothing waits until the victim has stayed without leaderships for a while, although it is preferred for a
// third of them. It calls meanwhile before each look.
func (r *round) awaitLeadsNothing(ctx context.Context, meanwhile func() error) error {
	began, led := time.Now(), time.Now()
	return r.Await(ctx, func() error {
		if err := meanwhile(); err != nil {
			return err
		}
		if err := r.lacks(ctx, "the leader", func(p partition) []int32 { return []int32{p.Leader} }); err != nil {
			led = time.Now()
			return err
		}
		if time.Since(led) < hold {
			return errors.New("the node keeps getting leaderships back")
		}
		r.Did += fmt.Sprintf("; led nothing after %.0f s", led.Sub(began).Seconds())
		return nil
	})
}

func (r *round) emptyDisk(ctx context.Context) error {
	return errors.Join(r.midWrite(ctx), replaceDisk(r.victim))
}

// rebootWith reboots the victim with dir in the place of its data directory.
func (r *round) rebootWith(ctx context.Context, dir string) error {
	n := r.victim
	return errors.Join(r.midWrite(ctx), n.PowerOff(), os.RemoveAll(n.Dir), os.Rename(dir, n.Dir), n.Start())
}

func (r *round) bootWithoutVolume(ctx context.Context) error {
	n, volume := r.victim, filepath.Join(r.Dir, "volume")
	return errors.Join(n.PowerOff(), os.Rename(n.Dir, volume), n.Start(), r.Settle(ctx), r.rebootWith(ctx, volume))
}

// restoreOldCopy puts back a snapshot from before the victim's last restart.
func (r *round) restoreOldCopy(ctx context.Context) error {
	n, snapshot := r.victim, filepath.Join(r.Dir, "snapshot")
	return errors.Join(r.Snapshot(ctx, n, snapshot), r.Load.AddTopic(ctx, "late"), n.Stop(ctx), n.Start(), r.Settle(ctx),
		r.rebootWith(ctx, snapshot))
}

func (r *round) damageClusterFile(ctx context.Context) error {
	n := r.victim
	return errors.Join(r.midWrite(ctx), n.Kill(), flipBit(filepath.Join(n.Dir, store.ClusterFile), 0), n.Start())
}

// swapProperties gives the victim another node's file, as a tool that copies settings might.
func (r *round) swapProperties(ctx context.Context) error {
	own, other := filepath.Join(r.victim.Dir, store.PropertiesFile), filepath.Join(r.partner.Dir, store.PropertiesFile)
	return errors.Join(r.midWrite(ctx), r.victim.Kill(), os.Remove(own), campaign.CopyTree(own, other), r.victim.Start())
}

func (r *round) rebuildFromDamagedBatch(ctx context.Context) error {
	const leaderEpochAt = 14 // in the first batch; no checksum covers it
	return r.rebuildFrom(ctx, workload.Ledger, "*00000.log", func(f string) error { return flipBit(f, leaderEpochAt) })
}

// rebuildWithoutSnapshot needs logs whose first records are gone, since only those are copied as whole files.
func (r *round) rebuildWithoutSnapshot(ctx context.Context) error {
	const topic, records = "trimmed", 4 // each fills a segment
	client, err := kgo.NewClient(kgo.SeedBrokers(r.Cluster.Addrs()...), kgo.DisableClientMetrics(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	defer client.Close()
	err = r.Cluster.CreateTopic(ctx, topic, localcluster.Size, map[string]string{"segment.bytes": "1048576"})
	var starts kadm.Offsets
	for i := int32(0); i < records*localcluster.Size && err == nil; i++ {
		starts.AddOffset(topic, i/records, records/2, -1)
		record := &kgo.Record{Topic: topic, Partition: i / records, Value: make([]byte, 600<<10)}
		err = client.ProduceSync(ctx, record).FirstErr()
	}
	deleted, failure := kadm.NewClient(client).DeleteRecords(ctx, starts)
	if err := cmp.Or(err, failure, deleted.Error()); err != nil {
		return campaign.As(campaign.ErrSetup, err)
	}
	return r.rebuildFrom(ctx, topic, "*.snapshot", os.Remove)
}

// rebuildFrom harms files of the partition that the running victim leads, and replaces another node's disk.
func (r *round) rebuildFrom(ctx context.Context, topic, pattern string, harm func(file string) error) error {
	var files []string
	err := r.Await(ctx, func() error {
		for p := range int32(localcluster.Size) {
			leader, err := r.Cluster.Leader(ctx, topic, p)
			if leader == r.victim {
				files, err = filepath.Glob(filepath.Join(leader.Dir, fmt.Sprint(topic, "-", p), pattern))
			}
			if err != nil || files != nil {
				return err
			}
		}
		return fmt.Errorf("%w: node %d leads no partition of %s with %s", campaign.ErrSetup, r.victim.ID, topic, pattern)
	})
	for _, file := range files {
		err = errors.Join(err, harm(file))
	}
	return errors.Join(err, replaceDisk(r.partner))
}

// flipBit changes a file in place, so that a node that has it open sees the change.
func flipBit(file string, at int64) error {
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	var b [1]byte
	if _, err = f.ReadAt(b[:], at); err == nil {
		_, err = f.WriteAt([]byte{b[0] ^ 1}, at)
	}
	return errors.Join(err, f.Close())
}
