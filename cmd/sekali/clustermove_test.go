package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"sekali/internal/testkit/slow"
)

// relocate gives a node the client address and the plain flags of a new one, and returns a free peer address.
func (n *clusterNode) relocate() string {
	fresh, peerAddr := newNode(n.t)
	n.addr, n.env = fresh.addr, nil
	n.words = []string{"serve", "--data", n.dir, "--listen", n.addr, "--admin", "none",
		"--set", "offsets.topic.num.partitions=3", "--set", "sekali.wal.bytes=4194304",
		"--cluster-secret-file", filepath.Join(filepath.Dir(n.dir), "secret")}
	return peerAddr
}

func (n *clusterNode) startFails(text string) {
	n.t.Helper()
	n.start()
	if <-n.exited; n.cmd.ProcessState.Success() || !strings.Contains(n.log.String(), text) {
		n.t.Fatalf("%v, want a failure with %q:\n%s", n.cmd.ProcessState, text, n.log)
	}
}

func TestClusterMovesWithoutCopying(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	a, b, c := smallCluster(t)
	nodes, segments := []*clusterNode{a, b, c}, map[string]os.FileInfo{}
	says(t, exitFailed, "stop the daemon first", "cluster", "move", "--data", a.dir, "1=localhost")
	var peers []string
	for _, n := range nodes {
		n.signal(syscall.SIGTERM)
		peers = append(peers, n.relocate())
		name := filepath.Join(n.dir, "orders-0", "00000000000000000000.log")
		info, err := os.Stat(name)
		ok(t, err)
		segments[name] = info
	}
	list := strings.Join(peers, ",")
	says(t, exitOK, "node 1 moves to", "cluster", "move", "--data", a.dir, "1=127.0.0.1:1")
	mistyped := &clusterNode{t: t, dir: a.dir, words: slices.Concat(a.words, []string{"--cluster", list})}
	mistyped.startFails("has a pending move to 1=127.0.0.1:1, but --cluster lists " + list)
	says(t, exitOK, "node 1 moves to", "cluster", "move", "--data", a.dir, list)
	says(t, exitOK, "node 1 stays at", "cluster", "move", "--data", a.dir, "--cancel")
	for i, n := range nodes {
		n.words = append(n.words, "--cluster", list)
		n.startFails("`sekali cluster move --data " + n.dir + " " + list + "`")
		says(t, exitOK, fmt.Sprint("node ", i+1, " moves to ", peers[i]), "cluster", "move", "--data", n.dir, list)
	}
	startReady(nodes...)
	a.run("two\n", "produce", "orders")
	says(t, exitOK, peers[2], "cluster", "status", "--json", "--wait", "1m", "-b", a.addr)

	// One node moves on while the others serve, and leaves a copy behind.
	c.signal(syscall.SIGTERM)
	left := &clusterNode{t: t, dir: c.dir + "-copy"}
	ok(t, os.CopyFS(left.dir, os.DirFS(c.dir)))
	a.run("three\n", "produce", "orders")
	says(t, exitOK, "node 3 moves to", "cluster", "move", "--data", c.dir, "3="+c.relocate())
	startReady(c)
	c.says("this node is live") // until it has registered, the copy is as good as the original
	c.signal(syscall.SIGKILL)
	elsewhere := left.relocate()
	left.startFails("node 3 has moved to")
	says(t, exitOK, "node 3 moves to", "cluster", "move", "--data", left.dir, "3="+elsewhere)
	left.startFails("has run since this directory was copied")

	// A node that stayed restarts with the list that it had.
	b.signal(syscall.SIGKILL)
	startReady(b, c)
	a.run("", "cluster", "status", "--wait", "1m")
	c.serves("orders", "one\ntwo\nthree\n")
	for name, before := range segments {
		if after, err := os.Stat(name); err != nil || !os.SameFile(before, after) {
			t.Errorf("%s was replaced: %v", name, err)
		}
	}
}

func TestInitPrintsCommandsThatAreAccepted(t *testing.T) {
	t.Parallel()
	n, _ := newNode(t)
	n.start()
	n.says("is ready")
	n.signal(syscall.SIGTERM)
	says(t, exitFailed, "not the data directory of a cluster's node", "cluster", "move", "--data", n.dir, "1=a")
	secret := filepath.Join(t.TempDir(), "secret")
	says(t, exitOK, "", "cluster", "secret", "--out", secret)
	says(t, exitFailed, "file exists", "cluster", "secret", "--out", secret)
	words := []string{"cluster", "init", "--data", n.dir, "--peer", "kafka1", "--cluster-secret-file", secret}
	code, out, errs := command("", words...)
	for _, want := range []string{
		"sekali serve --data " + n.dir + " --listen 0.0.0.0:9092 --cluster-secret-file " + secret + "\n",
		"sekali serve --data DIR --listen 0.0.0.0:9092 --join kafka1:9192 --peer ADDR --cluster-secret-file " + secret + "\n",
	} {
		if code != exitOK || strings.Contains(errs, "chmod") || !strings.Contains(out, want) {
			t.Errorf("status %d, want %q in:\n%s%s", code, want, out, errs)
		}
		says(t, exitOK, "kafka1:9192", append(strings.Fields(want)[1:], "--print-config")...)
	}
	ok(t, os.Chmod(secret, 0o644))
	says(t, exitOK, "has mode 644", words...)
}

func TestBothSpellingsOfNoProxyAreSet(t *testing.T) {
	t.Setenv("NO_PROXY", "a")
	t.Setenv("no_proxy", "b")
	if ok(t, bypassProxies()); os.Getenv("NO_PROXY") != "*" || os.Getenv("no_proxy") != "*" {
		t.Error("etcd could be sent to a proxy")
	}
}
