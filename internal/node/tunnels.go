package node

import "net"

// DialNode connects to another node of the cluster, whose Cluster.Tunneled gets the connection with caller.
func (n *Node) DialNode(id int32, caller string) (net.Conn, error) {
	return n.member.tunnels.Dial(id, caller)
}

func (m *member) tunneled(nc net.Conn, caller string) {
	if m.Tunneled == nil {
		_ = nc.Close()
		return
	}
	m.Tunneled(nc, caller)
}
