package node

import (
	"sekali/internal/cluster/shareroute"
	"sekali/internal/share"
)

// Shares connects the partitions that this node leads with the coordinators of share groups.
func (n *Node) Shares() *shareroute.Router { return n.shares }

// openShares makes the router. It comes before loadEngine, which connects the coordinators' notices.
func (n *Node) openShares(c shareroute.Config) *shareroute.Router {
	c.Local = func(call share.Call, done func(share.Reply)) { n.engine.Groups().Queues().Call(call, done) }
	n.shares = shareroute.New(c)
	return n.shares
}
