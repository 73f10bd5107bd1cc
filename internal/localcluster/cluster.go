// Package localcluster runs brokers as processes on loopback, for tests and benchmarks that kill, pause and
// restart them. It observes them through the Kafka protocol alone, so they can be sekali's or Apache Kafka's.
// A Cluster chooses its nodes' addresses and directories. A caller that needs its own launches a Process.
package localcluster

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/testkit/porttest"
)

// Size is the number of nodes that Start runs, and the most replicas of a topic.
const Size = 3

// loopbackSecret has the form of a generated secret, which spares each start the slow derivation of its keys.
const loopbackSecret = "sekali1-AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"

// Cluster belongs to one goroutine.
type Cluster struct {
	Nodes   []*Node // by id - 1
	release func()
}

// Program prepares what a node needs and returns the command line that runs it.
type Program func(c *Cluster, n *Node) ([]string, error)

// Under runs the program through the wrapper, such as taskset or strace -D, that prefix gives for a node. The broker
// must keep the wrapper's process id.
func (p Program) Under(prefix func(*Node) []string) Program {
	return func(c *Cluster, n *Node) ([]string, error) {
		command, err := p(c, n)
		return slices.Concat(prefix(n), command), err
	}
}

// WithAdmin gives a daemon an admin port. With port 0, its log names the address.
func (p Program) WithAdmin(addr string) Program {
	return func(c *Cluster, n *Node) ([]string, error) {
		command, err := p(c, n)
		if err == nil {
			command[slices.Index(command, "--admin")+1] = addr
		}
		return command, err
	}
}

// Serve is the command of a daemon without an admin port, with its data in dir. Append other flags to its Args.
func Serve(binary, dir, addr string, settings ...string) *exec.Cmd {
	cmd := exec.Command(binary, "serve", "--data", dir, "--listen", addr, "--admin", "none")
	for _, setting := range settings {
		cmd.Args = append(cmd.Args, "--set", setting)
	}
	return cmd
}

// Environ is this process's environment without the SEKALI_ variables, which a daemon would read as settings.
func Environ() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "SEKALI_") })
}

// Sekali runs the daemon at the path binary with these settings. The only node of a Cluster is a single node; several
// share a cluster secret.
func Sekali(binary string, settings ...string) Program {
	return func(c *Cluster, n *Node) ([]string, error) {
		var peers []string
		for _, n := range c.Nodes {
			peers = append(peers, n.Peer)
		}

		secret := filepath.Join(filepath.Dir(n.Dir), "secret")
		command := Serve(binary, n.Dir, n.Addr, settings...).Args
		if len(peers) > 1 {
			command = append(command,
				"--cluster", strings.Join(peers, ","), "--node", strconv.Itoa(int(n.ID)), "--cluster-secret-file", secret)
		}
		if n.linked { // the daemon would otherwise reject a loopback listener beside peers that are not on loopback
			command = append(command, "--advertise", n.Addr)
		}
		return command, os.WriteFile(secret, []byte(loopbackSecret), 0o600)
	}
}

// Start runs Size nodes with their data and logs in dir, and returns when each lists all.
func Start(ctx context.Context, dir string, program Program) (*Cluster, error) {
	return StartNodes(ctx, dir, Size, program)
}

// StartNodes is Start with another number of nodes.
func StartNodes(ctx context.Context, dir string, nodes int, program Program) (*Cluster, error) {
	peers, release, err := porttest.Reserve(nodes)
	if err != nil {
		return nil, err
	}

	c := &Cluster{release: release}
	if err := c.start(ctx, dir, peers, program); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *Cluster) start(ctx context.Context, dir string, peers []string, program Program) error {
	for i, peer := range peers {
		n, err := newNode(int32(i+1), peer, filepath.Join(dir, fmt.Sprint("node", i+1)))
		if err != nil {
			return err
		}
		c.Nodes = append(c.Nodes, n)
	}

	for _, n := range c.Nodes {
		var err error
		n.command, err = program(c, n)
		if err != nil {
			return err
		}
	}

	for _, n := range c.Nodes {
		if err := n.Start(); err != nil {
			return err
		}
	}
	return c.AwaitInSync(ctx)
}

// newNode describes a node whose clients' port lies two above its peer port.
func newNode(id int32, peer, dir string) (n *Node, err error) {
	at := netip.MustParseAddrPort(peer)
	n = &Node{ID: id, Peer: peer, Addr: netip.AddrPortFrom(at.Addr(), at.Port()+2).String(), Dir: dir, Log: dir + ".log"}
	n.client, err = kgo.NewClient(kgo.SeedBrokers(n.Addr))
	return n, err
}

// Addrs are the nodes' addresses for clients.
func (c *Cluster) Addrs() []string {
	var addrs []string
	for _, n := range c.Nodes {
		addrs = append(addrs, n.Addr)
	}
	return addrs
}

// KillAll kills the nodes at one moment, so that none reacts to the end of another.
func (c *Cluster) KillAll() (err error) {
	for _, n := range c.Nodes {
		if n.running() {
			err = errors.Join(err, n.Pause())
		}
	}
	for _, n := range c.Nodes {
		err = errors.Join(err, n.Kill())
	}
	return err
}

// Close kills the nodes and reports those that had ended by themselves. Their files stay.
func (c *Cluster) Close() (err error) {
	for _, n := range c.Nodes {
		err = errors.Join(err, n.Kill())
		n.client.Close()
	}
	c.release()
	return err
}
