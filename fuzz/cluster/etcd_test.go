package cluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/localcluster"
	"sekali/internal/storage/store"
	"sekali/meta"
)

const flushCalls = "fsync,fdatasync,syncfs,sync_file_range"

// holdFlushes attaches strace to a node. It stops each thread that is about to flush one of the files, or any file if
// none is named, until release is called. held reports whether it has stopped one.
func (t *trial) holdFlushes(n *localcluster.Node, files []string) (held func() bool, release func()) {
	t.Helper()
	trace := filepath.Join(t.TempDir(), "trace")
	words := []string{"-f", "-y", "-p", strconv.Itoa(n.PID()), "-e", "signal=none", "-e", "trace=" + flushCalls,
		"-e", "inject=" + flushCalls + ":delay_enter=600s"}
	for _, file := range files {
		words = append(words, "-P", file)
	}
	out, err := os.Create(trace)
	ok(t.T, err)
	strace := exec.Command("strace", words...)
	strace.Stderr = out
	ok(t.T, errors.Join(strace.Start(), out.Close()))
	release = sync.OnceFunc(func() { // the kernel lets the threads go on with their calls
		_ = strace.Process.Kill()
		_ = strace.Wait()
	})
	t.Cleanup(release)
	printed := func() string {
		text, err := os.ReadFile(trace)
		ok(t.T, err)
		return string(text)
	}
	ok(t.T, t.Await(t.ctx, func() error {
		if text := printed(); !strings.Contains(text, " attached") {
			return fmt.Errorf("strace has not attached: %s", text)
		}
		return nil
	}))
	return func() bool { return strings.Contains(printed(), store.QuorumDir) }, release
}

// watchNodes requires for so long that each of the nodes lists them all.
func (t *trial) watchNodes(d time.Duration, nodes []*localcluster.Node) {
	t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		for _, asked := range nodes {
			listed := map[int32]bool{}
			for _, b := range call[*kmsg.MetadataResponse](t, asked, &kmsg.MetadataRequest{}).Brokers {
				listed[b.NodeID] = true
			}
			for _, n := range nodes {
				if !listed[n.ID] {
					t.Fatalf("node %d lists only %v", asked.ID, listed)
				}
			}
		}
	}
}

func TestCaseDiskOfEtcdLeaderStalls(t *testing.T) {
	t.Run("etcd's files", func(t *testing.T) {
		runCase(t, func(g growing) { g.stallEtcdLeader(func() {}, "member/wal/*.wal", "member/snap/db") })
	})
	t.Run("all files until every client has moved on", func(t *testing.T) {
		runCase(t, func(g growing) { g.stallEtcdLeader(g.flows) })
	})
}

// stallEtcdLeader holds the flushes of some of etcd's files, or of all files, for ten seconds and until last returns.
func (t *trial) stallEtcdLeader(last func(), patterns ...string) {
	const stall, afterwards = 10 * time.Second, 7 * time.Second // the second outlasts every timer of suspicion
	stalled, term, err := t.QuorumLeader(t.ctx)
	ok(t.T, err)
	var files []string
	for _, pattern := range patterns {
		found, _ := filepath.Glob(filepath.Join(stalled.Dir, store.QuorumDir, pattern))
		if files = append(files, found...); len(found) == 0 {
			t.Fatalf("etcd has no file %s", pattern)
		}
	}
	healthy := t.others(stalled)
	held, release := t.holdFlushes(stalled, files)
	began := time.Now()

	// An idle etcd flushes nothing. This write is the first that waits for the disk.
	create := &kmsg.CreateTopicsRequest{TimeoutMillis: 5000,
		Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "meanwhile", NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{
				{Replicas: []int32{healthy[0].ID, healthy[1].ID, stalled.ID}}}}}}
	ok(t.T, kerr.ErrorForCode(call[*kmsg.CreateTopicsResponse](t, healthy[0], create).Topics[0].ErrorCode))
	client := newClient(t.T, []string{healthy[0].Addr, healthy[1].Addr}, kgo.DefaultProduceTopic("meanwhile"),
		kgo.ConsumeTopics("meanwhile"))
	ok(t.T, errors.Join(client.ProduceSync(t.ctx, kgo.StringRecord("v")).FirstErr(), client.PollFetches(t.ctx).Err()))
	t.watchNodes(stall-time.Since(began), healthy)
	last()
	for _, n := range healthy {
		quorum := &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata",
			Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}}
		got := call[*kmsg.DescribeQuorumResponse](t, n, quorum).Topics[0].Partitions[0]
		if !held() || got.LeaderID == stalled.ID || got.LeaderEpoch <= term {
			t.Fatalf("flushes held: %v; node %d has etcd's leader %d in term %d", held(), n.ID, got.LeaderID, got.LeaderEpoch)
		}
	}

	release()
	t.watchNodes(afterwards, healthy)
	t.recovered()
	for _, n := range healthy {
		if t.logged(n, "this node was fenced") > 0 {
			t.Errorf("the healthy node %d was fenced", n.ID)
		}
	}
	t.Logf("the stalled node was fenced %d times", t.logged(stalled, "this node was fenced"))
}

func TestCaseMetadataStoreFills(t *testing.T) {
	const quota = 48 << 10 // with room for the tombstones of all deleted topics, which stay for up to two minutes
	// Each partition's key holds its topic's name, so a topic takes more than topicBytes.
	const width, nameBytes, topicBytes = 8, 240, 8 * 240
	named := func(n int) string { return fmt.Sprintf("%0*d", nameBytes, n) }
	runCase(t, func(g growing) {
		next := 0
		for next*topicBytes < 4*quota {
			var names []string
			for ; len(names) < 5; next++ {
				names = append(names, named(next))
			}
			ok(t, g.createTopics(width, nil, names...))
			g.moveLeaders()
			g.deleteTopics(names...)
		}

		var kept []string
		for ; g.createTopics(width, nil, named(next)) == nil; next++ {
			kept = append(kept, named(next))
		}
		full := func() {
			t.Helper()
			err := g.createTopics(width, nil, named(next))
			if err == nil || !strings.Contains(err.Error(), "metadata store is full") || len(kept) < 4 {
				t.Fatalf("after %d topics: %v", len(kept), err)
			}
			g.moveLeaders()
			g.flows()
		}
		full()
		g.each(func(n *localcluster.Node) error { return n.Stop(g.ctx) })
		g.each((*localcluster.Node).Start)
		g.recovered()
		full()

		g.deleteTopics(kept[:len(kept)/2]...)
		ok(t, g.createTopics(width, nil, named(next)))
		g.ask("cluster", "status", "--wait", "1m")
		g.recovered()
	}, fmt.Sprint("sekali.cluster.etcd.quota.bytes=", quota))
}

// issued returns the leader epochs of the traffic's topic and a new producer id, from each node.
func (t *trial) issued(nodes ...*localcluster.Node) (epochs, pids []int64) {
	t.Helper()
	for _, n := range nodes {
		for _, p := range t.partitionsAt(n, topic) {
			epochs = append(epochs, int64(p.LeaderEpoch))
		}
		init := call[*kmsg.InitProducerIDResponse](t, n, kmsg.NewPtrInitProducerIDRequest())
		ok(t.T, kerr.ErrorForCode(init.ErrorCode))
		pids = append(pids, init.ProducerID)
	}
	return epochs, pids
}

// The clients run through it all. No follower leaves an ISR for being slow, so the node that is kept has every record.
func TestCaseMetadataIsPutBackFromACopy(t *testing.T) {
	runCase(t, func(g growing) {
		kept, copied := g.Nodes[0], t.TempDir()
		quorum := filepath.Join(kept.Dir, store.QuorumDir)
		time.Sleep(time.Second) // etcd writes its database ten times a second
		ok(t, errors.Join(kept.Pause(), os.CopyFS(copied, os.DirFS(quorum)), kept.Resume()))
		for _, n := range g.Nodes { // each start takes a new block of producer ids
			g.without(n, func(n *localcluster.Node) error { return n.Stop(g.ctx) })
			g.moveLeaders()
		}
		ok(t, g.CreateTopic(g.ctx, "newer", 1, nil))
		ok(t, newClient(t, g.Addrs()).ProduceSync(g.ctx, &kgo.Record{Topic: "newer", Value: []byte("precious")}).FirstErr())
		g.recovered()
		epochs, pids := g.issued(g.Nodes...)

		g.each((*localcluster.Node).Pause)
		g.each((*localcluster.Node).Kill)
		for _, n := range g.Nodes {
			for _, name := range []string{store.QuorumDir, meta.LogName, meta.SnapshotName} {
				ok(t, os.RemoveAll(filepath.Join(n.Dir, name)))
			}
		}
		ok(t, os.CopyFS(quorum, os.DirFS(copied)))
		said := g.sekali("cluster", "detach", "--data", kept.Dir, "--accept-data-loss")
		if !strings.Contains(said, "newer-0") {
			t.Errorf("the newer topic is not named:\n%s", said)
		}
		ok(t, g.StartAs(kept, serve(*binary, nil)))
		g.flows()
		goesOnAbove := func(nodes ...*localcluster.Node) {
			t.Helper()
			laterEpochs, laterPIDs := g.issued(nodes...)
			if slices.Min(laterEpochs) <= slices.Max(epochs) || slices.Min(laterPIDs) <= slices.Max(pids) {
				t.Fatalf("epochs %v and producer ids %v follow %v and %v", laterEpochs, laterPIDs, epochs, pids)
			}
			epochs, pids = laterEpochs, laterPIDs
		}
		goesOnAbove(kept)

		g.growAgain(kept)
		goesOnAbove(g.Nodes...)
		strays, _ := filepath.Glob(filepath.Join(kept.Dir, "newer-0.*-stray", "*.log"))
		if len(strays) != 1 {
			t.Fatalf("of the newer topic there is %v", strays)
		}
		if data, err := os.ReadFile(strays[0]); !strings.Contains(string(data), "precious") {
			t.Errorf("the newer topic's record is not in %s (%v)", strays[0], err)
		}
	}, "sekali.replica.stall.ms=10000")
}

// growAgain makes a cluster of a detached node and the others, emptied, at their old addresses.
func (g growing) growAgain(first *localcluster.Node) {
	g.Helper()
	ok(g.T, first.Stop(g.ctx))
	g.sekali("cluster", "init", "--data", first.Dir, "--peer", first.Peer, "--cluster-secret-file", g.secret)
	ok(g.T, first.Start())
	for _, n := range g.others(first) {
		ok(g.T, errors.Join(os.RemoveAll(n.Dir), g.StartAs(n, serve(*binary, func(n *localcluster.Node) []string {
			return []string{"--join", first.Peer, "--peer", n.Peer, "--node", fmt.Sprint(n.ID),
				"--cluster-secret-file", g.secret}
		}))))
	}
	ok(g.T, g.AwaitInSync(g.ctx))
	g.ask("cluster", "spread", "--replicas", "3")
	g.recovered()
}
