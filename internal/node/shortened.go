package node

import (
	"time"

	"sekali/internal/cluster"
	"sekali/internal/storage/store"
)

// caughtUpAfter is how long an ISR member is under one leader until it counts as whole again. It has then copied what
// it lacked, or has left the ISR for lagging. It applies below the feature level that has proofs.
const caughtUpAfter = time.Minute

// steadyLeader is since when a partition has had the leader of an epoch.
type steadyLeader struct {
	epoch int32
	since time.Duration
}

// forgetShortened tells the store which of the copies that a recovery has cut are whole again, so that later starts
// are elected as usual for them. A copy outside the ISR counts as whole: it returns only with all that is committed
// (R3). Only the housekeeping calls it, which owns led.
func (n *Node) forgetShortened(led map[store.TP]steadyLeader) {
	short := n.store.Shortened()
	if len(short) == 0 || !n.member.agent.Current() {
		clear(led)
		return
	}

	v, now := n.View(), n.clk.Mono()
	whole := map[store.TP]bool{}
	for _, tp := range short {
		was, seen := led[tp]
		switch p := v.Partition(keyOf(tp)); {
		case p == nil || !p.InISR(n.member.NodeID):
			whole[tp] = true
		case p.Leader == cluster.NoNode:
			delete(led, tp)
		case v.Verifies():
			if v.Node(n.member.NodeID).Epoch == n.member.agent.Epoch() && v.Proven(p, n.member.NodeID) {
				whole[tp] = true
			}
		case !seen || was.epoch != p.LeaderEpoch:
			led[tp] = steadyLeader{p.LeaderEpoch, now}
		case now-was.since >= caughtUpAfter:
			whole[tp] = true
		}
	}

	if len(whole) > 0 {
		_ = n.store.CaughtUp(whole) // at worst the next start is elected last for them
	}
}
