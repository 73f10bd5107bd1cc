package node

import "sekali/internal/cluster/status"

// clockFindings reports steps of the node's clock, what they hold back, and nodes whose clocks differ.
func (n *Node) clockFindings() (all []status.Finding) {
	for _, d := range n.store.Timekeeper().Doubts() {
		all = append(all, status.Finding{Kind: "clock", Text: d.Text, Help: d.Help, Resolved: !d.Open})
	}
	return all
}
