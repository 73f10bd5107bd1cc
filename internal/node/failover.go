package node

import (
	"slices"
	"sync"
	"time"

	"sekali/internal/cluster"
)

// failoverMax is how long after a link has broken a failover is expected, an election in the metadata store included.
const failoverMax = 1500 * time.Millisecond

// breaks remembers which links have broken lately.
type breaks struct {
	mu    sync.Mutex
	until time.Duration   // the end of the time in which a failover is expected
	down  map[int32]int64 // by node id: the node epoch of the process at the other end
}

// broke tells every part that the link to a node has broken. The first break of a live node's link begins the time in
// which AwaitFailover waits.
func (n *Node) broke(node int32, gone bool) {
	m := n.member
	if peer := n.View().Node(node); peer != nil && peer.Live {
		m.breaks.mu.Lock()
		if _, known := m.breaks.down[node]; !known {
			m.breaks.until = n.clk.Mono() + failoverMax
			m.breaks.down[node] = peer.Epoch
		}
		m.breaks.mu.Unlock()
	}

	m.agent.Broke(node, gone)
	m.replicas.Broke(node, gone)
	m.healer.Broke(node, gone)
	m.txns.Broke(node)
	m.queues.Broke(node)
	m.images.Broke(node)
	m.tunnels.Broke(node)
}

func (m *member) up(node int32) {
	m.breaks.mu.Lock()
	delete(m.breaks.down, node)
	m.breaks.mu.Unlock()

	m.replicas.Up(node)
	m.healer.Up(node)
	m.txns.Up(node)
	m.queues.Up(node)
	m.tunnels.Up(node)
	m.changed.send()
}

// AwaitFailover waits, in the moments after a link to another node has broken, until that node's partitions have new
// leaders. A client that lost the same node asks for leaders at once; given the old ones, it would back off for much
// longer than the election takes.
func (n *Node) AwaitFailover() {
	b := &n.member.breaks
	b.mu.Lock()
	left := b.until - n.clk.Mono()
	b.mu.Unlock()

	if left > 0 {
		n.Await(left, func(v *cluster.View) bool {
			if n.Outdated() {
				return true
			}

			// The cluster has decided once it blames this node's links, or has fenced or demoted the nodes at their other ends.
			decided := v.Demotion(n.member.NodeID) == cluster.BrokenLink || !b.unfenced(v)
			return decided && !electing(v)
		})
	}
}

// unfenced reports whether a process whose link is down still counts as live, and is not demoted.
func (b *breaks) unfenced(v *cluster.View) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for id, epoch := range b.down {
		if n := v.Node(id); n != nil && n.Live && n.Demoted == "" && n.Epoch == epoch {
			return true
		}
	}
	return false
}

// electing reports whether a partition lacks a leader and has a candidate.
func electing(v *cluster.View) bool {
	for p := range v.Partitions() {
		if p.Leader == cluster.NoNode && slices.ContainsFunc(p.ISR, v.Live) {
			return true
		}
	}
	return false
}
