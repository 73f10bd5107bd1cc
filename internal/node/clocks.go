package node

import (
	"sekali/internal/clock"
	"sekali/internal/cluster/peer"
	"sekali/internal/cluster/status"
)

// clockFindings reports steps of the node's clock, what they hold back, and nodes whose clocks differ.
func (n *Node) clockFindings() (all []status.Finding) {
	for _, d := range n.store.Timekeeper().Doubts() {
		all = append(all, status.Finding{Kind: status.KindClock, Text: d.Text, Help: d.Help, Resolved: !d.Open})
	}
	return all
}

// tellingTime puts the node's clock into its heartbeats.
type tellingTime struct {
	peer.Net
	calm *clock.Calm
}

func (t tellingTime) Send(to int32, m peer.Message) {
	if h, ok := m.(*peer.Heartbeat); ok {
		r := t.calm.Reading()
		h.WallMs, h.SeenMs = r.Wall, r.Seen
	}
	t.Net.Send(to, m)
}

func (n *Node) hearTime(from int32, h *peer.Heartbeat) {
	n.store.Timekeeper().Calm().Heard(from, clock.Reading{Wall: h.WallMs, Seen: h.SeenMs})
}
