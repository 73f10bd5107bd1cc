// Package origin keeps a restored backup of a cluster from serving as a single node beside that cluster. Clients that
// know the addresses of all nodes would write to both, and could not tell, since both have one cluster id.
package origin

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"sekali/internal/cluster"
	"sekali/meta"
)

// probeTimeout limits each lookup and connection attempt. It allows for one lost packet.
const probeTimeout = 2 * time.Second

// Advice is for an operator who has restored the backup of a cluster.
const Advice = "One lost node needs no restore: start it with its usual cluster settings on an empty directory, and " +
	`it copies from the others. If the cluster is lost, see "Restoring a whole cluster" in docs/recovery.md`

// Nodes has the advertised client addresses of each node of the cluster that a backup was taken from.
type Nodes [][]string

// Record returns the write that adds the nodes of a view to a backup's metadata.
func Record(v *cluster.View) meta.Op {
	var nodes Nodes
	for _, n := range v.Nodes() {
		var addrs []string
		for _, l := range n.Listeners {
			addrs = append(addrs, net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port))))
		}
		nodes = append(nodes, addrs)
	}

	value, _ := json.Marshal(nodes) // strings always encode
	return meta.Op{Key: cluster.OriginKey, Value: value}
}

// Read returns the nodes on record, until a single node has started in the place of one.
func Read(state *meta.State) (nodes Nodes) {
	it, _ := state.Get(cluster.OriginKey)
	if json.Unmarshal(it.Value, &nodes) != nil {
		return nil
	}
	return nodes
}

// replacement is the record from that start on. It is an object, which release 0.7.0 takes for no record: that release
// would refuse to start beside any program at those addresses.
type replacement struct {
	Replaced Nodes `json:"replaced"`
}

// Replace returns the write which records that a single node has started in the place of one of the nodes.
func (nodes Nodes) Replace() meta.Op {
	value, _ := json.Marshal(replacement{nodes}) // strings always encode
	return meta.Op{Key: cluster.OriginKey, Value: value}
}

// ReadReplaced returns the nodes that Replace has recorded, if any.
func ReadReplaced(state *meta.State) Nodes {
	var r replacement
	it, _ := state.Get(cluster.OriginKey)
	if json.Unmarshal(it.Value, &r) != nil {
		return nil
	}
	return r.Replaced
}

// Has reports whether a single node, which listens on or advertises the addresses own, is in the place of a node.
func (nodes Nodes) Has(ctx context.Context, own []string) bool {
	return len(nodes.find(ctx, func(ctx context.Context, addr string) bool { return reachesAny(ctx, addr, own) })) > 0
}

// Check reports whether a single node, which listens on or advertises the addresses own, replaces one of the nodes. It
// returns an error if any other address then accepts connections. It cannot ask who that is, which may take a login.
func (nodes Nodes) Check(ctx context.Context, own []string) (replaces bool, err error) {
	isOwn := func(ctx context.Context, addr string) bool { return reachesAny(ctx, addr, own) }
	taken := nodes.find(ctx, isOwn)
	if len(taken) == 0 {
		return false, ctx.Err()
	}

	// A forwarded port may accept connections for this node before it listens. One other node is enough to refuse,
	// since the rest of its majority may only be restarting.
	running := nodes.find(ctx, func(ctx context.Context, addr string) bool {
		return !isOwn(ctx, addr) && accepts(ctx, addr)
	})
	if len(running) == 0 {
		return true, ctx.Err()
	}
	return true, fmt.Errorf("it seems that its cluster still runs at %s, and with a single node at %s clients would "+
		"write to both. %s. If only a proxy accepts those connections, stop it for this start. To look at the backup, "+
		"serve it on another port", strings.Join(running, " and "), taken[0], Advice)
}

// find tests all nodes at once, and returns the first address of each that passes.
func (nodes Nodes) find(ctx context.Context, test func(context.Context, string) bool) []string {
	passes := func(addr string) bool {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		return test(ctx, addr)
	}

	found := make([]string, len(nodes))
	var probes sync.WaitGroup
	for n, addrs := range nodes {
		probes.Go(func() {
			if i := slices.IndexFunc(addrs, passes); i >= 0 {
				found[n] = addrs[i]
			}
		})
	}
	probes.Wait()
	return slices.DeleteFunc(found, func(addr string) bool { return addr == "" })
}

func accepts(ctx context.Context, addr string) bool {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

func reachesAny(ctx context.Context, addr string, listeners []string) bool {
	return slices.ContainsFunc(listeners, func(listener string) bool { return reaches(ctx, addr, listener) })
}

// reaches reports whether a client that dials addr arrives at a listener of this machine.
func reaches(ctx context.Context, addr, listener string) bool {
	host, port, _ := net.SplitHostPort(addr)
	ownHost, ownPort, err := net.SplitHostPort(listener)
	if err != nil || port != ownPort {
		return false
	}
	if strings.EqualFold(host, ownHost) {
		return true
	}

	ips, _ := net.DefaultResolver.LookupIP(ctx, "ip", host) // a name that is gone leads nowhere
	if ownHost == "" || net.ParseIP(ownHost).IsUnspecified() {
		return slices.ContainsFunc(ips, isLocal)
	}
	ownIPs, _ := net.DefaultResolver.LookupIP(ctx, "ip", ownHost) // likewise
	return slices.ContainsFunc(ips, func(ip net.IP) bool { return slices.ContainsFunc(ownIPs, ip.Equal) })
}

func isLocal(ip net.IP) bool {
	addrs, _ := net.InterfaceAddrs() // without them only loopback is known
	return ip.IsLoopback() || slices.ContainsFunc(addrs, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(ip)
	})
}
