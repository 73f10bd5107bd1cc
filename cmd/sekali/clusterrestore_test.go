package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// The backup is taken on one node and restored on another, and no node's command line changes.
func TestALostClusterComesBackWithItsSettings(t *testing.T) {
	t.Parallel()
	nodes, peers := make([]*clusterNode, 3), make([]string, 3)
	for i := range nodes {
		nodes[i], peers[i] = newNode(t)
	}

	list := "sekali.cluster.nodes=" + strings.Join(peers, ",")
	for i, n := range nodes {
		n.words = append(n.words, "--set", list, "--node", fmt.Sprint(i+1))
	}
	start := func(some ...*clusterNode) {
		for _, n := range some {
			n.start()
		}
		for _, n := range some {
			n.says("is ready")
		}
		nodes[0].run("", "cluster", "status", "--wait", "2m")
	}
	destroy := func(some ...*clusterNode) {
		for _, n := range some {
			n.signal(syscall.SIGKILL)
			ok(t, os.RemoveAll(n.dir))
		}
	}

	start(nodes...)
	nodes[0].run("one\n", "produce", "orders")
	backup := filepath.Join(t.TempDir(), "backup")
	says(t, exitOK, "", "backup", nodes[2].dir, backup)
	destroy(nodes...)

	says(t, exitOK, "", "restore", backup, nodes[1].dir)

	// The operator first gives another machine's address, and follows the advice.
	initAt := func(peer string) []string {
		return []string{"cluster", "init", "--data", nodes[1].dir, "--set", list, "--peer", peer}
	}
	says(t, exitOK, "is now node 1", initAt(peers[0])...)
	says(t, exitFailed, "sekali cluster detach", initAt(peers[1])...)
	says(t, exitOK, "", "cluster", "detach", "--data", nodes[1].dir)
	says(t, exitOK, "is now node 2", initAt(peers[1])...)

	start(nodes...)
	nodes[0].run("", "cluster", "spread", "--replicas", "3")
	says(t, exitOK, "voters 1,2,3", "cluster", "status", "--wait", "2m", "-b", nodes[0].addr)

	destroy(nodes[1])
	start(nodes[1])
	if got := nodes[2].run("", "consume", "orders", "-e"); got != "one\n" {
		t.Errorf("consumed %q", got)
	}
}
