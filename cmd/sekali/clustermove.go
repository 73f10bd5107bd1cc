package main

import (
	"errors"
	"fmt"
	"strings"

	"sekali/internal/cluster/bootstrap"
	"sekali/internal/vfs"
)

type clusterMoveCmd struct {
	Node   stoppedNode `embed:""`
	To     []string    `arg:"" optional:"" name:"addresses" help:"${move_addresses}"`
	Cancel bool        `name:"cancel" help:"Withdraw a move that the node has not made yet."`
}

// Run notes the new addresses in the directory; it opens no port.
func (c *clusterMoveCmd) Run(io streams) (err error) {
	if c.Cancel == (len(c.To) > 0) {
		return errors.New("give either the new addresses, such as 3=kafka4 or the new --cluster list, or --cancel")
	}
	conf, err := c.Node.resolve(clusterFlags{}, io.err)
	if err != nil {
		return err
	}

	var plan bootstrap.Plan
	if !c.Cancel {
		for i, word := range c.To {
			c.To[i] = strings.TrimSuffix(word, ",")
		}
		was, _ := bootstrap.ReadPlace(conf.Store.FS, conf.Store.Dir) // WritePlan reports what is wrong with it
		if plan, err = bootstrap.ParsePlan(strings.Join(c.To, ","), was.FirstID); err != nil {
			return err
		}
	}

	place, err := bootstrap.WritePlan(conf.Store, plan)
	if errors.Is(err, vfs.ErrLocked) {
		err = fmt.Errorf("%w; stop the daemon first", err)
	}
	if err != nil {
		return conf.References.Hide(err)
	}

	text := fmt.Sprintf("node %d stays at %s\n", place.Node, place.Peer)
	if !c.Cancel {
		text = fmt.Sprintf("node %d moves to %s at its next start, once every other node is up. Put the new addresses "+
			"into its --cluster or --peer, and into --listen and --advertise; in a server.properties, into "+
			"controller.quorum.voters, listeners and advertised.listeners. Never start an earlier copy of %s.\n",
			place.Node, place.Peer, printable(conf.Store.Dir))
	}
	if len(plan) > 1 {
		text += "Run this command, with the same list, on each node that moves: " + plan.String() + ".\n"
	}
	_, err = fmt.Fprint(io.out, text)
	return err
}
