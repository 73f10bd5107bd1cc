package node

import (
	"fmt"

	"sekali/internal/cluster/status"
)

// absenceFindings names the nodes that this one went on without, until they are back or given up.
func (n *Node) absenceFindings() (all []status.Finding) {
	m := n.member
	if m == nil || !m.joined.Load() {
		return nil
	}

	view := n.View()
	for _, absent := range m.agent.WentOnWithout(view) {
		who := "this node"
		if absent.Partitions > 0 {
			who = fmt.Sprintf("this node and %d of its partitions", absent.Partitions)
		}
		help := fmt.Sprintf("start node %d on its own directory; it then keeps and reports any such records. Only if its "+
			"disk is lost, run: sekali cluster give-up %[1]d", absent.Node)
		if view.Forked(absent.Node) {
			help = `keep its directory, and see "Two histories" in docs/metadata.md`
		}
		all = append(all, status.Finding{Kind: status.KindResumedWithout, Help: help,
			Text: fmt.Sprintf("%s went on without node %d after a crash. If the running disks have lost flushed writes, "+
				"only that node has them", who, absent.Node)})
	}
	return all
}
