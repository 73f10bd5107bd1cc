package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// Kafka's settings that say where the rest of its cluster is.
const (
	VotersSetting    = "controller.quorum.voters"
	ZooKeeperSetting = "zookeeper.connect"
	bootstrapSetting = "controller.quorum.bootstrap.servers"

	offsetsFactorSetting = "offsets.topic.replication.factor"
)

// copySettings ask for several copies with any value above 1.
var copySettings = []string{
	factorSetting, minISRSetting, offsetsFactorSetting,
	"transaction.state.log.replication.factor", "transaction.state.log.min.isr",
	"share.coordinator.state.topic.replication.factor", "share.coordinator.state.topic.min.isr",
}

// Topology is what settings that were written for Kafka say about other brokers.
type Topology struct {
	Signs []string // each reason to take this node for one of several; none for a broker by itself
	// Peers are the controllers as HOST:PORT, if they are brokers too, as this node is.
	Peers    []string
	Position int  // of this node in Peers, from 1; 0: not known
	fromZero bool // the ids of Peers are 0, 1, 2 and so on
	// Doubt says why Peers may not be the same complete list on every node; nil if it is.
	Doubt error
}

// FirstID is the id that the first of Peers has in a new cluster: 0 if all can keep their ids that way, or else 1.
func (t Topology) FirstID() int32 {
	if t.fromZero && t.Peers != nil {
		return 0
	}
	return 1
}

// ID is this node's id in a new cluster, provided that Position is known.
func (t Topology) ID() int32 { return t.FirstID() + int32(t.Position) - 1 }

// Topology reads the settings by which Kafka's brokers find each other, and those that ask for copies.
func (c *Resolved) Topology() Topology {
	var t Topology
	roles := splitList(c.Get("process.roles"))
	switch {
	case len(roles) > 0 && !slices.Contains(roles, "controller"):
		t.Signs = []string{"process.roles=broker"}
		t.Doubt = errors.New("they name the controllers, which sekali does not need, but not the other brokers")
	case len(roles) == 0 && c.Get(ZooKeeperSetting) != "":
		t.Signs = c.zooKeeperSigns()
		t.Doubt = errors.New("they name ZooKeeper, which sekali does not use, but not the other brokers")
	case c.Get(VotersSetting) != "":
		t = c.staticQuorum()
	default:
		t = c.dynamicQuorum()
	}

	t.Signs = append(t.Signs, c.signs...)
	for _, name := range copySettings {
		if n, _ := strconv.Atoi(strings.TrimSpace(c.Get(name))); n > 1 {
			t.Signs = append(t.Signs, fmt.Sprintf("%s=%d", name, n))
		}
	}

	if len(t.Peers) < 2 {
		t.Peers, t.Position = nil, 0
		t.Doubt = cmp.Or(t.Doubt, errors.New("they do not name the other brokers"))
	}
	return t
}

// zooKeeperSigns are indirect, since brokers learn of each other only through ZooKeeper.
func (c *Resolved) zooKeeperSigns() []string {
	connect, _, _ := strings.Cut(c.Get(ZooKeeperSetting), "/")
	switch servers := splitList(connect); {
	case len(servers) > 1:
		return []string{fmt.Sprintf("%s lists %d servers", ZooKeeperSetting, len(servers))}
	case c.NewNodeID() > 1:
		return []string{fmt.Sprintf("%s with broker.id=%d", ZooKeeperSetting, c.NewNodeID())}
	case c.Get(offsetsFactorSetting) == "" && !isLocal(connect):
		return []string{ZooKeeperSetting + " with Kafka's default of " + offsetsFactorSetting + "=3"}
	}
	return nil
}

// staticQuorum reads controller.quorum.voters, which lists every controller with its id.
func (c *Resolved) staticQuorum() (t Topology) {
	entries := splitList(c.Get(VotersSetting))
	if len(entries) > 1 {
		t.Signs = []string{fmt.Sprintf("%s lists %d nodes", VotersSetting, len(entries))}
	}

	voters, err := parseVoters(entries)
	if err != nil {
		t.Doubt = err
		if t.Signs == nil && strings.Count(c.Get(VotersSetting), "@") > 1 {
			t.Signs = []string{VotersSetting + " lists several nodes"}
		}
		return t
	}

	// The ids are sorted and distinct, so the last one shows whether they count from 0 without a gap.
	t.fromZero = len(voters) > 0 && int(voters[len(voters)-1].id) == len(voters)-1
	for i, v := range voters {
		t.Peers = append(t.Peers, v.addr)
		if c.NamesNode() && v.id == c.NewNodeID() {
			t.Position = i + 1
		}
	}

	switch {
	case !c.NamesNode() && len(voters) > 1:
		t.Doubt = errors.New("node.id is not set")
	case c.NamesNode() && t.Position == 0 && len(voters) > 0 && (len(voters) > 1 || !isLocal(voters[0].addr)):
		t.Peers = nil // the voters are controllers of a cluster in which this node is only a broker
		t.Signs = append(t.Signs, fmt.Sprintf("node %d is not in %s", c.NewNodeID(), VotersSetting))
	}
	return t
}

// dynamicQuorum reads the addresses of KIP-853, which have no ids and need not be all.
func (c *Resolved) dynamicQuorum() (t Topology) {
	t.Peers = slices.Sorted(slices.Values(splitList(c.Get(bootstrapSetting))))
	own := slices.DeleteFunc(slices.Clone(t.Peers), func(addr string) bool { return !c.servesAt(hostOf(addr)) })
	if len(own) == 1 {
		t.Position = slices.Index(t.Peers, own[0]) + 1
	}

	switch {
	case len(t.Peers) > 1:
		t.Signs = []string{fmt.Sprintf("%s lists %d nodes", bootstrapSetting, len(t.Peers))}
		t.Doubt = errors.New(bootstrapSetting + " has no ids, and need not list every node")
	case len(t.Peers) == 1 && len(own) == 0 && c.NewNodeID() > 1 && !isLocal(t.Peers[0]):
		t.Signs = []string{bootstrapSetting + " names another host"}
	}
	return t
}

// NamesNode reports whether a setting gives the id of this node.
func (c *Resolved) NamesNode() bool { return c.From["node.id"] != "" || c.Get("broker.id") != "-1" }

func (c *Resolved) servesAt(host string) bool {
	for _, l := range c.Listeners {
		if strings.EqualFold(host, hostOf(cmp.Or(l.Advertise, l.Addr))) {
			return true
		}
	}
	return false
}

type voter struct {
	id   int32
	addr string
}

// parseVoters reads entries of the form ID@HOST:PORT, and returns them by id.
func parseVoters(entries []string) (voters []voter, err error) {
	seen := map[uint64]bool{}
	for _, entry := range entries {
		number, addr, _ := strings.Cut(entry, "@")
		id, badID := strconv.ParseUint(number, 10, 31)
		if _, _, err := net.SplitHostPort(addr); err != nil || badID != nil {
			return nil, fmt.Errorf("%.100q in %s is not ID@HOST:PORT", entry, VotersSetting)
		}
		if seen[id] {
			return nil, fmt.Errorf("%s has the id %d twice", VotersSetting, id)
		}
		seen[id] = true
		voters = append(voters, voter{int32(id), addr})
	}
	slices.SortFunc(voters, func(a, b voter) int { return cmp.Compare(a.id, b.id) })
	return voters, nil
}

func hostOf(addr string) string {
	if host, _, err := net.SplitHostPort(addr); err == nil {
		return host
	}
	return addr
}

func isLocal(addr string) bool {
	ip, err := netip.ParseAddr(hostOf(addr))
	loopback := err == nil && ip.IsLoopback()
	return loopback || strings.EqualFold(hostOf(addr), "localhost")
}
