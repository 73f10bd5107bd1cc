package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/vfs"
)

const (
	// DefaultPort is the peer port of a host that is listed without one. etcd takes the port after a peer port.
	DefaultPort = 9192
	// NodesMax bounds the list: every founder is a voter of etcd.
	NodesMax = 9
)

// ParseNodes turns [ID@]HOST[:PORT],... into the addresses, in the form in which nodes compare them.
func ParseNodes(list string) ([]string, error) {
	entries := strings.Split(strings.TrimSuffix(strings.TrimSpace(list), ","), ",")
	if len(entries) > NodesMax {
		return nil, fmt.Errorf("%d nodes are listed; a cluster has at most %d", len(entries), NodesMax)
	}
	if err := cutIDs(entries); err != nil {
		return nil, err
	}

	var nodes []string
	for _, entry := range entries {
		addr, err := ParseAddr(entry)
		if err != nil {
			return nil, err
		}
		if slices.Contains(nodes, addr) {
			return nil, fmt.Errorf("%s is listed twice; nodes on one host need ports of their own, "+
				"such as HOST:9192,HOST:9194,HOST:9196", addr)
		}
		for _, other := range nodes {
			if err := checkApart(other, addr); err != nil {
				return nil, err
			}
		}
		nodes = append(nodes, addr)
	}

	if len(nodes) == 2 {
		return nil, errors.New("a cluster of two stops when either node does; list three")
	}
	return nodes, nil
}

func checkApart(a, b string) error {
	if a == etcdAddr(b) || etcdAddr(a) == b {
		return fmt.Errorf("%s and %s overlap: each node also uses the next port, so keep them two apart", a, b)
	}
	return nil
}

// ParseAddrs is ParseNodes for a list in which neither order nor length has a meaning.
func ParseAddrs(list string) (addrs []string, err error) {
	entries := strings.Split(strings.TrimSuffix(strings.TrimSpace(list), ","), ",")
	if len(entries) > cluster.MembersMax {
		return nil, fmt.Errorf("%d nodes are listed; a cluster has at most %d", len(entries), cluster.MembersMax)
	}

	for _, entry := range entries {
		addr, err := ParseAddr(entry)
		if err != nil {
			return nil, err
		}
		addrs = append(addrs, addr)
	}
	return addrs, nil
}

// ParseAddr is ParseNodes for one address.
func ParseAddr(entry string) (string, error) {
	addr, err := parseNode(strings.TrimSpace(entry))
	if err != nil {
		return "", fmt.Errorf("%.100q: %w", entry, err)
	}
	return addr, nil
}

func parseNode(entry string) (string, error) {
	host, port, err := net.SplitHostPort(entry)
	if err != nil {
		host, port = strings.TrimSuffix(strings.TrimPrefix(entry, "["), "]"), strconv.Itoa(DefaultPort)
	}

	if ip, err := netip.ParseAddr(host); err == nil {
		if ip.IsUnspecified() {
			return "", errors.New("list the address at which the other nodes reach this one")
		}
		host = ip.Unmap().String()
	} else {
		host = strings.ToLower(host)
		if !isHostName(host) || strings.Contains(entry, "/") {
			return "", errors.New("write HOST or HOST:PORT, with commas between the nodes")
		}
	}

	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil || n < 1 || n > 65534 {
		return "", errors.New("the peer port must be a number from 1 to 65534")
	}
	return net.JoinHostPort(host, strconv.FormatUint(n, 10)), nil
}

// isHostName accepts the characters of a host name, but not digits and dots alone, as in a malformed IPv4 address.
func isHostName(host string) bool {
	return len(host) <= 254 && strings.Trim(host, "0123456789.") != "" &&
		strings.Trim(host, "abcdefghijklmnopqrstuvwxyz0123456789.-_") == ""
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}

// etcdAddr is the address after a well-formed peer address.
func etcdAddr(addr string) string {
	host, port, _ := net.SplitHostPort(addr)
	n, _ := strconv.Atoi(port)
	return net.JoinHostPort(host, strconv.Itoa(n+1))
}

// IsLoopback reports whether HOST:PORT is, by its text, an address that only this machine reaches.
func IsLoopback(addr string) bool {
	ip, err := netip.ParseAddr(hostOf(addr))
	loopbackIP := err == nil && ip.IsLoopback()
	return loopbackIP || strings.EqualFold(hostOf(addr), "localhost")
}

// machine is what a node knows about where it runs.
type machine struct {
	name   string
	addrs  []netip.Addr
	blind  error // why addrs is not known
	lookup func(ctx context.Context, host string) []netip.Addr
}

// thisMachine leaves out what it cannot learn; the operator is then asked for --node.
func thisMachine(interfaceAddrs func() ([]net.Addr, error)) machine {
	m := machine{lookup: func(ctx context.Context, host string) []netip.Addr {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		ips, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		for i := range ips {
			ips[i] = ips[i].Unmap()
		}
		return ips
	}}

	m.name, _ = vfs.Hostname()
	addrs, err := interfaceAddrs()
	if err != nil {
		m.blind = fmt.Errorf("cannot list this machine's addresses: %w (under systemd, RestrictAddressFamilies= needs "+
			"AF_NETLINK)", err)
	}
	for _, a := range addrs {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			m.addrs = append(m.addrs, prefix.Addr())
		}
	}
	return m
}

func (m machine) has(ip netip.Addr) bool {
	if ip.IsLoopback() || slices.Contains(m.addrs, ip.WithZone("")) {
		return true
	}
	return m.blind != nil && canBind(ip)
}

// canBind tests whether an address is this machine's by binding a socket to it. It sends nothing.
func canBind(ip netip.Addr) bool {
	socket, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, 0)))
	return err == nil && socket.Close() == nil
}

// locate finds this node in the list: by the host that clients are served at, by the machine's addresses, or by its
// name. It fails unless one of them singles out an entry.
func (m machine) locate(ctx context.Context, nodes []string, first int32, clientAddr string) (int32, error) {
	only := func(is func(i int, host string) bool) (id int32, n int) {
		for i, addr := range nodes {
			if is(i, hostOf(addr)) {
				id = first + int32(i)
				n++
			}
		}
		return id, n
	}

	if id, n := only(func(_ int, host string) bool { return strings.EqualFold(host, hostOf(clientAddr)) }); n == 1 {
		return id, nil
	}

	local := make([]bool, len(nodes))
	var lookups sync.WaitGroup
	for i, addr := range nodes {
		lookups.Go(func() { local[i] = slices.ContainsFunc(m.lookup(ctx, hostOf(addr)), m.has) })
	}
	lookups.Wait()
	id, here := only(func(i int, _ string) bool { return local[i] })
	if here == 1 {
		return id, nil
	}

	name := strings.ToLower(m.name)
	id, n := only(func(_ int, host string) bool {
		return name != "" && (host == name || strings.HasPrefix(host, name+".") || strings.HasPrefix(name, host+"."))
	})
	if n == 1 {
		return id, nil
	}

	problem := fmt.Sprintf("none of the nodes in --cluster has an address of this machine or its name %q", m.name)
	if here > 1 {
		problem = "several of the nodes in --cluster are on this machine"
	}
	if m.blind != nil {
		problem += "; " + m.blind.Error()
	}
	return cluster.NoNode, fmt.Errorf("%s; give this node's position in the list with --node (%d to %d). A machine "+
		"that is not listed enters with --join and --peer instead, and must not take the id of a listed node",
		problem, first, int(first)+len(nodes)-1)
}

// bindAddr is where the node listed as addr listens: at that address if it is this machine's, and otherwise, as behind
// address translation, on all interfaces. A name that resolves to loopback here may be a real address elsewhere.
func (m machine) bindAddr(ctx context.Context, addr string) string {
	host, port, _ := net.SplitHostPort(addr)
	if IsLoopback(addr) {
		return addr
	}
	if ips := m.lookup(ctx, host); len(ips) == 1 && m.has(ips[0]) && !ips[0].IsLoopback() {
		return net.JoinHostPort(ips[0].String(), port)
	}
	return net.JoinHostPort("", port)
}
