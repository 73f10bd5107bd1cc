package main

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"sekali/internal/cli/config"
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/porttest"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// newNode has addresses and a directory of its own, and no flag of a cluster.
func newNode(t *testing.T) (n *clusterNode, peerAddr string) {
	at := netip.MustParseAddrPort(porttest.Peers(t, 1)[0])
	n = &clusterNode{t: t, dir: filepath.Join(t.TempDir(), "data"), addr: fmt.Sprint(at.Addr(), ":", at.Port()+2)}
	n.words = []string{"serve", "--data", n.dir, "--listen", n.addr, "--admin", "none",
		"--set", "offsets.topic.num.partitions=1", "--set", "transaction.state.log.num.partitions=1"}
	return n, at.String()
}

// says runs a command that must end with the code and print the text. It returns the standard output.
func says(t *testing.T, code int, text string, words ...string) string {
	t.Helper()
	got, out, errs := command("", words...)
	if got != code || !strings.Contains(out+errs, text) {
		t.Fatalf("%v: status %d, want %d and %q:\n%s%s", words, got, code, text, out, errs)
	}
	return out
}

// A single node, whose id is 0, moves to another machine and ends as a single node again.
func TestNodeMovesThroughACluster(t *testing.T) {
	t.Parallel()
	a, aPeer := newNode(t)
	b, bPeer := newNode(t)
	plain, secret := slices.Clone(a.words), filepath.Join(t.TempDir(), "secret")
	ok(t, os.WriteFile(secret, []byte(peer.NewSecret()), 0o600))
	a.words = append(a.words, "--set", "node.id=0")
	a.start()
	a.says("is ready")
	a.run("one\n", "produce", "orders")
	says(t, exitFailed, "not a cluster", "cluster", "remove", "0", "-b", a.addr)
	initialize := []string{"cluster", "init", "--data", a.dir, "--cluster-secret-file", secret, "--peer"}
	says(t, exitFailed, "stop the daemon first", append(initialize, aPeer)...)
	a.signal(syscall.SIGKILL)
	says(t, exitOK, "is now node 1", append(initialize, "127.0.0.1:1")...)
	says(t, exitOK, "is already node 1 of a cluster, at "+aPeer, append(initialize, aPeer)...)
	says(t, exitOK, "", "check", a.dir)

	a.words = plain
	a.start()
	a.says("node 1 of 1)")
	says(t, exitFailed, "is the last one", "cluster", "remove", "1", "-b", a.addr)
	b.words = append(b.words, "--join", aPeer, "--peer", bPeer, "--cluster-secret-file", secret)
	b.start()
	b.says("node 2 of 2)")
	says(t, exitOK, "voters 1, learners 2", "cluster", "status", "--wait", "1m", "-b", a.addr)
	says(t, exitOK, "partitions have one replica, and are lost", "cluster", "status", "--wait", "1m", "-b", a.addr)
	says(t, exitOK, "moves that have begun still finish", "cluster", "remove", "2", "--cancel", "-b", a.addr)
	says(t, exitFailed, "INVALID_REPLICATION_FACTOR", "topic", "create", "wide", "--replicas", "3", "-b", a.addr)
	says(t, exitUsage, "--replicas must be at least 1", "topic", "create", "wide", "--replicas", "0", "-b", a.addr)
	says(t, exitFailed, "unknown node 7", "cluster", "remove", "7", "-b", a.addr)
	says(t, exitFailed, "stop node 2 first", "cluster", "replace", "2", "-b", a.addr)
	says(t, exitOK, "node 1 is removed", "cluster", "remove", "1", "-b", a.addr, "--timeout", "1m")
	if <-a.exited; !a.cmd.ProcessState.Success() || !strings.Contains(a.log.String(), "was removed from the cluster") {
		t.Fatalf("the removed node ended with %v:\n%s", a.cmd.ProcessState, a.log)
	}
	says(t, exitOK, "node 1 is removed", "cluster", "remove", "1", "-b", b.addr)
	says(t, exitOK, "voters 2, learners -", "cluster", "status", "--wait", "1m", "-b", b.addr)
	a.start()
	if <-a.exited; a.cmd.ProcessState.Success() || !strings.Contains(a.log.String(), "was removed from the cluster") {
		t.Fatalf("the removed node starts:\n%s", a.log)
	}

	b.run("two\n", "produce", "orders")
	b.run("", "topic", "alter", "orders", "--set", "leader.replication.throttled.replicas=0:2")
	says(t, exitOK, "0:2", "topic", "describe", "orders", "-b", b.addr)
	b.signal(syscall.SIGTERM)
	says(t, exitFailed, "already belongs to a cluster", "cluster", "init", "--data", b.dir, "--peer", aPeer)
	says(t, exitOK, "in sync with every partition", "cluster", "detach", "--data", b.dir)
	says(t, exitOK, "is a single node's", "cluster", "detach", "--data", b.dir)
	says(t, exitOK, "", "check", b.dir)
	b.words = b.words[:len(plain)]
	b.start()
	b.says("epoch ")
	if got := b.run("", "consume", "orders", "-e"); got != "one\ntwo\n" {
		t.Errorf("consumed %q", got)
	}
	if got := b.run("", "topic", "describe", "orders"); strings.Contains(got, "0:2") {
		t.Errorf("the throttle of the old cluster is kept:\n%s", got)
	}
}

// issued returns the leader epoch of a partition and a new producer id.
func (n *clusterNode) issued(topic string) (epoch int32, pid int64) {
	x := &tools{n.t, &daemon{addr: n.addr}}
	ask := &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	epoch = tell[*kmsg.MetadataResponse](x, ask).Topics[0].Partitions[0].LeaderEpoch
	return epoch, tell[*kmsg.InitProducerIDResponse](x, &kmsg.InitProducerIDRequest{Version: 1}).ProducerID
}

// The metadata of all nodes is lost but for an old copy, and the logs are kept.
func TestDetachFromOldMetadata(t *testing.T) {
	t.Parallel()
	nodes, _ := threeNodes(t)
	startReady(nodes...)
	a, copied := nodes[0], t.TempDir()
	a.run("one\n", "produce", "orders")
	a.run("", "cluster", "status", "--wait", "1m")
	a.signal(syscall.SIGTERM)
	says(t, exitFailed, "Other nodes still run (2,3)", "cluster", "detach", "--data", a.dir)
	says(t, exitOK, "not in sync, or are damaged, and may lack their latest records, or all if they were still "+
		"being copied: orders-0",
		"cluster", "detach", "--data", a.dir, "--dry-run")
	ok(t, os.CopyFS(copied, os.DirFS(filepath.Join(a.dir, store.QuorumDir))))
	a.start()
	a.says(" of 3)")
	a.run("", "cluster", "status", "--wait", "1m")
	nodes[1].signal(syscall.SIGTERM)
	a.run("two\n", "produce", "orders")
	a.run("newer\n", "produce", "newer")
	epoch, pid := a.issued("orders")
	a.signal(syscall.SIGKILL)
	nodes[2].signal(syscall.SIGKILL)
	for _, name := range []string{store.QuorumDir, "sekali.meta", "sekali.meta.snapshot"} {
		ok(t, os.RemoveAll(filepath.Join(a.dir, name)))
	}
	says(t, exitFailed, "no metadata that can be read", "cluster", "detach", "--data", a.dir, "--accept-data-loss")
	ok(t, os.CopyFS(filepath.Join(a.dir, store.QuorumDir), os.DirFS(copied)))

	says(t, exitFailed, "had seen later metadata", "cluster", "detach", "--data", a.dir)
	says(t, exitOK, "kept, and not served: newer-0", "cluster", "detach", "--data", a.dir, "--accept-data-loss")
	a.words = a.words[:slices.Index(a.words, "--cluster")]
	a.start()
	a.says("epoch ")
	if got := a.run("", "consume", "orders", "-e"); got != "one\ntwo\n" {
		t.Errorf("consumed %q", got)
	}
	if laterEpoch, laterPID := a.issued("orders"); laterEpoch <= epoch || laterPID < pid+1000 {
		t.Errorf("epoch %d and producer id %d follow %d and %d", laterEpoch, laterPID, epoch, pid)
	}
	if kept, _ := filepath.Glob(filepath.Join(a.dir, "newer-0.*-stray", "*.log")); len(kept) != 1 {
		t.Errorf("of the newer topic there is %v", kept)
	}
}

func TestMembershipCommandsRejectBadInput(t *testing.T) {
	t.Setenv("NO_PROXY", "")
	t.Setenv(config.ClusterSecretVariable, "")
	dir := filepath.Join(t.TempDir(), "data")
	serve := []string{"serve", "--admin", "none", "--data", dir}
	initialize := []string{"cluster", "init", "--data", dir}
	for text, words := range map[string][]string{
		"--join is empty":             append(serve, "--join", ""),
		"--join needs --peer":         append(serve, "--join", "127.0.0.1"),
		"--peer needs --join":         append(serve, "--peer", "127.0.0.1"),
		"give only one":               append(serve, "--cluster", "a,b,c", "--join", "a"),
		"at which the other nodes re": append(serve, "--join", "127.0.0.1", "--peer", "0.0.0.0"),
		"give --listen HOST:9092":     append(serve, "--join", "a", "--peer", "b"),
		"give --peer":                 initialize,
		"from 1 to 65534":             append(initialize, "--peer", "a:65535"),
		"needs a secret":              append(initialize, "--peer", "a"),
		"durability=written":          append(initialize, "--peer", "127.0.0.1", "--set", "sekali.durability=written"),
		"is no data directory":        append(initialize, "--peer", "127.0.0.1"),
		"it has no sekali.format":     {"cluster", "detach", "--data", dir},
		"with --data DIR":             {"cluster", "detach"},
	} {
		says(t, exitFailed, text, words...)
		if _, err := os.Stat(dir); err == nil {
			t.Fatalf("%v created the directory", words)
		}
	}
}
