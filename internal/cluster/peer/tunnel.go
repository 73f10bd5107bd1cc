package peer

// HasTunnel reports whether the message carries client connections. Such a message has no other entries.
func (r *Replication) HasTunnel() bool { return len(r.Tunnels) > 0 }

// Tunnel is one step of a client connection that a node carries to another.
type Tunnel struct {
	Stream int64  // chosen by the dialer, above 0; the other node's entries have it negated
	Caller string // of the first entry: on whose behalf the node connects
	Data   []byte
	Taken  int32 // how many of the receiver's entries with Data have been passed on since the last report
	End    bool
}

func (e *Tunnel) fields(c *codec) {
	integer(c, 1, &e.Stream)
	c.text(2, &e.Caller)
	c.payload(3, &e.Data)
	integer(c, 4, &e.Taken)
	c.flag(5, &e.End)
}
