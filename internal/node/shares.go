package node

import (
	"sekali/internal/cluster/shareroute"
	"sekali/internal/share"
	"sekali/plog"
	"sekali/store"
)

// Shares connects the partitions that this node leads with the coordinators of share groups.
func (n *Node) Shares() *shareroute.Router { return n.shares }

// openShares makes the router. It comes before loadEngine, which connects the coordinators' notices.
func (n *Node) openShares(c shareroute.Config) *shareroute.Router {
	c.Local = func(call share.Call, done func(share.Reply)) { n.engine.Groups().Queues().Call(call, done) }
	c.Full = n.noteFullDisk
	n.shares = shareroute.New(c)
	return n.shares
}

// ledLogStart returns the log start of a partition that this node leads, or 0. A follower may lack records that its
// leader still has.
func (n *Node) ledLogStart(tp share.TP) int64 {
	log, _, no := n.Leader(store.TP{ID: tp.ID, Partition: tp.Partition}, -1)
	if no != nil || log.Err() != nil {
		return 0
	}
	return plog.Tiered(log).Offsets().Start
}
