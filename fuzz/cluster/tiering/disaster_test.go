package tiering

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sekali/internal/localcluster"
	"sekali/internal/tier/tierstatus"
)

// Three nodes serve a topic of ten times its local retention through leader kills and an outage of the bucket. Then all
// disks are destroyed, and a loop continues from the restore. -short leaves out Java, librdkafka and the new cluster.
func TestDisaster(t *testing.T) {
	s := newTrial(t).start(3)
	backedUp := s.readThroughFaults()
	copied := backedUp.size() / 3
	loop := s.copier()
	loop.copy(copied)
	s.ask("quota", "set", "--user", "alice", "producer_byte_rate=1MiB")
	loop.begin(txnRecords)
	s.sekali("backup", s.Nodes[0].Dir, "--to-tier")

	// These commits reach the bucket, and must not be in the restore.
	loop.commit()
	loop.copy(copied)
	loop.session.Close()
	s.write(backedUp, "late", 2)
	s.awaitMoved()
	s.ok(s.KillAll())
	for _, n := range s.Nodes {
		s.ok(os.RemoveAll(n.Dir))
	}

	s = s.restore(s.settings(quickSweep)...)
	s.ask("tier", "claim")
	s.awaitProblem("only reads the bucket")
	s.reader("in").finish(backedUp)
	s.ask("tier", "claim", "--execute")
	all := s.write(backedUp, "restored", 3)
	s.copier().copy(all.size() - copied)
	s.awaitMoved()
	s.reader("out").finish(all)
	if quotas := s.ask("quota", "list"); !strings.Contains(quotas, "alice") {
		t.Fatal(quotas)
	}
	t.Log(s.ask("tier", "status", "--wait", "1m"))
	if !testing.Short() {
		s.grow()
		s.ok(s.Nodes[0].Kill())
		s.reader("out").finish(all)
		all = s.write(all, "grown", 3)
		s.awaitMoved()
		s.reader("in").finish(all)
	}
}

func (s site) readThroughFaults() history {
	h := s.write(history{}, "first", 7)
	killed := s.killLeader(0)
	h = s.write(h, "second", 5)
	s.revive(killed)
	if in := s.awaitMoved().Topics[0]; in.RemoteBytes < 10*partitions*localBytes {
		s.Fatalf("too little is in the bucket: %+v", in)
	}

	// No write, election or start waits for the bucket.
	s.s3.Down.Store(true)
	h = s.write(h, "outage", 3)
	r := s.reader("in")
	finishOthers := func() {}
	if !testing.Short() {
		finishOthers = s.startOthers(h)
		s.revive(s.killLeader(1))
	}
	s.awaitStatus("failed reads and uploads", func(now *tierstatus.Status) bool {
		return readErrors(now) > 0 && now.DueBytes > 0 && len(now.Problems) > 0
	})
	s.s3.Down.Store(false)
	r.readTo(h.size() / 4)
	killed = s.killLeader(0)
	r.finish(h)
	finishOthers()
	s.revive(killed)
	s.awaitMoved()
	return h
}

func readErrors(s *tierstatus.Status) (sum int64) {
	for _, n := range s.Nodes {
		sum += n.ReadErrors
	}
	return sum
}

// grow makes a cluster of three out of a single node.
func (s site) grow() {
	first, dir := s.Nodes[0], s.TempDir()
	secret := filepath.Join(dir, "secret")
	s.sekali("cluster", "secret", "--out", secret)
	s.ok(first.Stop(s.ctx))
	s.sekali("cluster", "init", "--data", first.Dir, "--peer", first.Peer, "--cluster-secret-file", secret,
		"--set", "sekali.tier.url="+prod)
	s.revive(first)
	join := func(_ *localcluster.Cluster, n *localcluster.Node) ([]string, error) {
		return append(localcluster.Serve(*binary, n.Dir, n.Addr, s.settings(quickSweep)...).Args,
			"--join", first.Peer, "--peer", n.Peer, "--cluster-secret-file", secret), nil
	}
	for _, id := range []int32{2, 3} {
		s.ok(errors.Join(s.Add(dir, id, join), s.AwaitInSync(s.ctx)))
	}
	s.ask("cluster", "spread", "--replicas", "3")
	s.ask("cluster", "status", "--wait", "2m")
}
