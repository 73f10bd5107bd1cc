package main

import (
	"strings"
	"syscall"
	"testing"
	"time"
)

// tunedCluster is smallCluster with further settings on every node.
func tunedCluster(t *testing.T, settings ...string) (a, b, c *clusterNode) {
	nodes, _ := threeNodes(t)
	for _, n := range nodes {
		for _, setting := range append(settings, "sekali.wal.bytes=4194304") {
			n.words = append(n.words, "--set", setting)
		}
	}
	startReady(nodes...)

	nodes[0].run("", "topic", "create", "orders")
	nodes[0].run("one\n", "produce", "orders")
	nodes[0].run("", "cluster", "status", "--wait", "1m")
	return nodes[0], nodes[1], nodes[2]
}

// freeze stops the node's process, with its connections open.
func (n *clusterNode) freeze() {
	n.t.Helper()
	ok(n.t, n.cmd.Process.Signal(syscall.SIGSTOP))
	_, err := syscall.Wait4(n.cmd.Process.Pid, nil, syscall.WUNTRACED, nil)
	ok(n.t, err)
}

func TestRaisedTimersRideOutASilentLink(t *testing.T) {
	t.Parallel()
	a, b, c := tunedCluster(t, "sekali.replica.stall.ms=30s", "sekali.cluster.silence.ms=30s")

	c.freeze()
	time.Sleep(3 * time.Second) // longer than a link's default limit
	ok(t, c.cmd.Process.Signal(syscall.SIGCONT))

	a.run("two\n", "produce", "orders")
	for _, n := range []*clusterNode{a, b, c} {
		if log := n.log.String(); strings.Contains(log, "peer link broke") {
			t.Errorf("a link broke:\n%s", log)
		}
	}
}

func TestLinkSilenceFollowsTheSettings(t *testing.T) {
	for setting, want := range map[string]time.Duration{
		"sekali.replica.stall.ms=250":    2 * time.Second,
		"sekali.cluster.silence.ms=300":  2 * time.Second,
		"sekali.cluster.silence.ms=3000": 4 * time.Second,
		"sekali.replica.stall.ms=6s":     8 * time.Second,
	} {
		serve := serveCmd{ClusterFlags: clusterFlags{Cluster: new("127.0.0.1")}, Set: []string{setting}}
		conf, err := serve.config()
		ok(t, err)
		c, err := serve.ClusterFlags.clusterConfig(conf)
		ok(t, err)
		if c.LinkSilence != want {
			t.Errorf("%s: %v, want %v", setting, c.LinkSilence, want)
		}
	}
}
