package cluster

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/localcluster"
)

// runCase runs one of the longer cases on three nodes under traffic. Afterwards every ISR must fill by itself, and
// every replica must hold each acknowledged record once.
func runCase(t *testing.T, run func(growing), settings ...string) {
	runCaseWith(t, time.Second, run, settings...)
}

func runCaseWith(t *testing.T, clientTimeout time.Duration, run func(growing), settings ...string) {
	if *binary == "" || os.Getenv("SEKALI_SIZE") != "full" {
		t.Skip("needs the built daemon and up to a minute: run make cluster-cases")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience+*busyFor)
	defer cancel()
	dir := t.TempDir()
	c := startCluster(ctx, t, dir, settings...)
	g := growing{&trial{T: t, Cluster: c, ctx: ctx}, dir, filepath.Join(dir, "secret")}
	g.traffic, g.admin = startTraffic(t, c.Addrs(), clientTimeout), g.adminAt(c.Nodes...)
	g.flows()
	g.commitIdleGroups()
	run(g)
	ok(t, c.AwaitInSync(ctx))
	g.hasIdleGroups()
	g.drain()
	g.compareReplicas()
}

// adminAt is a new client that starts from these nodes.
func (t *trial) adminAt(nodes ...*localcluster.Node) *kadm.Client {
	var addrs []string
	for _, n := range nodes {
		addrs = append(addrs, n.Addr)
	}
	return kadm.NewClient(newClient(t.T, addrs))
}

func (t *trial) others(n *localcluster.Node) []*localcluster.Node {
	return slices.DeleteFunc(slices.Clone(t.Nodes), func(other *localcluster.Node) bool { return other == n })
}

// call sends a request to this very node, and again if the connection was one of an earlier life.
func call[R kmsg.Response](t *trial, n *localcluster.Node, req kmsg.Request) R {
	t.Helper()
	resp, err := localcluster.Request[R](t.ctx, n, req)
	if err != nil {
		resp, err = localcluster.Request[R](t.ctx, n, req)
	}
	ok(t.T, err)
	return resp
}

// logged counts a text in the output of all lives of a node.
func (t *trial) logged(n *localcluster.Node, text string) int {
	t.Helper()
	log, err := os.ReadFile(n.Log)
	ok(t.T, err)
	return strings.Count(string(log), text)
}

func (t *trial) each(step func(*localcluster.Node) error) {
	t.Helper()
	for _, n := range t.Nodes {
		ok(t.T, step(n))
	}
}

func (t *trial) createTopics(count int32, settings map[string]*string, names ...string) error {
	created, err := t.admin.CreateTopics(t.ctx, count, localcluster.Size, settings, names...)
	for _, r := range created {
		if r.Err != nil {
			err = errors.Join(err, r.Err, errors.New(r.ErrMessage))
		}
	}
	return err
}

func (t *trial) deleteTopics(names ...string) {
	t.Helper()
	deleted, err := t.admin.DeleteTopics(t.ctx, names...)
	ok(t.T, cmp.Or(err, deleted.Error()))
}

// moveLeaders gives each partition of the traffic to its second replica.
func (t *trial) moveLeaders() {
	t.Helper()
	ok(t.T, t.Rebalance(t.ctx))
	var order kadm.AlterPartitionAssignmentsReq
	for _, p := range t.partitionsAt(t.Nodes[0], topic) {
		order.Assign(topic, p.Partition, slices.Concat(p.Replicas[1:], p.Replicas[:1]))
	}
	before := t.leader()
	moved, err := t.admin.AlterPartitionAssignments(t.ctx, order)
	ok(t.T, cmp.Or(err, moved.Error()))
	ok(t.T, t.Await(t.ctx, func() error {
		if err := t.Rebalance(t.ctx); err != nil || t.leader() != before {
			return err
		}
		return errors.New("the leader has not moved")
	}))
}

// partitionsAt is what a node says of a topic.
func (t *trial) partitionsAt(n *localcluster.Node, name string) []kmsg.MetadataResponseTopicPartition {
	t.Helper()
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
	return call[*kmsg.MetadataResponse](t, n, req).Topics[0].Partitions
}
