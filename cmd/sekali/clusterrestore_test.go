package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestARestoredSingleNodeDoesNotServeBesideItsCluster(t *testing.T) {
	t.Parallel()
	nodes, _ := threeNodes(t)
	for _, n := range nodes {
		n.start()
	}
	for _, n := range nodes {
		n.says("is ready")
	}

	lost, others := nodes[0], nodes[1:]
	lost.run("", "cluster", "status", "--wait", "2m")
	lost.run("one\n", "produce", "orders")
	backup := filepath.Join(t.TempDir(), "backup")
	says(t, exitOK, "", "backup", lost.dir, backup)
	lost.signal(syscall.SIGKILL)
	ok(t, os.RemoveAll(lost.dir))

	says(t, exitOK, "One lost node needs no restore", "restore", backup, lost.dir)
	lost.startFails("without any backup")

	singleAt := func(addr string) *clusterNode {
		return &clusterNode{t: t, addr: addr, words: []string{"serve", "--data", lost.dir, "--listen", addr, "--admin=none"}}
	}
	servesAt := func(addr string) {
		n := singleAt(addr)
		n.start()
		n.says("is ready")
		if got := n.run("", "consume", "orders", "-e"); got != "one\n" {
			t.Errorf("consumed %q", got)
		}
		n.signal(syscall.SIGTERM)
	}
	isRefused := func() {
		n := singleAt(lost.addr)
		n.start()
		n.says(lost.addr) // in the refusal, or in the line that says it is ready
		if !strings.Contains(n.log.String(), "its cluster still runs") {
			t.Fatalf("it serves beside its cluster:\n%s", n.log)
		}
		<-n.exited
	}

	// The check outlasts a refusal, a trial on another address, and a conversion that is undone.
	isRefused()
	spare, sparePeer := newNode(t)
	servesAt(spare.addr)
	says(t, exitOK, "", "cluster", "init", "--data", lost.dir, "--peer", sparePeer)
	says(t, exitOK, "", "cluster", "detach", "--data", lost.dir)
	isRefused()

	for _, n := range others {
		n.signal(syscall.SIGKILL)
	}
	servesAt(lost.addr)

	// The cluster returns while the single node runs.
	single := singleAt(lost.addr)
	single.start()
	single.says("is ready")
	for _, n := range others {
		n.start()
	}
	for _, n := range others {
		n.says("is ready")
	}
	select {
	case <-single.exited:
	case <-time.After(time.Minute):
		t.Fatalf("it serves beside the cluster that has returned:\n%s", single.log)
	}
	single.says("its cluster runs again")
	single.startFails("its cluster runs again")

	// Other programs take the addresses of the cluster.
	for _, n := range others {
		n.signal(syscall.SIGKILL)
		ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", n.addr)
		ok(t, err)
		t.Cleanup(func() { _ = ln.Close() })
	}
	servesAt(lost.addr)
}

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

	// Without the list the directory keeps the id of the node that took the backup.
	says(t, exitOK, "is now node 3", "cluster", "init", "--data", nodes[1].dir, "--peer", peers[1])
	nodes[1].startFails("--set " + list)
	says(t, exitOK, "", "cluster", "detach", "--data", nodes[1].dir)

	// The operator then gives another machine's address, and follows the advice.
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
