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

	"sekali/batch"
	"sekali/internal/localcluster"
)

var (
	binary = flag.String("sekali", "", "the daemon to test")
	rounds = flag.Int("rounds", 1, "of all faults")
	keep   = flag.String("dir", "", "an empty directory for data and logs, which are then kept")
)

// patience ends a step that hangs; it is no measure of speed.
const patience = time.Minute

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// trial is one step on a cluster under traffic.
type trial struct {
	*testing.T
	*localcluster.Cluster
	ctx     context.Context
	traffic *traffic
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
		n, err := t.Coordinator(t.ctx, group)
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
	ok(t.T, errors.Join(t.Await(t.ctx, t.traffic.progress()), t.traffic.err()))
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
	tr, admin := startTraffic(t, c.Addrs()), kadm.NewClient(newClient(t, c.Addrs()))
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
	tr := t.traffic
	tr.stopWriting()
	tr.writers.Wait()
	ok(t.T, errors.Join(t.Await(t.ctx, tr.drained), tr.err()))
	tr.stopReading()
	tr.reader.Wait()
	for p := range partitions {
		if err := tr.verify(p, tr.read[p]); err != nil {
			t.Errorf("partition %d as the group read it: %v", p, err)
		}
	}
	ok(t.T, t.AwaitInSync(t.ctx))
	for _, n := range t.Nodes {
		ok(t.T, n.Stop(t.ctx))
	}
	t.Logf("%d records", tr.sent)
}

func (t *trial) compareReplicas() {
	for _, n := range t.Nodes {
		if out, err := exec.CommandContext(t.ctx, *binary, "check", n.Dir).CombinedOutput(); err != nil {
			t.Errorf("sekali check of node %d: %v\n%s", n.ID, err, out)
		}
	}
	for p := range partitions {
		batches := t.batches(t.Nodes[0], p)
		for _, n := range t.Nodes[1:] {
			if !bytes.Equal(t.batches(n, p), batches) {
				t.Errorf("partition %d differs between nodes 1 and %d", p, n.ID)
			}
		}
		fetched, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{},
			&kmsg.FetchResponseTopicPartition{RecordBatches: batches}, kgo.DefaultDecompressor(), nil)
		ok(t.T, fetched.Err)
		var values []string
		for _, r := range fetched.Records {
			values = append(values, string(r.Value))
		}
		if err := t.traffic.verify(p, values); err != nil {
			t.Errorf("partition %d as it is stored: %v", p, err)
		}
	}
}

// batches are the bytes of all segments of a replica. One that stops before it hears of its last commit keeps the zeros
// that it has written ahead.
func (t *trial) batches(n *localcluster.Node, partition int) []byte {
	files, err := filepath.Glob(filepath.Join(n.Dir, fmt.Sprint(topic, "-", partition), "*.log"))
	ok(t.T, err)
	var all []byte
	for _, file := range files {
		data, err := os.ReadFile(file)
		ok(t.T, err)
		for len(bytes.TrimLeft(data, "\x00")) > 0 {
			var v batch.View
			v, data, err = batch.Next(data)
			ok(t.T, err)
			all = append(all, v...)
		}
	}
	return all
}
