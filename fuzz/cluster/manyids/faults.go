package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"sekali/internal/localcluster"
)

// fault takes nodes down, in a way that lets them start again.
type fault struct {
	name    string
	victims func(nodes []*localcluster.Node) []*localcluster.Node          // of the nodes with the leader first
	harm    func(d localcluster.Disks, victims []*localcluster.Node) error // of paused nodes
}

var faults = []fault{
	{"kill the leader", leader, kill},
	{"kill all", all, kill},
	{"cut the leader's power", leader, localcluster.Disks.CutPower},
	{"cut a follower's power", follower, localcluster.Disks.CutPower},
	{"cut the power of all", all, localcluster.Disks.CutPower},
	{"replace the leader with an empty node", leader, localcluster.Disks.Replace},
}

func leader(nodes []*localcluster.Node) []*localcluster.Node   { return nodes[:1] }
func follower(nodes []*localcluster.Node) []*localcluster.Node { return nodes[1:2] }
func all(nodes []*localcluster.Node) []*localcluster.Node      { return nodes }

func kill(_ localcluster.Disks, victims []*localcluster.Node) error {
	return localcluster.Each(victims, (*localcluster.Node).Kill)
}

// survive injects a fault under load, and returns when the first of its victims leads and has had the ids from around
// the fault again.
func (c *campaign) survive(ctx context.Context, f fault) error {
	if err := c.Await(ctx, c.load.advances()); err != nil {
		return err
	}
	head, err := c.Leader(ctx, c.load.topic.Name, 0)
	if err != nil {
		return err
	}

	victims := f.victims(slices.Concat(c.Nodes[head.ID-1:], c.Nodes[:head.ID-1]))
	if err := errors.Join(localcluster.Each(victims, (*localcluster.Node).Pause), f.harm(c.disks, victims)); err != nil {
		return err
	}
	struckAt, struck := c.load.next.Load(), time.Now()

	if len(victims) < len(c.Nodes) {
		if err := c.Await(ctx, c.load.advances()); err != nil {
			return err
		}
		say("the others take ids after %.1f s without node %d", time.Since(struck).Seconds(), victims[0].ID)
	}

	if err := localcluster.Each(victims, (*localcluster.Node).Start); err != nil {
		return err
	}

	// The metadata may list a node as in sync from before the fault, but writes then wait for it.
	if err := c.Await(ctx, c.load.advances()); err != nil {
		return err
	}
	if err := c.Prefer(ctx, victims[0]); err != nil {
		return err
	}

	const stride = 10
	return c.load.repeat(ctx, max(0, struckAt-recentIDs), min(struckAt+recentIDs, c.load.next.Load()), stride)
}
