package node

import (
	"context"
	"errors"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/store"
)

// GiveUp is cluster.Agent.GiveUpNode within the Timeout.
func (n *Node) GiveUp(id int32) error {
	ctx, cancel := clock.WithTimeout(context.Background(), n.clk, n.member.timeout)
	defer cancel()

	if err := n.store.CatchUp(ctx); err != nil {
		return err
	}
	return n.member.agent.GiveUpNode(ctx, id)
}

// ElectStale is cluster.Agent.ElectStale within the Timeout, for a partition that is named as topic-number.
func (n *Node) ElectStale(partition string, leaderEpoch, id int32) error {
	ctx, cancel := clock.WithTimeout(context.Background(), n.clk, n.member.timeout)
	defer cancel()

	if err := n.store.CatchUp(ctx); err != nil {
		return err
	}

	place, moved, ok := store.ParseDir(partition)
	t := n.View().Topic(place.Topic)
	if !ok || moved != "" || t == nil {
		return cluster.ErrUnknownPartition
	}

	tp := cluster.TP{Topic: t.ID, Partition: place.Partition}
	return n.member.agent.ElectStale(ctx, tp, leaderEpoch, id)
}

// Leaderless describes this node's copies of the partitions that have no leader in a view, but for closed ones.
func (n *Node) Leaderless(v *cluster.View) (all []status.Copy) {
	for p := range v.Partitions() {
		if p.Leader != cluster.NoNode || !p.HasReplica(n.member.NodeID) || len(all) == status.ListedMax {
			continue
		}

		c := status.Copy{Topic: v.TopicByID(p.TP.Topic).Name, Partition: p.TP.Partition, LastEpoch: -1}
		log, err := n.store.Partition(store.TP{ID: p.TP.Topic, Partition: p.TP.Partition})
		if err == nil {
			at := log.Position()
			c.Start, c.End = at.Start, at.End
			c.LastEpoch = at.LastEpoch
			c.Bytes = log.Size()
		}
		if err == nil || errors.Is(err, store.ErrMissing) { // a missing copy is listed as an empty one
			all = append(all, c)
		}
	}
	return all
}
