package node

import (
	"context"
	"fmt"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/store"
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
			if bytes := l.Size() + l.IDState().RunBytes; bytes > 0 {
				u.Sizes = append(u.Sizes, peer.Size{TP: cluster.TP{Topic: t.ID, Partition: int32(i)}, Bytes: bytes})
			}
		}
	}
	return u
}

// setbackFindings names the moves and rebuilds from this node that keep starting again, which looks like progress.
func (n *Node) setbackFindings() (all []status.Finding) {
	if n.member == nil {
		return nil
	}

	for _, s := range n.member.replicas.Setbacks() {
		f := status.Finding{Kind: status.KindCopyOvertaken, Partition: s.Partition,
			Text: fmt.Sprintf("the copy to node %d has started again, since records were deleted before it reached them",
				s.Node),
			Help: "until it is in sync, raise the topic's retention or write less; for a move, a higher " +
				"sekali.replica.move.bytes.per.second also helps"}
		if s.Cause != nil {
			f.Kind, f.Text = status.KindCopyFailing, fmt.Sprintf("the copy to node %d keeps failing (%v)", s.Node, s.Cause)
			f.Help = "this node verifies its files, and then lets another in-sync replica lead; if the finding stays, " +
				"check the disks of both nodes"
		}
		all = append(all, f)
	}
	return all
}
