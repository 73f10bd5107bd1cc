package node

import "sekali/internal/cluster/status"

// Findings lists what the node has to tell its operator. It does no I/O and does not wait for any.
func (n *Node) Findings() (all []status.Finding) {
	all = append(all, n.fullDisks()...)
	all = append(all, n.discardFindings()...)
	all = append(all, n.haltFindings()...)
	all = append(all, n.metadataFindings()...)
	if h := n.Healer(); h != nil {
		all = append(all, h.Findings()...)
	}
	return all
}
