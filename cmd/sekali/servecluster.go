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

	"sekali/internal/broker"
	"sekali/internal/cli/config"
	"sekali/internal/cluster"
	"sekali/internal/cluster/bootstrap"
	"sekali/internal/cluster/peer"
	"sekali/internal/node"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

const (
	joinSetting = "sekali.cluster.join"
	peerSetting = "sekali.cluster.peer"
)

// clusterFlags are the flags of serve that make it a node of a cluster. An empty value is an error, not a single node:
// it is what an unset shell variable leaves.
type clusterFlags struct {
	Cluster           *string `name:"cluster" placeholder:"HOST,..." help:"${serve_cluster}"`
	Join              *string `name:"join" placeholder:"HOST,..." help:"${serve_join}"`
	Peer              *string `name:"peer" placeholder:"HOST[:PORT]" help:"${serve_peer}"`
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
		{"--join", joinSetting, f.Join},
		{"--peer", peerSetting, f.Peer},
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

// rememberedSettings makes a cluster node's directory start as one without any of the cluster's flags. Its values are
// nil if there is nothing to add.
func rememberedSettings(conf *config.Resolved) (config.Layer, error) {
	if conf.Get("sekali.cluster.nodes")+conf.Get(peerSetting) != "" {
		return config.Layer{}, nil
	}
	if is, _ := store.IsClusterNode(vfs.OS(), conf.Store.Dir); !is { // the start reports a directory that it cannot read
		return config.Layer{}, nil
	}

	place, err := bootstrap.ReadPlace(vfs.OS(), conf.Store.Dir)
	if err != nil || place.Peer == "" {
		return config.Layer{}, err
	}
	return config.Layer{Source: store.ClusterFile, Values: map[string]string{peerSetting: place.Peer}}, nil
}

// parseAddresses reads who is in the cluster, whom to ask, and this node's own address, as far as they are given.
func parseAddresses(conf *config.Resolved) (c bootstrap.Config, err error) {
	list := conf.Get("sekali.cluster.nodes")
	join, own := conf.Get(joinSetting), conf.Get(peerSetting)
	if list != "" && join+own != "" {
		return c, errors.New("--cluster founds a cluster, and --join with --peer enters one that runs; give only one")
	}

	if list != "" {
		c.Nodes, err = bootstrap.ParseNodes(list)
		if err != nil {
			return c, fmt.Errorf("--cluster (sekali.cluster.nodes): %w", err)
		}
	}

	if join != "" {
		c.Join, err = bootstrap.ParseAddrs(join)
		if err != nil {
			return c, fmt.Errorf("--join (%s): %w", joinSetting, err)
		}
		if own == "" {
			return c, errors.New("--join needs --peer HOST[:PORT], the address at which the other nodes reach this one")
		}
	}

	if own == "" {
		return c, nil
	}
	c.Peer, err = bootstrap.ParseAddr(own)
	if err != nil {
		return c, fmt.Errorf("--peer (%s): %w", peerSetting, err)
	}
	if is, err := store.IsClusterNode(vfs.OS(), conf.Store.Dir); join == "" && !is && err == nil {
		return c, errors.New("--peer needs --join HOST, or a directory that `sekali cluster init` has prepared")
	}
	return c, nil
}

// clusterConfig is what the settings say about the cluster; nil for a single node.
func (f clusterFlags) clusterConfig(conf *config.Resolved) (*bootstrap.Config, error) {
	given, err := parseAddresses(conf)
	if err != nil {
		return nil, err
	}

	nodes := given.Nodes
	if given.Peer != "" {
		nodes = []string{given.Peer}
	} else if nodes == nil && (f.Node != nil || f.ClusterSecretFile != nil) {
		return nil, errors.New("--node and --cluster-secret-file need --cluster HOST1,HOST2,HOST3, or --join and --peer")
	} else if nodes == nil {
		return nil, nil
	}

	number := func(setting string) int64 {
		n, _ := strconv.ParseInt(conf.Get(setting), 10, 64) // checked when it was set
		return n
	}
	c := &bootstrap.Config{
		Store: conf.Store, Nodes: given.Nodes, Join: given.Join, Peer: given.Peer, ClientAddr: conf.Listeners[0].Addr,
		NodeID: cluster.NoNode, FromZero: bootstrap.FromZero(conf.Get("sekali.cluster.nodes")),
		Heartbeat: time.Duration(number("sekali.cluster.etcd.heartbeat.ms")) * time.Millisecond,
		Election:  time.Duration(number("sekali.cluster.etcd.election.ms")) * time.Millisecond,
		Quota:     number("sekali.cluster.etcd.quota.bytes"),
		LevelMax:  int(number("sekali.cluster.level.max")),
	}
	c.Store.FS = vfs.OS()

	patienceMs := max(number("sekali.replica.stall.ms"), number("sekali.cluster.silence.ms"))
	c.LinkSilence = peer.SilenceBeyond(time.Duration(patienceMs) * time.Millisecond)
	c.ResumeAfter = time.Duration(number(cluster.ResumeSetting)) * time.Millisecond
	trust := node.TrustOf(conf.Get("sekali.cluster.trust.flushes"))
	c.Doubted = func(rev meta.Rev) bool { return node.MayHaveLostMetadata(c.Store, trust, rev) }
	c.WaitNotes = node.WaitNotes{Store: c.Store, Trust: trust}
	c.PartitionsAwaitAll = trust == node.TrustNever
	if conf.NamesNode() {
		c.NodeID = conf.NewNodeID()
	}

	remote := func(addr string) bool { return !bootstrap.IsLoopback(addr) }
	if slices.ContainsFunc(nodes, remote) && !slices.ContainsFunc(conf.Listeners, reachableFromOutside) {
		return nil, fmt.Errorf("clients must reach every node of a cluster, but this one listens only at %s; "+
			"give --listen HOST:9092, or --listen 0.0.0.0:9092 for all interfaces", conf.Listeners[0].Addr)
	}
	return c, nil
}

func reachableFromOutside(l broker.Listener) bool {
	return l.Advertise != "" || !bootstrap.IsLoopback(l.Addr)
}

// joinCluster returns once the node has a quorum, and makes conf a cluster node's.
func joinCluster(ctx context.Context, conf *config.Resolved, c bootstrap.Config) (*bootstrap.Member, error) {
	place, _ := bootstrap.ReadPlace(c.Store.FS, c.Store.Dir) // Start reports what is wrong with it
	var err error
	c.Secret, c.SecretFile, err = clusterSecret(conf, place.SecretFile)
	if err != nil {
		return nil, err
	}
	if warning := secretExposure(c.SecretFile); warning != "" {
		conf.Log.Warn(warning)
	}

	if err := bypassProxies(); err != nil {
		return nil, err
	}

	c.Log = conf.Log
	c.Store.Notice = func(n store.Notice) { conf.Log.Warn(n.Text, "path", n.Path) }
	member, err := bootstrap.Start(ctx, c)
	if err != nil {
		return nil, err
	}
	if c.NodeID != cluster.NoNode && c.NodeID != member.NodeID {
		conf.Log.Warn(renumbered(c.NodeID, member.NodeID))
		conf.NodeID = member.NodeID
	}

	etcd := member.Meta()
	conf.Cluster = &broker.Cluster{
		NodeID: member.NodeID, Roster: member.Roster, Meta: etcd, Net: member.Net, Lock: member.Lock,
		MetaLeader: etcd.Leader, MoveLeadership: etcd.MoveLeadership, Voters: member.Voters,
		CheckWithout: member.CheckWithout, MoveLeadershipTo: etcd.MoveLeadershipTo,
		Findings:     member.Findings,
		Differing:    etcd.Differing,
		Missing:      member.Missing(),
		SharedMemory: true,
		Quorum:       func() broker.Quorum { return broker.Quorum(etcd.Health()) },
	}
	return member, nil
}

// bypassProxies keeps etcd's HTTPS between members from a proxy that the environment names. Which spelling of the
// variable wins depends on the version of Go.
func bypassProxies() error {
	return errors.Join(os.Setenv("NO_PROXY", "*"), os.Setenv("no_proxy", "*"))
}

// serveCluster is the daemon as a node of a cluster.
func serveCluster(ctx context.Context, conf *config.Resolved, c bootstrap.Config, run serving) error {
	wait, err := openStartReport(conf)
	if err != nil {
		return conf.References.Hide(err)
	}
	defer wait.close()

	c.Waiting = wait.report
	member, err := joinCluster(ctx, conf, c)
	if err == nil {
		defer leaveCluster(conf.Log, member)
		wait.handOver(conf.Cluster)

		// The server stops if the node's member of etcd fails.
		failed := make(chan error, 1)
		go func() {
			select {
			case <-member.Meta().Failed():
				failed <- member.Err()
			case <-ctx.Done():
			}
		}()
		if err = run(failed); errors.Is(err, peer.ErrRemoved) {
			conf.Log.Info("stopped: " + err.Error())
			return nil
		}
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
		return fmt.Sprintf("node %d of %d", conf.Cluster.NodeID, len(conf.Cluster.Members().Members))
	}
	return fmt.Sprintf("epoch %d", server.Epoch())
}
