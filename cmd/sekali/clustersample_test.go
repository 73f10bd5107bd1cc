package main

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/testkit/rawclient"
)

// writeClusterSample is writeSample for the directories of three nodes. It too is used once.
var writeClusterSample = flag.Bool("write-cluster-sample", false, "write the sample directories of a cluster")

const clusterSample = "testdata/format-2-cluster.tar.gz"

// sampleCluster is three daemons on the directories node1 to node3, or a single node on the first.
type sampleCluster struct {
	t      *testing.T
	nodes  []*clusterNode
	client *kgo.Client
	admin  *kadm.Client
}

func startSampleCluster(t *testing.T, home string) *sampleCluster {
	return portsUpTo040.start(t, home, 3, "")
}

// start runs one node or three. An empty program is this one. A test may start only one cluster on the same ports.
func (p samplePorts) start(t *testing.T, home string, nodes int, program string, settings ...string) *sampleCluster {
	return p.startWithout(t, 0, home, nodes, program, settings...)
}

// startWithout is start that leaves the node with that id down.
func (p samplePorts) startWithout(t *testing.T, missing int, home string, nodes int, program string,
	settings ...string) *sampleCluster {
	clients, peers := p.reserve(t, nodes)

	byName := map[string]string{} // the caller's settings override the common ones
	for _, s := range slices.Concat(sampleSettings, settings) {
		name, _, _ := strings.Cut(s, "=")
		byName[name] = s
	}

	c := &sampleCluster{t: t}
	for id := 1; id <= nodes; id++ {
		if id == missing {
			continue
		}

		n := &clusterNode{t: t, dir: filepath.Join(home, fmt.Sprint("node", id)), addr: clients[id-1]}
		n.program, n.words = program, []string{"serve", "--data", n.dir, "--listen", n.addr, "--admin", "none"}
		if nodes > 1 {
			n.words = append(n.words, "--cluster", strings.Join(peers, ","), "--node", fmt.Sprint(id))
			n.env = []string{"SEKALI_CLUSTER_SECRET=the secret of the sample"}
		}
		for _, s := range byName {
			n.words = append(n.words, "--set", s)
		}
		n.start()
		c.nodes = append(c.nodes, n)
	}
	for _, n := range c.nodes {
		n.says(" is ready on ")
	}
	var err error
	c.client, err = kgo.NewClient(kgo.SeedBrokers(c.nodes[nodes/2].addr), kgo.MetadataMinAge(50*time.Millisecond))
	ok(t, err)
	t.Cleanup(c.client.Close)
	c.admin = kadm.NewClient(c.client)
	return c
}

// until repeats try until it succeeds; only a hang ends it.
func until(t *testing.T, try func() error) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	for err := try(); err != nil; err = try() {
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// says waits for a text in the log. The daemon writes its log in the background, so a line can follow its response.
func (d *daemon) says(t *testing.T, text string) {
	t.Helper()
	until(t, func() error {
		if log := d.log.String(); !strings.Contains(log, text) {
			return fmt.Errorf("want %q in:\n%s", text, log)
		}
		return nil
	})
}

// partition waits until orders-0 has a leader and a replica in sync on every node.
func (c *sampleCluster) partition() (p kmsg.MetadataResponseTopicPartition) {
	c.t.Helper()
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}}}
	until(c.t, func() error {
		resp, err := req.RequestWith(c.t.Context(), c.client)
		if err != nil {
			return err
		}
		if err := kerr.ErrorForCode(resp.Topics[0].ErrorCode); err != nil {
			return err
		}
		if p = resp.Topics[0].Partitions[0]; p.Leader < 1 || len(p.ISR) != len(c.nodes) {
			return fmt.Errorf("not in sync: %+v", p)
		}
		return nil
	})
	return p
}

// write produces two records and returns their base offset.
func (c *sampleCluster) write(pid int64, seq int32) (base int64) {
	c.t.Helper()
	req := rawclient.Produce(9, "orders", 0, rawclient.Batch(0, pid, 0, seq, 2, len(sampleValue(0))))
	until(c.t, func() error {
		conn, err := rawclient.Dial(c.nodes[c.partition().Leader-1].addr)
		ok(c.t, err)
		defer func() { _ = conn.Close() }()
		resp, err := conn.Call(req)
		ok(c.t, err)
		p := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		if base, err = p.BaseOffset, kerr.ErrorForCode(p.ErrorCode); !kerr.IsRetriable(err) {
			ok(c.t, err)
		}
		return err
	})
	return base
}

func (c *sampleCluster) producerID() int64 {
	c.t.Helper()
	resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(c.t.Context(), c.client)
	ok(c.t, err)
	ok(c.t, kerr.ErrorForCode(resp.ErrorCode))
	return resp.ProducerID
}

// fillClusterSample writes 40 records of an idempotent producer in several segments and two leader epochs, an offset of
// a group and a user. It returns after an orderly stop.
func fillClusterSample(t *testing.T, home string) {
	c := startSampleCluster(t, home)
	c.nodes[0].run("", "topic", "create", "orders", "--set", "internal.segment.bytes=600",
		"--set", "retention.bytes=123456789")
	c.nodes[0].run("a long password\n", "user", "set", "alice")
	for i := range int32(20) {
		if c.write(samplePID, 2*i); i == 9 {
			leader := c.nodes[c.partition().Leader-1]
			leader.signal(syscall.SIGKILL)
			leader.start()
			leader.says(" of 3)")
		}
	}
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 20, -1)
	ok(t, c.admin.CommitAllOffsets(t.Context(), "readers", offsets))
	c.partition()
	for _, n := range c.nodes {
		n.signal(syscall.SIGTERM)
		keys, err := filepath.Glob(filepath.Join(n.dir, "sekali.quorum", "*.pem")) // every start derives them
		ok(t, err)
		for _, key := range keys {
			ok(t, os.Remove(key))
		}
		trimPreallocated(t, n.dir)
	}
}

// trimPreallocated drops most of the 32 MiB of zeros that etcd's log and database end with.
func trimPreallocated(t *testing.T, dir string) {
	const keep = 64 << 10
	files, err := filepath.Glob(filepath.Join(dir, "sekali.quorum", "member", "*", "*"))
	ok(t, err)
	for _, file := range files {
		data, err := os.ReadFile(file)
		ok(t, err)
		used := len(bytes.TrimRight(data, "\x00"))
		ok(t, os.Truncate(file, int64(min(len(data), (used/keep+2)*keep))))
	}
}

// TestFormatOfACluster: this program opens the directories of three nodes with their etcd members, and has all records,
// offsets, users, settings and responses to retries.
func TestFormatOfACluster(t *testing.T) {
	if *writeClusterSample {
		t.Run("write", func(t *testing.T) {
			home := t.TempDir()
			fillClusterSample(t, home)
			ok(t, pack(home, clusterSample))
		})
	}
	home := t.TempDir()
	ok(t, unpack(clusterSample, home))
	for _, node := range []string{"node1", "node2", "node3"} {
		says(t, exitOK, "", "check", filepath.Join(home, node))
	}
	c := startSampleCluster(t, home)
	if p := c.partition(); p.LeaderEpoch < 2 {
		t.Errorf("leader epochs begin again: %+v", p)
	}
	if retried, next := c.write(samplePID, 38), c.write(samplePID, 40); retried != 38 || next != 40 {
		t.Errorf("a retry is at offset %d and the next batch at %d, want 38 and 40", retried, next)
	}
	var want strings.Builder
	for seq := range 42 {
		want.WriteString(sampleValue(seq) + "\n")
	}
	if read := c.nodes[0].run("", "consume", "orders", "--count", "42"); read != want.String() {
		t.Errorf("read %q", read)
	}
	offsets, err := c.admin.FetchOffsets(t.Context(), "readers")
	if at, _ := offsets.Lookup("orders", 0); err != nil || at.At != 20 {
		t.Errorf("the group is at %+v, %v", at, err)
	}
	for want, words := range map[string][]string{"alice": {"user", "list"}, "123456789": {"topic", "describe", "orders"}} {
		if got := c.nodes[2].run("", words...); !strings.Contains(got, want) {
			t.Errorf("%v lacks %q:\n%s", words, want, got)
		}
	}
	if id := c.producerID(); id < 3000 { // each node had reserved 1,000
		t.Errorf("producer id %d may have been issued before", id)
	}
	c.wentOn()
}
