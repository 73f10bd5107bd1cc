package node

import (
	"context"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/store"
)

func (m *member) removed(tp store.TP) bool { return m.next.Load().Removed(m.NodeID, keyOf(tp)) }

// Reassign is cluster.Agent.Reassign within the Timeout.
func (n *Node) Reassign(requests []cluster.Reassignment) []error {
	ctx, cancel := clock.WithTimeout(context.Background(), n.clk, n.member.timeout)
	defer cancel()
	return n.member.agent.Reassign(ctx, requests)
}

// Spread is cluster.Agent.Spread, or SpreadBytes within the Timeout.
func (n *Node) Spread(factor int, byBytes bool) ([]cluster.Move, []cluster.Load, error) {
	if !byBytes {
		moves, err := n.member.agent.Spread(factor)
		return moves, nil, err
	}
	ctx, cancel := clock.WithTimeout(context.Background(), n.clk, n.member.timeout)
	defer cancel()
	return n.member.agent.SpreadBytes(ctx, factor)
}

// usage is cluster.Config.Usage.
func (n *Node) usage() (u peer.Usage) {
	if guard := n.store.Disks().Data; guard != nil {
		disk := guard.Usage()
		u.Total, u.Free = disk.Total, disk.Free-disk.Needed
	}
	for _, t := range n.store.Catalog().ByID {
		for i, l := range t.Partitions {
			if l == nil {
				continue
			}
			if bytes := l.Size(); bytes > 0 {
				u.Sizes = append(u.Sizes, peer.Size{TP: cluster.TP{Topic: t.ID, Partition: int32(i)}, Bytes: bytes})
			}
		}
	}
	return u
}
