package main

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/cluster/status"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/porttest"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
)

// nodeAt is a daemon with a new directory, and with its listener beside a peer address.
func nodeAt(t *testing.T, peer string, flags ...string) *clusterNode {
	host, _, _ := strings.Cut(peer, ":")
	n := &clusterNode{t: t, dir: t.TempDir(), addr: fmt.Sprint(host, ":", portNumber(peer)+2)}
	n.words = append([]string{"serve", "--data", n.dir, "--admin", "none", "--set", "offsets.topic.num.partitions=3",
		"--set", "group.initial.rebalance.delay.ms=0"}, flags...)
	if !slices.Contains(flags, "--kafka-env") {
		n.words = append(n.words, "--listen", n.addr)
	}
	return n
}

// bitnamiNodes have the settings of Kafka's voters 0, 1 and 2.
func bitnamiNodes(t *testing.T, peers []string) (nodes []*clusterNode) {
	for id, addr := range peers[:3] {
		n := nodeAt(t, addr, "--kafka-env")
		n.env = append(strings.Fields(bitnamiImage),
			fmt.Sprint("KAFKA_CFG_NODE_ID=", id), fmt.Sprint("KAFKA_BROKER_ID=", id),
			fmt.Sprintf("KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@%s,1@%s,2@%s", peers[0], peers[1], peers[2]),
			"KAFKA_CFG_LISTENERS=PLAINTEXT://"+n.addr+",CONTROLLER://"+addr,
			"KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://"+n.addr)
		nodes = append(nodes, n)
	}
	return nodes
}

// healthyWith waits until the cluster is healthy, and requires that it has these nodes.
func (n *clusterNode) healthyWith(ids ...int32) (s status.Status) {
	n.t.Helper()
	n.says("is ready")
	ok(n.t, json.Unmarshal([]byte(n.run("", "cluster", "status", "--wait", "1m", "--json")), &s))
	if !slices.EqualFunc(s.Nodes, ids, func(node status.Node, id int32) bool { return node.ID == id }) {
		n.t.Fatalf("want the nodes %v: %+v", ids, s.Nodes)
	}
	return s
}

func (n *clusterNode) restartEmpty() {
	n.signal(syscall.SIGKILL)
	ok(n.t, os.RemoveAll(n.dir))
	n.start()
}

func TestKafkasVotersFormOneCluster(t *testing.T) {
	slow.Test(t)
	peers := porttest.Peers(t, 4)
	nodes := bitnamiNodes(t, peers)
	nodes[1].start()
	nodes[1].says("waiting for the cluster")
	nodes[1].signal(syscall.SIGINT)
	for _, n := range nodes {
		n.start()
	}
	zero := nodes[0]
	zero.healthyWith(0, 1, 2)
	zero.run("", "topic", "create", "orders")
	zero.run("one\n", "produce", "orders")
	zero.signal(syscall.SIGTERM)
	zero.start()
	zero.says("node 0 of 3)")

	zero.restartEmpty()
	zero.healthyWith(0, 1, 2)
	zero.run("two\n", "produce", "orders")

	zero.signal(syscall.SIGTERM)
	nodes[1].run("", "cluster", "replace", "0")
	zero = nodeAt(t, peers[3], "--join", peers[1], "--peer", peers[3], "--node", "0")
	zero.start()
	zero.healthyWith(0, 1, 2)
	nodes[1].signal(syscall.SIGTERM)
	zero.run("three\n", "produce", "orders")
	if got := zero.run("", "consume", "orders", "--count", "3"); got != "one\ntwo\nthree\n" {
		t.Errorf("consumed %q", got)
	}
	if id, err := store.ReadIdentity(vfs.OS(), zero.dir); err != nil || id.NodeID != 0 {
		t.Errorf("%+v, %v", id, err)
	}
}

// As the only founder, node 0 has every role until it is removed.
func TestNodeZeroHasEveryRole(t *testing.T) {
	peers := porttest.Peers(t, 2)
	zero, next := nodeAt(t, peers[0], "--cluster", "0@"+peers[0]),
		nodeAt(t, peers[1], "--join", peers[0], "--peer", peers[1])
	zero.start()
	zero.healthyWith(0)
	zero.run("", "topic", "create", "orders")
	zero.run("one\ntwo\n", "produce", "orders")
	zero.run("", "consume", "orders", "-g", "billing", "--count", "1")
	next.start()
	if s := next.healthyWith(0, 1); s.Controller != 0 || s.Etcd.Leader != 0 || s.Nodes[1].Etcd != "learner" {
		t.Errorf("%+v, %+v", s, s.Etcd)
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(next.addr))
	ok(t, err)
	defer cl.Close()
	got, err := kadm.NewClient(cl).Metadata(t.Context(), "orders")
	ok(t, err)
	if !slices.Equal(got.Brokers.NodeIDs(), []int32{0, 1}) ||
		!slices.Equal(got.Topics["orders"].Partitions[0].ISR, []int32{0}) {
		t.Errorf("%+v", got)
	}
	next.run("", "cluster", "remove", "0")
	next.healthyWith(1)
	if got := next.run("", "consume", "orders", "-g", "billing", "--count", "1"); got != "two\n" {
		t.Errorf("consumed %q", got)
	}
}

// Release 0.3.0 founds a cluster of nodes 1, 2 and 3 from the same settings, as the flags do here.
func TestAClusterFromOneKeepsItsIDs(t *testing.T) {
	slow.Test(t)
	peers := porttest.Peers(t, 4)
	nodes := bitnamiNodes(t, peers)
	for i, n := range nodes {
		words := n.words
		if n.program = os.Getenv("SEKALI_RELEASED"); n.program == "" {
			n.words = append(n.words, "--cluster", strings.Join(peers[:3], ","), "--node", fmt.Sprint(i+1))
		}
		n.start()
		n.words, n.program = words, ""
	}
	nodes[0].healthyWith(1, 2, 3)
	zero := nodeAt(t, peers[3], "--join", peers[0], "--peer", peers[3], "--node", "0")
	zero.start()
	if <-zero.exited; !strings.Contains(zero.log.String(), "founded without a node 0") {
		t.Fatal(zero.log)
	}
	nodes[0].signal(syscall.SIGTERM)
	nodes[0].start()
	nodes[0].says("node 1 of 3)")
	nodes[0].says("Kafka's node 0 is node 1")
	nodes[1].restartEmpty()
	nodes[1].says("Kafka's node 1 is node 2")
	nodes[1].healthyWith(1, 2, 3)
}
