package node

import (
	"context"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/store"
)

func (m *member) removed(tp store.TP) bool { return m.next.Load().Removed(m.NodeID, keyOf(tp)) }

// Reassign is cluster.Agent.Reassign within the Timeout.
func (n *Node) Reassign(requests []cluster.Reassignment) []error {
	ctx, cancel := clock.WithTimeout(context.Background(), n.clk, n.member.timeout)
	defer cancel()
	return n.member.agent.Reassign(ctx, requests)
}
