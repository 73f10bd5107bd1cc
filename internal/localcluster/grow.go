package localcluster

import (
	"fmt"
	"net/netip"
	"path/filepath"

	"sekali/internal/testkit/porttest"
)

// Add starts a node with new addresses and a new directory in dir, and does not wait for it. id is the next one, or
// that of a node which is down and whose place it takes.
func (c *Cluster) Add(dir string, id int32, program Program) error {
	peers, release, err := porttest.Reserve(1)
	if err != nil {
		return err
	}
	before := c.release
	c.release = func() {
		before()
		release()
	}

	port := netip.MustParseAddrPort(peers[0]).Port()
	n, err := newNode(id, peers[0], filepath.Join(dir, fmt.Sprint("node", id, "-", port)))
	if err != nil {
		return err
	}

	if int(id) > len(c.Nodes) {
		c.Nodes = append(c.Nodes, n)
	} else {
		c.Nodes[id-1].client.Close()
		c.Nodes[id-1] = n
	}
	return c.StartAs(n, program)
}

// StartAs starts a node that is down, and with this program from now on.
func (c *Cluster) StartAs(n *Node, program Program) (err error) {
	n.command, err = program(c, n)
	if err != nil {
		return err
	}
	return n.Start()
}
