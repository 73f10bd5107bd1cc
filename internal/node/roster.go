package node

import (
	"context"
	"slices"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster"
)

const (
	// removalWait is how long Remove waits for the steps that the leader of the metadata store takes.
	removalWait = time.Second
	votersPoll  = 20 * time.Millisecond
)

// Members is the nodes as the process knows them, also before it has a view.
func (c *Cluster) Members() cluster.Roster {
	if c.Roster != nil {
		return c.Roster()
	}
	return cluster.Founders(c.Nodes)
}

// Peer is this node's own peer address.
func (c *Cluster) Peer() string { return c.Members().Member(c.NodeID).Peer }

// RosterOf is the nodes as a view shows them.
func (c *Cluster) RosterOf(v *cluster.View) cluster.Roster {
	r, _ := cluster.ReadRoster(v.State(), c.Nodes)
	return r
}

// Remove takes the next step of removing a node for good, within the Timeout. It is to be called until done; hosted
// counts the replicas that are still to be moved. Errors are those of Cluster.CheckWithout and cluster.Agent.Retire.
func (n *Node) Remove(id int32) (done bool, hosted int, err error) {
	m := n.member
	removed := func(v *cluster.View) bool { return slices.Contains(m.RosterOf(v).Removed, id) }
	ctx, cancel := clock.WithTimeout(context.Background(), n.clk, m.timeout)
	defer cancel()

	if err := n.store.CatchUp(ctx); err != nil || removed(n.View()) {
		return err == nil, 0, err
	}

	if err := n.checkWithout(ctx, id); err != nil {
		return false, 0, err
	}

	hosted, err = m.agent.Retire(ctx, id)
	if err != nil || hosted > 0 {
		return false, hosted, err
	}
	return n.Await(removalWait, removed), 0, nil
}

// Keep ends a removal that has not come to its last step. The node keeps the replicas that it still has.
func (n *Node) Keep(id int32) error {
	ctx, cancel := clock.WithTimeout(context.Background(), n.clk, n.member.timeout)
	defer cancel()

	if err := n.store.CatchUp(ctx); err != nil {
		return err
	}
	return n.member.agent.Keep(ctx, id)
}

// Replace declares the data of a node that is down lost, and returns when its member of the metadata store is gone too.
// The errors are those of Cluster.CheckWithout and cluster.Agent.Abandon. After the Timeout it may be called again.
func (n *Node) Replace(id int32, acceptLoss bool) error {
	m := n.member
	ctx, cancel := clock.WithTimeout(context.Background(), n.clk, m.timeout)
	defer cancel()

	if err := n.store.CatchUp(ctx); err != nil {
		return err
	}

	if !n.View().Live(id) { // which Abandon rejects
		if err := n.checkWithout(ctx, id); err != nil {
			return err
		}
	}
	if err := m.agent.Abandon(ctx, id, acceptLoss); err != nil {
		return err
	}

	for q := n.Quorum(); slices.Contains(slices.Concat(q.Voters, q.Learners), id); q = n.Quorum() {
		if !m.RosterOf(n.View()).Member(id).Vacant {
			break // its successor is there already
		}
		if !clock.SleepUnless(n.clk, votersPoll, ctx.Done()) {
			return ctx.Err()
		}
	}
	return nil
}

func (n *Node) checkWithout(ctx context.Context, id int32) error {
	m := n.member
	roster := m.RosterOf(n.View())
	if err := roster.CheckOthers(id); err != nil || m.CheckWithout == nil {
		return err
	}
	return m.CheckWithout(ctx, id)
}
