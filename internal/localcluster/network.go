package localcluster

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"strings"
)

// Network gives each node a network namespace, with a link to each other node that can lose its packets. It needs
// Linux, root, ip and nsenter, and leaves the machine's own network as it is.
//
// Clients reach a node through a relay at its usual address, whatever happens to the links. While the node is down, the
// relay closes their connections instead of refusing them.
type Network struct {
	spaces []*namespace // by node id - 1
	relays []net.Listener
}

// Connect runs the first nodes of one cluster in the network. Close it after the cluster.
func (w *Network) Connect(program Program) Program {
	return func(c *Cluster, n *Node) ([]string, error) {
		for _, n := range c.Nodes[len(w.spaces):] {
			if err := w.add(n); err != nil {
				return nil, fmt.Errorf("a network namespace, which needs Linux and root: %w", err)
			}
		}
		return program.Under(func(n *Node) []string { return w.enter(n.ID) })(c, n)
	}
}

// host is in the range that is reserved for documentation. No namespace has a route to anything else.
func host(node int32) string { return fmt.Sprint("192.0.2.", node) }

func mac(node int32) string { return fmt.Sprintf("02:00:00:00:00:%02x", node) }

// add gives a node its namespace and relay, moves its peer address there, and links it to each node with a lower id.
func (w *Network) add(n *Node) error {
	space, err := newNamespace()
	if err != nil {
		return err
	}
	w.spaces = append(w.spaces, space)

	ln, err := net.Listen("tcp", n.Addr)
	if err != nil {
		return err
	}
	w.relays = append(w.relays, ln)
	go relay(ln, space)

	_, port, _ := net.SplitHostPort(n.Peer)
	n.Peer = net.JoinHostPort(host(n.ID), port)
	n.linked = true
	err = w.ip(n.ID, "link set lo up\naddress add %s dev lo", host(n.ID))
	for other := int32(1); other < n.ID && err == nil; other++ {
		err = errors.Join(w.ip(n.ID, "link add name to%d address %s type veth peer name to%d address %s netns %s",
			other, mac(n.ID), n.ID, mac(other), w.spaces[other-1].path), w.route(n.ID, other), w.route(other, n.ID))
	}
	return err
}

func (w *Network) route(from, to int32) error {
	return errors.Join(w.ip(from, "link set to%d up\nroute add %s dev to%[1]d src %[3]s", to, host(to), host(from)),
		w.address(from, to, mac(to)))
}

// Drop loses every packet that one node sends to another. They go to a hardware address that nobody has, because a
// missing route or a link that is down would give the sender an error.
func (w *Network) Drop(from, to *Node) error { return w.address(from.ID, to.ID, mac(0)) }

// Restore ends every Drop.
func (w *Network) Restore() (err error) {
	for a := int32(1); int(a) <= len(w.spaces); a++ {
		for b := int32(1); b < a; b++ {
			err = errors.Join(err, w.address(a, b, mac(b)), w.address(b, a, mac(a)))
		}
	}
	return err
}

func (w *Network) address(from, to int32, mac string) error {
	return w.ip(from, "neighbor replace %s lladdr %s dev to%d nud permanent", host(to), mac, to)
}

func (w *Network) enter(node int32) []string {
	return []string{"nsenter", "--net=" + w.spaces[node-1].path}
}

// ip runs commands of that program, one a line, in a node's namespace.
func (w *Network) ip(node int32, format string, args ...any) error {
	words := append(w.enter(node), "ip", "-batch", "-")
	script := fmt.Sprintf(format+"\n", args...)
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Stdin = strings.NewReader(script)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ip %q: %w: %s", script, err, out)
	}
	return nil
}

// Close frees the relays' ports and the namespaces. The network can then take another cluster.
func (w *Network) Close() {
	for _, ln := range w.relays {
		_ = ln.Close()
	}
	for _, space := range w.spaces {
		space.close()
	}
	*w = Network{}
}

// relay passes each connection on to the same address in a namespace.
func relay(ln net.Listener, space *namespace) {
	for {
		client, err := ln.Accept()
		if err != nil {
			return
		}
		go func() {
			if server, err := space.dial(ln.Addr().String()); err == nil {
				go func() {
					_, _ = io.Copy(server, client)
					_ = server.Close()
				}()
				_, _ = io.Copy(client, server)
			}
			_ = client.Close()
		}()
	}
}
