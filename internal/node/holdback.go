package node

import (
	"fmt"
	"maps"
	"slices"

	"sekali/internal/cluster/status"
)

// holdBackFindings names each follower for which the compaction of this node's partitions waits. The findings are
// resolved: a follower that is missing is a problem of its own, and one that a move adds is none.
func (n *Node) holdBackFindings() (all []status.Finding) {
	if n.member == nil {
		return nil
	}

	topics, byNode := n.store.Catalog().ByID, map[int32][]string{}
	for _, h := range n.member.replicas.HoldBacks() {
		if t := topics[h.TP.Topic]; t != nil && t.Config.Compact && !t.Internal {
			byNode[h.Node] = append(byNode[h.Node], fmt.Sprintf("%s-%d", t.Name, h.TP.Partition))
		}
	}

	for _, id := range slices.Sorted(maps.Keys(byNode)) {
		text := fmt.Sprintf("compaction waits for node %d to catch up", id)
		if more := len(byNode[id]) - 1; more > 0 {
			text += fmt.Sprintf(", here and in %d more partitions", more)
		}

		all = append(all, status.Finding{
			Kind: status.KindCompactionHeld, Partition: slices.Min(byNode[id]), Text: text, Resolved: true,
			Help: "it goes on without that node once the node has not advanced for five minutes, or either disk is full",
		})
	}
	return all
}
