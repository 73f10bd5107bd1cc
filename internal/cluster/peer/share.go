package peer

// HasShare reports whether the message is between a partition's leader and a share group's coordinator. Such a message
// has no other entries, and is never repeated.
func (r *Replication) HasShare() bool { return len(r.Shares) > 0 }

// Share has one of a call, its reply and a notice, as package shareroute encodes them.
type Share struct {
	ID                  int64 // of a call and its reply
	Call, Reply, Notice []byte
	Full                bool // in their place: the sender has just rejected records for lack of space
}

func (e *Share) fields(c *codec) {
	integer(c, 1, &e.ID)
	c.payload(2, &e.Call)
	c.payload(3, &e.Reply)
	c.payload(4, &e.Notice)
	c.flag(5, &e.Full)
}
