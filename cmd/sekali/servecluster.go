package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"sekali/broker"
	"sekali/internal/cluster/bootstrap"
	"sekali/internal/config"
	"sekali/internal/vfs"
	"sekali/store"
)

// clusterFlags are the flags of serve that make it a node of a cluster. An empty value is an error, not a single node:
// it is what an unset shell variable leaves.
type clusterFlags struct {
	Cluster           *string `name:"cluster" placeholder:"HOST,..." help:"${serve_cluster}"`
	Node              *string `name:"node" placeholder:"N" help:"${serve_node}"`
	ClusterSecretFile *string `name:"cluster-secret-file" placeholder:"FILE" help:"${serve_secret_file}"`
}

// addSettings puts the flags among the settings.
func (f clusterFlags) addSettings(all map[string]string) error {
	for _, flag := range []struct {
		name, setting string
		value         *string
	}{
		{"--cluster", "sekali.cluster.nodes", f.Cluster},
		{"--node", "node.id", f.Node},
		{"--cluster-secret-file", "sekali.cluster.secret.file", f.ClusterSecretFile},
	} {
		if flag.value == nil {
			continue
		}
		if strings.TrimSpace(*flag.value) == "" {
			return fmt.Errorf("%s is empty; give it a value or leave it out", flag.name)
		}
		all[flag.setting] = *flag.value
	}
	return nil
}

// clusterConfig is what the settings say about the cluster; nil for a single node.
func (f clusterFlags) clusterConfig(conf *config.Resolved) (*bootstrap.Config, error) {
	list := conf.Get("sekali.cluster.nodes")
	if list == "" {
		if f.Node != nil || f.ClusterSecretFile != nil {
			return nil, errors.New("--node and --cluster-secret-file need --cluster HOST1,HOST2,HOST3")
		}
		return nil, nil
	}
	nodes, err := bootstrap.ParseNodes(list)
	if err != nil {
		return nil, fmt.Errorf("--cluster (sekali.cluster.nodes): %w", err)
	}
	number := func(setting string) int64 {
		n, _ := strconv.ParseInt(conf.Get(setting), 10, 64) // checked when it was set
		return n
	}
	c := &bootstrap.Config{
		Store: conf.Store, Nodes: nodes, ClientAddr: conf.Listeners[0].Addr,
		Heartbeat: time.Duration(number("sekali.cluster.etcd.heartbeat.ms")) * time.Millisecond,
		Election:  time.Duration(number("sekali.cluster.etcd.election.ms")) * time.Millisecond,
		Quota:     number("sekali.cluster.etcd.quota.bytes"),
	}
	c.Store.FS = vfs.OS()
	if conf.From["node.id"] != "" || conf.Get("broker.id") != "-1" {
		if c.NodeID = conf.NewNodeID(); c.NodeID == 0 {
			return nil, errors.New("--node (node.id) is the position in --cluster and counts from 1")
		}
	}
	reachable := func(l broker.Listener) bool { return l.Advertise != "" || !bootstrap.IsLoopback(l.Addr) }
	remote := func(addr string) bool { return !bootstrap.IsLoopback(addr) }
	if slices.ContainsFunc(nodes, remote) && !slices.ContainsFunc(conf.Listeners, reachable) {
		return nil, fmt.Errorf("clients must reach every node of a cluster, but this one listens only at %s; "+
			"give --listen HOST:9092, or --listen 0.0.0.0:9092 for all interfaces", conf.Listeners[0].Addr)
	}
	return c, nil
}

// joinCluster returns once the node has a quorum, and makes conf a cluster node's.
func joinCluster(ctx context.Context, conf *config.Resolved, c bootstrap.Config) (*bootstrap.Member, error) {
	var err error
	c.Secret, err = config.ClusterSecret(conf.Get("sekali.cluster.secret.file"), os.Getenv(config.ClusterSecretVariable))
	if err != nil {
		return nil, err
	}
	// etcd speaks HTTPS between members and would send it to a proxy that the environment names.
	if err := os.Setenv("NO_PROXY", "*"); err != nil {
		return nil, err
	}
	c.Log = conf.Log
	c.Store.Notice = func(n store.Notice) { conf.Log.Warn(n.Text, "path", n.Path) }
	member, err := bootstrap.Start(ctx, c)
	if err != nil {
		return nil, err
	}
	etcd := member.Meta()
	conf.Cluster = &broker.Cluster{
		NodeID: member.NodeID, Nodes: member.Nodes, Meta: etcd, Net: member.Net, Lock: member.Lock,
		MetaLeader: etcd.Leader, MoveLeadership: etcd.MoveLeadership,
		Quorum: func() broker.Quorum { return broker.Quorum(etcd.Health()) },
	}
	return member, nil
}

// serveCluster is the daemon as a node of a cluster.
func serveCluster(ctx context.Context, conf *config.Resolved, cluster bootstrap.Config, run serving) error {
	member, err := joinCluster(ctx, conf, cluster)
	if err == nil {
		defer leaveCluster(conf.Log, member)
		failed := make(chan error, 1)
		go func() {
			select {
			case <-member.Meta().Failed():
				failed <- member.Meta().Err()
			case <-ctx.Done():
			}
		}()
		err = run(failed)
	}
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		conf.Log.Info("stopped while waiting for the cluster")
		return nil
	}
	return conf.References.Hide(err)
}

// serving opens the server and serves until a signal, its own failure, or one that fatal reports.
type serving func(fatal <-chan error) error

func leaveCluster(log *slog.Logger, member *bootstrap.Member) {
	if member.Meta().Err() != nil {
		return // the server may still write, so the lock lasts until the process ends
	}
	if err := member.Close(); err != nil {
		log.Warn("leaving the cluster", "err", err)
	}
}

// readyAs is the end of the line that says that the daemon serves.
func readyAs(conf *config.Resolved, server *broker.Server) string {
	if conf.Cluster != nil {
		return fmt.Sprintf("node %d of %d", conf.Cluster.NodeID, len(conf.Cluster.Nodes))
	}
	return fmt.Sprintf("epoch %d", server.Epoch())
}
