package cluster

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/fuzz/internal/workload"
	"sekali/internal/cluster/status"
	"sekali/internal/localcluster"
	"sekali/internal/storage/space"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

var filledBy = flag.String("filled-by", "", "a released daemon, which fills disks to the last byte; enables TestFull")

const (
	bulk       = "bulk"
	startsOver = "starts over"
)

// fullTrial is nodes on small disks of their own, under a workload.
type fullTrial struct {
	*trial
	load          *workload.Workload
	data, quorums []string // mount points

	stopBulk context.CancelFunc
	bulkEnds [partitions]atomic.Int64 // past the last acknowledged offset
}

func TestFull(t *testing.T) {
	if *binary == "" || *filledBy == "" {
		t.Skip("needs root and loop devices: run make cluster-full")
	}
	for _, kind := range []string{"ext4", "xfs"} {
		for _, c := range []struct {
			name, first string
			nodes       int
			apart       bool
			run         func(*fullTrial)
		}{
			{"producer", *binary, 3, false, filledByProducer},
			{"foreign", *binary, 3, false, filledByForeignFile},
			{"one", *binary, 3, false, oneDiskStaysFull},
			{"released", *filledBy, 3, false, filledByRelease},
			{"apart", *binary, 3, true, filledApart},
			{"heal", *binary, 4, false, healedOnceThereIsSpace},
			{"single", *binary, 1, false, filledAlone},
		} {
			t.Run(kind+"/"+c.name, func(t *testing.T) {
				f := startOnVolumes(t, kind, c.first, c.nodes, c.apart)
				c.run(f)
				f.resumes()
				ok(t, f.load.Finish(f.ctx))
				ok(t, f.Await(f.ctx, f.load.CompareReplicas))
				for _, n := range f.Nodes {
					if f.logged(n, startsOver) > 0 && c.name != "one" {
						t.Errorf("etcd ran out of space on node %d", n.ID)
					}
				}
			})
		}
	}
}

func filledByProducer(t *fullTrial) {
	t.startBulk()
	t.awaitFull(2)
	t.comesToRest()
	t.reads()
	t.restartAll()
	t.reads()
	ok(t.T, errors.Join(t.Nodes[0].Stop(t.ctx), t.Nodes[0].Start()))
	t.hasBulk()
	t.retain("1")
	t.resumes()

	t.retain("-1")
	t.startBulk()
	t.awaitFull(2)
	t.deleteBulk()
}

func filledByForeignFile(t *fullTrial) {
	t.writeBulk(80 << 20)
	offsets := t.growOffsetsLog()
	files := t.fill(t.data...)
	t.awaitFull(3)
	t.awaitShortened(offsets)
	t.reads()
	if t.createTopics(1, nil, "more") == nil {
		t.Error("a topic was created on full disks")
	}
	t.remove(files)
	t.resumes()

	ok(t.T, errors.Join(t.Nodes[0].Stop(t.ctx), t.Nodes[1].Kill(), t.Nodes[2].Kill()))
	t.fill(t.data...)
	t.each((*localcluster.Node).Start)
	t.awaitFull(3)
	t.reads()
	t.deleteBulk()
}

// growOffsetsLog has the groups commit until a partition of their offsets is worth shortening on a full disk, and
// returns its name.
func (t *fullTrial) growOffsetsLog() (partition string) {
	t.Helper()
	const worthShortening = 64 << 10
	ok(t.T, t.Await(t.ctx, func() error {
		for _, partition = range []string{"__consumer_offsets-0", "__consumer_offsets-1"} {
			batches, err := workload.Batches(filepath.Join(t.Nodes[0].Dir, partition))
			if err != nil || len(batches) > worthShortening {
				return err
			}
		}
		return errors.Join(t.load.Burst(t.ctx, 100), errors.New("the logs of the offsets are still short"))
	}))
	return partition
}

// awaitShortened waits until a node has deleted the partition's first segment.
func (t *fullTrial) awaitShortened(partition string) {
	t.Helper()
	ok(t.T, t.Await(t.ctx, func() error {
		for _, n := range t.Nodes {
			_, err := os.Stat(filepath.Join(n.Dir, partition, "00000000000000000000.log"))
			if errors.Is(err, os.ErrNotExist) {
				return nil
			}
		}
		return fmt.Errorf("every node still has the first segment of %s", partition)
	}))
}

// oneDiskStaysFull has a program take every block that its node frees, also over a start.
func oneDiskStaysFull(t *fullTrial) {
	n, files := t.Nodes[0], t.fill(t.data[0])
	whileFilling := func(try func() error) {
		ok(t.T, t.Await(t.ctx, func() error {
			t.fill(t.data[0])
			return try()
		}))
	}
	t.awaitFull(1)
	whileFilling(t.load.Progress())
	ok(t.T, n.Kill())
	spare, err := filepath.Glob(filepath.Join(n.Dir, store.QuorumDir, "member/wal/*.tmp"))
	ok(t.T, err)
	t.remove(append(spare, filepath.Join(n.Dir, space.SpareFile)))
	t.fill(t.data[0])
	ok(t.T, n.Start())
	for range 3 {
		whileFilling(t.load.Progress())
	}
	t.Logf("the node started over %d times", t.logged(n, startsOver))
	t.remove(files)
}

func filledByRelease(t *fullTrial) {
	t.startBulk()
	for t.logged(t.Nodes[0], "no space")+t.logged(t.Nodes[1], "no space") < 2 {
		ok(t.T, t.ctx.Err())
		time.Sleep(100 * time.Millisecond)
	}
	for _, n := range t.Nodes {
		_ = n.Kill() // the release may have ended by itself
	}
	t.fill(t.data...)
	t.each(func(n *localcluster.Node) error {
		return t.StartAs(n, localcluster.Sekali(*binary, workload.Settings...))
	})
	t.awaitFull(2)
	t.reads()
	t.deleteBulk()
}

func filledApart(t *fullTrial) {
	files := t.fill(t.quorums...)
	t.awaitFull(3)
	ok(t.T, t.Await(t.ctx, t.load.Progress()))
	t.restartAll()
	ok(t.T, t.Await(t.ctx, t.load.Progress()))
	t.remove(files)
	t.resumes()

	t.startBulk()
	t.awaitFull(2)
	t.reads()
	t.deleteBulk()
}

func filledAlone(t *fullTrial) {
	t.startBulk()
	t.awaitFull(1)
	t.reads()
	ok(t.T, t.Nodes[0].Kill())
	t.fill(t.data...)
	ok(t.T, t.Nodes[0].Start())
	t.reads()
	t.deleteBulk()
}

func mountVolume(t *testing.T, kind, dir string) string {
	t.Helper()
	volume, err := localcluster.MountVolume(kind, filepath.Join(t.TempDir(), "image"), dir)
	ok(t, err)
	t.Cleanup(func() { ok(t, volume.Unmount()) })
	return dir
}

// startOnVolumes gives etcd its own disk if apart is set: by a link on node 1, and by a mount point on the others.
func startOnVolumes(t *testing.T, kind, daemon string, nodes int, apart bool) *fullTrial {
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	t.Cleanup(cancel)
	f, dir := &fullTrial{trial: &trial{T: t, ctx: ctx}}, t.TempDir()
	if *keep != "" {
		dir = filepath.Join(*keep, t.Name())
	}
	program := func(c *localcluster.Cluster, n *localcluster.Node) ([]string, error) {
		f.data = append(f.data, mountVolume(t, kind, n.Dir))
		if quorum := filepath.Join(n.Dir, store.QuorumDir); apart && n.ID == 1 {
			f.quorums = append(f.quorums, mountVolume(t, kind, n.Dir+"-quorum"))
			ok(t, os.Symlink(n.Dir+"-quorum", quorum))
		} else if apart {
			f.quorums = append(f.quorums, mountVolume(t, kind, quorum))
		}
		return localcluster.Sekali(daemon, workload.Settings...)(c, n)
	}
	var err error
	f.Cluster, err = localcluster.StartNodes(ctx, dir, nodes, program)
	ok(t, err)
	closeAtEnd(t, f.Cluster)
	f.admin = f.adminAt(f.Nodes...)
	ok(t, f.CreateTopic(ctx, bulk, partitions, map[string]string{"segment.bytes": "8388608"}))
	f.load, err = workload.Start(ctx, f.Cluster, workload.Config{})
	ok(t, err)
	t.Cleanup(f.load.Close)
	ok(t, f.Await(ctx, f.load.Progress()))
	return f
}

// fill lets a foreign file take the last byte of each disk, and returns the files.
func (t *fullTrial) fill(dirs ...string) (files []string) {
	for _, dir := range dirs {
		files = append(files, filepath.Join(dir, "foreign"))
		f, err := vfs.OS().OpenFile(files[len(files)-1], os.O_RDWR|os.O_CREATE, 0o600)
		if vfs.IsNoSpace(err) {
			continue
		}
		ok(t.T, err)
		size, err := f.Size()
		ok(t.T, err)
		_, free, err := vfs.OS().Free(dir)
		ok(t.T, err)
		if most := free - 1<<20; most > 0 && vfs.AllocateRange(f, size, most) == nil {
			size += most
		}
		for block := make([]byte, 4096); err == nil; size += int64(len(block)) {
			_, err = f.WriteAt(block, size)
		}
		if !vfs.IsNoSpace(err) {
			t.Fatal(err)
		}
		ok(t.T, f.Close())
	}
	return files
}

func (t *fullTrial) remove(files []string) {
	for _, name := range files {
		ok(t.T, os.Remove(name))
	}
}

const bulkRecordBytes = 50_000

// produceBulk writes so many bytes in the background, and retries what is rejected until stopBulk.
func (t *fullTrial) produceBulk(bytes int) (done <-chan struct{}) {
	ctx, cancel := context.WithCancel(t.ctx)
	client := newClient(t.T, t.Addrs(), kgo.DefaultProduceTopic(bulk), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(120), kgo.WithContext(ctx))
	ended, value := make(chan struct{}), make([]byte, bulkRecordBytes)
	t.stopBulk = cancel
	go func() {
		defer close(ended)
		for i := 0; i < bytes/len(value) && ctx.Err() == nil; i++ {
			client.Produce(ctx, &kgo.Record{Partition: int32(i % partitions), Value: value}, func(r *kgo.Record, err error) {
				if err == nil {
					t.bulkEnds[r.Partition].Store(r.Offset + 1)
				}
			})
		}
		_ = client.Flush(ctx) // fails only at stopBulk
	}()
	return ended
}

func (t *fullTrial) startBulk()          { t.produceBulk(2 * localcluster.VolumeSize) }
func (t *fullTrial) writeBulk(bytes int) { <-t.produceBulk(bytes) }

// hasBulk stops the producer, and reads all that it had acknowledged.
func (t *fullTrial) hasBulk() {
	t.Helper()
	t.stopBulk()
	client := newClient(t.T, t.Addrs(), kgo.ConsumeTopics(bulk))
	defer client.Close()
	var next [partitions]int64
	for p := range partitions {
		for next[p] < t.bulkEnds[p].Load() {
			client.PollFetches(t.ctx).EachRecord(func(r *kgo.Record) {
				if at := next[r.Partition]; at > 0 && r.Offset != at || len(r.Value) != bulkRecordBytes {
					t.Fatalf("partition %d: %d bytes at offset %d, after %d", r.Partition, len(r.Value), r.Offset, at-1)
				}
				next[r.Partition] = r.Offset + 1
			})
			if t.ctx.Err() != nil {
				t.Fatalf("partition %d is read up to %d of %d", p, next[p], t.bulkEnds[p].Load())
			}
		}
		t.bulkEnds[p].Store(0)
	}
}

func (t *fullTrial) deleteBulk() {
	t.Helper()
	t.hasBulk()
	t.deleteTopics(bulk)
}

func (t *fullTrial) retain(ms string) {
	t.Helper()
	ok(t.T, t.Await(t.ctx, func() error {
		got, err := t.admin.AlterTopicConfigs(t.ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: &ms}}, bulk)
		if err != nil {
			return err
		}
		return got[0].Err
	}))
}

func (t *fullTrial) restartAll() {
	t.each((*localcluster.Node).Kill)
	t.each((*localcluster.Node).Start)
}

// awaitFull waits until the status names so many full disks.
func (t *fullTrial) awaitFull(disks int) {
	t.Helper()
	ok(t.T, t.Await(t.ctx, func() error {
		s, err := t.Status(t.ctx)
		if err != nil {
			return err
		}
		full := slices.DeleteFunc(s.Findings, func(f status.Finding) bool { return f.Kind != "full" })
		if len(full) < disks {
			return fmt.Errorf("full disks: %v, want %d", full, disks)
		}
		return nil
	}))
}

// comesToRest waits until no leader and no ISR has changed for a while.
func (t *fullTrial) comesToRest() {
	t.Helper()
	last, since := "", time.Now()
	ok(t.T, t.Await(t.ctx, func() error {
		now := fmt.Sprint(t.partitionsAt(t.Nodes[0], bulk), t.partitionsAt(t.Nodes[0], workload.Ledger))
		if now != last {
			last, since = now, time.Now()
		}
		if time.Since(since) < 3*time.Second {
			return fmt.Errorf("partitions keep changing: %s", now)
		}
		return nil
	}))
}

// reads requires that a new group joins, reads and commits.
func (t *fullTrial) reads() {
	t.Helper()
	client := newClient(t.T, t.Addrs(), kgo.ConsumerGroup(fmt.Sprint("late-", time.Now().UnixNano())),
		kgo.ConsumeTopics(workload.Ledger), kgo.DisableAutoCommit(), kgo.WithContext(t.ctx))
	defer client.Close()
	var records []*kgo.Record
	for len(records) == 0 {
		records = client.PollFetches(t.ctx).Records()
		ok(t.T, t.ctx.Err())
	}
	ok(t.T, t.Await(t.ctx, func() error { return client.CommitRecords(t.ctx, records...) }))
}

func (t *fullTrial) resumes() {
	t.Helper()
	ok(t.T, t.Await(t.ctx, t.load.Progress()))
	ok(t.T, t.Await(t.ctx, func() error { return t.Healthy(t.ctx) }))
}
