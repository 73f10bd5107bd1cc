package main

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"sekali/internal/broker/settings"
	"sekali/internal/cli/config"
	"sekali/internal/cluster/bootstrap"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

const singleSetting = "sekali.single.node"

// kafkaStart is what a start makes of settings that were written for one of several Kafka brokers. They never make a
// new single node unasked: three such nodes would each acknowledge a part of the records, on one copy.
type kafkaStart struct {
	layer    config.Layer // to lay over all other settings
	warnings []string
	stop     error // why the node must not start
}

// planKafkaStart decides by the settings and by what the data directory is already. It changes nothing.
func planKafkaStart(conf *config.Resolved) (k kafkaStart) {
	single, t := conf.Get(singleSetting) == "true", conf.Topology()
	if conf.Get("sekali.cluster.nodes")+conf.Get(joinSetting)+conf.Get(peerSetting) != "" {
		if single {
			k.stop = errors.New("--single-node (" + singleSetting + ") contradicts --cluster, --join and --peer")
		}
		return k
	}

	member, err := store.IsClusterNode(vfs.OS(), conf.Store.Dir)
	if err != nil { // the start reports a directory that it cannot read
		return k
	}

	holds := func(name string) bool {
		_, err := os.Stat(filepath.Join(conf.Store.Dir, name))
		return err == nil
	}
	several := "the settings are those of one of several brokers (" + strings.Join(t.Signs, ", ") + ")"
	switch {
	case member:
		return restartAsVoter(conf, t, holds(store.PropertiesFile))
	case len(t.Signs) == 0 && conf.Get(config.ZooKeeperSetting) != "" && !single:
		k.warnings = []string{"this is a single node: it finds no other broker through " + config.ZooKeeperSetting +
			"; if there are others, start all with --cluster"}
	case len(t.Signs) == 0:
	// Nothing points to other brokers, so this is an ordinary single node.
	case single || holds(store.FormatFile) || holds(meta.LogName): // asked for, or a single node already
		k.warnings = []string{several + ", but this is a single node: it keeps one copy of each record and shares " +
			"nothing with other nodes, so give clients only its address; `sekali cluster init` lets it grow into a cluster"}
	case holds(store.PropertiesFile):
		k.stop = fmt.Errorf("%s, and %s is that broker's directory. The directories of several brokers would become "+
			"unrelated nodes, so nothing was changed.\nImport one of them (docs/kafka.md says which) by adding:\n"+
			"  --single-node\nThen run `sekali cluster init` on it, and start the other nodes with --join and new "+
			"directories", several, conf.Store.Dir)
	default:
		k = foundAsVoter(conf, t)
		if k.stop != nil {
			k.stop = fmt.Errorf("%s, but no cluster can be formed: %w.\n%s", several, k.stop, clusterAdvice(conf, t))
		}
	}
	return k
}

// foundAsVoter makes Kafka's voters the founders, in the order of their ids.
func foundAsVoter(conf *config.Resolved, t config.Topology) (k kafkaStart) {
	nodes, err := votersAsNodes(conf, t)
	k.stop = cmp.Or(t.Doubt, err)
	if k.stop != nil {
		return k
	}

	k = numberAsVoter(conf, t.ID())
	k.layer.Values["sekali.cluster.nodes"] = strings.Join(bootstrap.WithIDs(nodes, t.FirstID()), ",")
	if lacksSecret(conf, nodes) {
		k.stop = errors.New("a cluster beyond loopback needs a secret")
	}
	return k
}

// restartAsVoter gives a cluster node's directory what foundAsVoter gave it. Once the node has served, its directory
// has the addresses, and the voters may be out of date.
func restartAsVoter(conf *config.Resolved, t config.Topology, served bool) (k kafkaStart) {
	place, err := bootstrap.ReadPlace(vfs.OS(), conf.Store.Dir)
	unreadable := err != nil && !errors.Is(err, bootstrap.ErrDamaged)
	switch {
	case unreadable || t.Doubt != nil:
		// The start reports an unreadable directory, and doubtful voters give no id.
	case !served || place.Peer == "":
		k = foundAsVoter(conf, t)
		k.stop = nil // the directory may remember what is missing, and the start says so if it does not
	case place.FirstID == 1 && int(place.Node) == t.Position:
		k = numberAsVoter(conf, place.Node)
	}

	if conf.Get(singleSetting) == "true" {
		k.warnings = append(k.warnings, "--single-node has no effect: the directory is a cluster node's")
	}
	return k
}

func numberAsVoter(conf *config.Resolved, id int32) (k kafkaStart) {
	k.layer = config.Layer{Source: config.VotersSetting, Values: map[string]string{"node.id": strconv.Itoa(int(id))}}
	if conf.NewNodeID() != id {
		k.warnings = []string{renumbered(conf.NewNodeID(), id)}
	}
	return k
}

func renumbered(from, to int32) string {
	return fmt.Sprintf("Kafka's node %d is node %d here: the ids of this cluster count from 1", from, to)
}

// votersAsNodes takes the controllers' addresses for peer addresses, if the port after each is free too.
func votersAsNodes(conf *config.Resolved, t config.Topology) ([]string, error) {
	nodes, err := bootstrap.ParseNodes(strings.Join(t.Peers, ","))
	if err != nil || t.Position == 0 {
		return nodes, err
	}

	own := portNumber(nodes[t.Position-1])
	for _, l := range conf.Listeners {
		if port := portNumber(l.Addr); port == own || port == own+1 {
			return nil, fmt.Errorf("a node needs the controller's port %d and the next, and listener %s has %d",
				own, settings.ListenerName(l.Name), port)
		}
	}
	return nodes, nil
}

func portNumber(addr string) int {
	_, port, _ := net.SplitHostPort(addr)
	n, _ := strconv.Atoi(port)
	return n
}

func lacksSecret(conf *config.Resolved, nodes []string) bool {
	given := conf.Get("sekali.cluster.secret.file") + strings.TrimSpace(os.Getenv(config.ClusterSecretVariable))
	return given == "" && bootstrap.CheckSecret(nil, nodes...) != nil
}

// clusterAdvice is the line that founds the cluster, filled in as far as the settings allow. It has the default peer
// ports, so that every node prints the same list whatever its own listeners are.
func clusterAdvice(conf *config.Resolved, t config.Topology) string {
	var entries []string

	// Each node takes two ports, so the nodes on one host lie two apart.
	onHost := map[string]int{}
	for _, addr := range t.Peers {
		host, _, _ := net.SplitHostPort(addr)
		entries = append(entries, net.JoinHostPort(host, strconv.Itoa(bootstrap.DefaultPort+2*onHost[host])))
		onHost[host]++
	}

	position := "N"
	nodes, err := bootstrap.ParseNodes(strings.Join(entries, ","))
	if err != nil {
		nodes = []string{"HOST1", "HOST2", "HOST3"}
	} else if t.Position > 0 {
		position = strconv.Itoa(int(t.ID()))
	}

	lines := []string{"Start every broker with the same list of brokers, and with its own position in it, by adding:",
		"  --cluster " + strings.Join(bootstrap.WithIDs(nodes, t.FirstID()), ",") + " --node " + position,
		"To enter a cluster that runs, add --join HOST --peer ADDR instead. For one node with one copy of each record, " +
			"add --single-node, or set SEKALI_SINGLE_NODE=true"}
	if lacksSecret(conf, nodes) {
		lines = slices.Insert(lines, 2, "Make a secret with `sekali cluster secret`, and give it to all in "+
			config.ClusterSecretVariable+".")
	}
	return strings.Join(lines, "\n")
}
