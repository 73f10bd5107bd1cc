package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"sekali/internal/localcluster"
	"sekali/internal/testkit/porttest"
)

// clusterScenarios each get three nodes of their own.
var clusterScenarios = []struct {
	name  string
	suits func(*client) bool
	run   func(on *cluster, ctx context.Context, c *client) (string, error)
}{
	{"cluster-loop", func(c *client) bool { return c.loops && (c.shares || c.onlyLoops) }, (*cluster).loop},
	{"cluster-roll", func(c *client) bool { return c.name == "java" || c.name == "librdkafka" }, (*cluster).roll},
	{"cluster-words", func(c *client) bool { return c.streams }, (*cluster).words},
	{"cluster-ids", func(c *client) bool { return c.resends != "" }, (*cluster).ids},
}

// clusterPart is the only one of them that -part runs.
const clusterPart = "franz-go/cluster-loop"

func needsCluster(scenario string) bool { return strings.HasPrefix(scenario, "cluster-") }

// cluster is three nodes, of which at most one is down.
type cluster struct {
	*localcluster.Cluster
	bench  *bench   // its reference knows all nodes
	admins []string // the nodes' admin addresses, by id - 1
	down   *localcluster.Node
}

// withCluster runs a scenario on new nodes. After a failure it shows their logs.
func (b *bench) withCluster(
	ctx context.Context, scenario func(context.Context, *cluster) (string, error),
) (note string, err error) {
	ctx, cancel := context.WithTimeout(ctx, clusterLimit)
	defer cancel()
	dir, err := os.MkdirTemp(b.dir, "cluster")
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	admins, release, err := porttest.Reserve(localcluster.Size) // a restarted node must find its port free
	if err != nil {
		return "", err
	}
	defer release()
	on := &cluster{bench: &bench{dir: dir, run: b.run, clients: b.clients}, admins: admins}
	on.Cluster, err = localcluster.Start(ctx, dir, func(c *localcluster.Cluster, n *localcluster.Node) ([]string, error) {
		return on.command(b.daemon.binary, c, n)
	})
	if err != nil {
		return "", err
	}
	if on.bench.ref, err = newReference(strings.Join(on.Addrs(), ",")); err == nil {
		note, err = scenario(ctx, on)
		on.bench.ref.close()
	}
	for _, n := range on.Nodes {
		if err != nil {
			fmt.Fprintf(os.Stderr, "--- node %d\n%s", n.ID, n.Tail())
		}
	}
	return note, errors.Join(err, on.Close())
}

// command is a node's command line, with an admin port.
func (on *cluster) command(binary string, c *localcluster.Cluster, n *localcluster.Node) ([]string, error) {
	return localcluster.Sekali(binary, loopSettings...).WithAdmin(on.admins[n.ID-1])(c, n)
}

// role finds the node that has it now.
type role func(context.Context) (*localcluster.Node, error)

func (on *cluster) groupCoordinator(group string) role {
	return func(ctx context.Context) (*localcluster.Node, error) { return on.Coordinator(ctx, group) }
}

func (on *cluster) txnCoordinator(id string) role {
	return func(ctx context.Context) (*localcluster.Node, error) { return on.TxnCoordinator(ctx, id) }
}

// writerCoordinator is the coordinator of a transaction that is open in the topic, whatever its id.
func (on *cluster) writerCoordinator(topic string) role {
	return func(ctx context.Context) (*localcluster.Node, error) {
		open, err := on.openTransaction(ctx, topic)
		if err != nil {
			return nil, err
		}
		return on.TxnCoordinator(ctx, open.TxnID)
	}
}

// writtenLeader is the leader of a partition of the topic in which a transaction is open.
func (on *cluster) writtenLeader(topic string) role {
	return func(ctx context.Context) (*localcluster.Node, error) {
		open, err := on.openTransaction(ctx, topic)
		if err != nil {
			return nil, err
		}
		var partitions []int32
		for p := range open.Topics[topic] {
			partitions = append(partitions, p)
		}
		return on.Leader(ctx, topic, slices.Min(partitions))
	}
}

// openTransaction waits for a transaction that has a partition of the topic.
func (on *cluster) openTransaction(ctx context.Context, topic string) (open kadm.DescribedTransaction, err error) {
	err = on.Await(ctx, func() error {
		all, err := on.bench.ref.admin.DescribeTransactions(ctx)
		for _, open = range all {
			if len(open.Topics[topic]) > 0 {
				return nil
			}
		}
		return errors.Join(err, fmt.Errorf("no transaction is open in %s", topic))
	})
	return open, err
}

// kill makes the cluster whole and then kills the node with the role, which stays down.
func (on *cluster) kill(ctx context.Context, find role) error {
	if err := on.revive(ctx); err != nil {
		return err
	}
	victim, err := find(ctx)
	if err != nil {
		return err
	}
	return on.killNode(victim)
}

func (on *cluster) killNode(n *localcluster.Node) error {
	on.down = n
	return n.Kill()
}

// revive starts the node that is down, if any, and waits until all replicas are in sync.
func (on *cluster) revive(ctx context.Context) error {
	if on.down == nil {
		return nil
	}
	if err := on.down.Start(); err != nil {
		return err
	}
	on.down = nil
	return on.AwaitInSync(ctx)
}

// replicated checks that every topic, the clients' own and the internal ones too, has a replica on each node, and gives
// their number.
func (on *cluster) replicated(ctx context.Context) (int, error) {
	topics, err := on.bench.ref.admin.ListTopicsWithInternal(ctx)
	for name, t := range topics {
		if n := t.Partitions.NumReplicas(); n != localcluster.Size {
			return 0, fmt.Errorf("%s has %d replicas, want %d", name, n, localcluster.Size)
		}
	}
	return len(topics), err
}
