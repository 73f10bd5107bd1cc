package cluster

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/fuzz/internal/workload"
	"sekali/internal/localcluster"
)

var (
	binary = flag.String("sekali", "", "the daemon to test")
	rounds = flag.Int("rounds", 1, "of all faults")
	keep   = flag.String("dir", "", "an empty directory for data and logs, which are then kept")
)

const topic, partitions = workload.Ledger, workload.StreamPartitions

// patience ends a step that hangs; it is no measure of speed.
const patience = time.Minute

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newClient(t *testing.T, addrs []string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(addrs...), kgo.MetadataMinAge(50 * time.Millisecond),
		kgo.AlwaysRetryEOF(), // a node may be killed before its first response on a connection
		kgo.RequestTimeoutOverhead(time.Second), kgo.FetchMaxWait(200 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond })}, opts...)...)
	ok(t, err)
	t.Cleanup(client.Close)
	return client
}

func startTraffic(t *testing.T, addrs []string, timeout time.Duration) *workload.Stream {
	t.Helper()
	s, err := workload.StartStream(addrs, timeout)
	ok(t, err)
	t.Cleanup(s.Close)
	return s
}

// trial is one step on a cluster under traffic.
type trial struct {
	*testing.T
	*localcluster.Cluster
	ctx     context.Context
	traffic *workload.Stream
	admin   *kadm.Client
	mark    int64 // the offset that the idle groups have committed
}

var faults = []struct {
	name   string
	inject func(*trial)
}{
	{"kill a leader", func(t *trial) { t.without(t.leader(), (*localcluster.Node).Kill) }},
	{"kill etcd's leader", func(t *trial) {
		n, _, err := t.QuorumLeader(t.ctx)
		ok(t.T, err)
		t.without(n, (*localcluster.Node).Kill)
	}},
	{"pause a leader", func(t *trial) {
		n := t.leader()
		ok(t.T, n.Pause())
		t.flows()
		ok(t.T, n.Resume())
	}},
	{"pause a follower", pauseFollower},
	{"rolling restart", func(t *trial) {
		for _, n := range t.Nodes {
			t.without(n, func(n *localcluster.Node) error { return n.Stop(t.ctx) })
			ok(t.T, t.AwaitInSync(t.ctx))
		}
	}},
	{"empty the coordinator, then kill another node", func(t *trial) {
		n, err := t.Coordinator(t.ctx, workload.ReaderGroup)
		ok(t.T, err)
		t.without(n, func(n *localcluster.Node) error { return errors.Join(n.Kill(), os.RemoveAll(n.Dir)) })
		ok(t.T, t.Rebalance(t.ctx))
		t.without(t.Nodes[n.ID%localcluster.Size], (*localcluster.Node).Kill)
	}},
	{"kill all", func(t *trial) {
		for _, step := range []func(*localcluster.Node) error{
			(*localcluster.Node).Pause, (*localcluster.Node).Kill, (*localcluster.Node).Start,
		} {
			for _, n := range t.Nodes {
				ok(t.T, step(n))
			}
		}
	}},
}

// pauseFollower pauses a node that has just restarted, and so leads nothing yet.
func pauseFollower(t *trial) {
	n := t.Nodes[t.leader().ID%localcluster.Size]
	t.without(n, (*localcluster.Node).Kill)
	ok(t.T, t.AwaitInSync(t.ctx))
	ok(t.T, n.Pause())
	t.flows()
	ok(t.T, n.Resume())
}

func (t *trial) leader() *localcluster.Node {
	n, err := t.Leader(t.ctx, topic, 0)
	ok(t.T, err)
	return n
}

// without ends a node, sees the others serve, and starts it again.
func (t *trial) without(n *localcluster.Node, end func(*localcluster.Node) error) {
	t.Helper()
	ok(t.T, end(n))
	t.flows()
	ok(t.T, n.Start())
}

func (t *trial) flows() {
	t.Helper()
	ok(t.T, errors.Join(t.Await(t.ctx, t.traffic.Progress()), t.traffic.Err()))
}

// idleGroups commit once before each fault, so no later commit hides a lost one. Each has its own partition of
// __consumer_offsets.
var idleGroups = []string{"idle-0", "idle-1", "idle-2"}

func (t *trial) commitIdleGroups() {
	t.Helper()
	t.mark = time.Now().UnixNano()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, t.mark, -1)
	for _, id := range idleGroups {
		ok(t.T, t.Await(t.ctx, func() error { return t.admin.CommitAllOffsets(t.ctx, id, offsets) }))
	}
}

// recovered waits for full ISRs and progress, and checks that no acknowledged commit is lost.
func (t *trial) recovered() {
	t.Helper()
	ok(t.T, t.Rebalance(t.ctx))
	t.hasIdleGroups()
	t.flows()
}

func (t *trial) hasIdleGroups() {
	t.Helper()
	for _, id := range idleGroups {
		var stored kadm.OffsetResponses
		ok(t.T, t.Await(t.ctx, func() (err error) {
			stored, err = t.admin.FetchOffsets(t.ctx, id)
			return errors.Join(err, stored.Error())
		}))
		if got, _ := stored.Lookup(topic, 0); got.At != t.mark {
			t.Fatalf("group %s has committed %d, but the cluster has %+v", id, t.mark, got)
		}
	}
}

// startCluster runs three nodes with the topic of the traffic until the test ends.
func startCluster(ctx context.Context, t *testing.T, dir string, settings ...string) *localcluster.Cluster {
	t.Helper()
	c, err := localcluster.Start(ctx, dir, localcluster.Sekali(*binary,
		append(settings, "group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=3")...))
	ok(t, err)
	closeAtEnd(t, c)
	ok(t, c.CreateTopic(ctx, topic, partitions, map[string]string{"segment.bytes": "1048576"}))
	return c
}

func closeAtEnd(t *testing.T, c *localcluster.Cluster) {
	t.Cleanup(func() {
		for _, n := range c.Nodes {
			if t.Failed() {
				t.Logf("node %d:\n%s", n.ID, n.Tail())
			}
		}
		ok(t, c.Close())
	})
}

func TestFaults(t *testing.T) {
	if *binary == "" {
		t.Skip("needs the built daemon: run make cluster-test")
	}
	dir := *keep
	if dir == "" {
		dir = t.TempDir()
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c := startCluster(ctx, t, dir)
	tr, admin := startTraffic(t, c.Addrs(), time.Second), kadm.NewClient(newClient(t, c.Addrs()))
	step := func(name string, do ...func(*trial)) {
		if !t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			this := &trial{T: t, Cluster: c, ctx: ctx, traffic: tr, admin: admin}
			for _, f := range do {
				f(this)
			}
		}) {
			t.FailNow()
		}
	}
	step("start", (*trial).flows)
	for range *rounds {
		for _, fault := range faults {
			step(fault.name, (*trial).commitIdleGroups, fault.inject, (*trial).recovered)
		}
	}
	step("every record once on every replica", (*trial).drain, (*trial).compareReplicas)
}

// drain ends the traffic and the nodes, and checks what the group has read.
func (t *trial) drain() {
	ok(t.T, errors.Join(t.Await(t.ctx, t.traffic.Drain()), t.traffic.Err()))
	t.traffic.Close()
	ok(t.T, t.AwaitInSync(t.ctx))
	for _, n := range t.Nodes {
		ok(t.T, n.Stop(t.ctx))
	}
	t.Logf("%d records", t.traffic.End()*partitions)
}

func (t *trial) compareReplicas() {
	for _, n := range t.Nodes {
		if out, err := exec.CommandContext(t.ctx, *binary, "check", n.Dir).CombinedOutput(); err != nil {
			t.Errorf("sekali check of node %d: %v\n%s", n.ID, err, out)
		}
	}
	for p := range int32(partitions) {
		batches := t.batches(t.Nodes[0], p)
		for _, n := range t.Nodes[1:] {
			if !bytes.Equal(t.batches(n, p), batches) {
				t.Errorf("partition %d differs between nodes 1 and %d", p, n.ID)
			}
		}
		fetched, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Topic: topic, Partition: p},
			&kmsg.FetchResponseTopicPartition{Partition: p, RecordBatches: batches}, kgo.DefaultDecompressor(), nil)
		ok(t.T, fetched.Err)
		if err := t.traffic.Verify(p, fetched.Records); err != nil {
			t.Errorf("partition %d as it is stored: %v", p, err)
		}
	}
}

func (t *trial) batches(n *localcluster.Node, partition int32) []byte {
	all, err := workload.Batches(filepath.Join(n.Dir, fmt.Sprint(topic, "-", partition)))
	ok(t.T, err)
	return all
}
