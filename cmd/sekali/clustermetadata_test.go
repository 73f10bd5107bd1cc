package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"sekali/internal/storage/store"
	"sekali/internal/testkit/slow"
)

func startReady(nodes ...*clusterNode) {
	for _, n := range nodes {
		n.start()
	}
	for _, n := range nodes {
		n.says(" of 3)")
	}
}

// snapshot copies a part of a running node's directory, and returns what puts it back.
func (n *clusterNode) snapshot(part string) (restore func()) {
	from, copied := filepath.Join(n.dir, part), filepath.Join(n.t.TempDir(), "copy")
	n.freeze()
	ok(n.t, exec.Command("cp", "-a", from, copied).Run()) // os.CopyFS rejects the socket
	ok(n.t, n.cmd.Process.Signal(syscall.SIGCONT))
	return func() {
		ok(n.t, os.RemoveAll(from))
		ok(n.t, os.Rename(copied, from))
	}
}

func (n *clusterNode) serves(topic, want string) {
	n.t.Helper()
	if got := n.run("", "consume", topic, "-e"); got != want {
		n.t.Fatalf("%s has %q, want %q", topic, got, want)
	}
}

func smallCluster(t *testing.T, flags ...string) (a, b, c *clusterNode) {
	nodes, _ := threeNodes(t)
	for _, n := range nodes {
		n.words = slices.Insert(n.words, 1, "--set", "sekali.wal.bytes=4194304")
		n.words = slices.Insert(n.words, 1, flags...)
	}
	startReady(nodes...)
	nodes[0].run("", "topic", "create", "orders", "--set", "retention.ms=-1")
	nodes[0].run("one\n", "produce", "orders")
	nodes[0].run("", "cluster", "status", "--wait", "1m")
	return nodes[0], nodes[1], nodes[2]
}

func TestNodeRebuildsItsMetadata(t *testing.T) {
	t.Parallel()
	a, b, c := smallCluster(t)
	for _, n := range []*clusterNode{a, b, c} {
		n.signal(syscall.SIGTERM)
	}
	name := filepath.Join(a.dir, store.QuorumDir, "member", "snap", "db")
	data, err := os.ReadFile(name)
	ok(t, err)
	ok(t, os.WriteFile(name, bytes.ReplaceAll(data, []byte(`"-1"`), []byte(`"-0"`)), 0o600))
	says(t, exitFailed, name+" is damaged", "check", a.dir)
	says(t, exitOK, "clean", "check", b.dir)
	a.start()
	a.says(name + " is damaged")
	startReady(b, c)
	a.says(" of 3)")
	says(t, exitOK, "metadata_rebuilt", "cluster", "status", "--json", "--wait", "1m", "-b", a.addr)
	a.serves("orders", "one\n")

	// Both files are put back together, so only etcd's leader knows of the loss.
	restore := a.snapshot(store.QuorumDir)
	a.run("two\n", "produce", "newer")
	a.signal(syscall.SIGKILL)
	restore()
	startReady(a)
	a.run("", "cluster", "status", "--wait", "1m")
	a.serves("newer", "two\n")
}

// The steps are those of "Two histories" in docs/metadata.md.
func TestRecordsOfAForgottenHistoryAreRecovered(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	a, b, c := smallCluster(t)
	c.signal(syscall.SIGTERM)
	restore := a.snapshot("")
	a.run("paid\n", "produce", "newer")
	a.signal(syscall.SIGKILL)
	b.signal(syscall.SIGKILL)
	restore()
	resumeAfter("1", a)
	startReady(a, c)
	b.start()
	if <-b.exited; !strings.Contains(b.log.String(), "another history") {
		t.Fatalf("the good node ended with:\n%s", b.log)
	}
	says(t, exitFailed, "the metadata of node 2 differs", "cluster", "status", "-b", a.addr)

	kept, _ := newNode(t)
	ok(t, os.Rename(b.dir, kept.dir))
	says(t, exitOK, "", "cluster", "detach", "--data", kept.dir, "--accept-data-loss")
	kept.start()
	kept.says("epoch ")
	startReady(b)
	a.run(kept.run("", "consume", "newer", "-e"), "produce", "newer")
	a.run("", "cluster", "status", "--wait", "1m")
	b.serves("newer", "paid\n")
	b.serves("orders", "one\n")
}
