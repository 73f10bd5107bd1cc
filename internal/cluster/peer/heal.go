package peer

// HasRange reports whether the message belongs to the healing of a copy. Such a message has no other entries.
func (r *Replication) HasRange() bool { return len(r.RangeRequests)+len(r.RangeResponses) > 0 }

// RangeRequest asks any replica for the first batches of the offsets [First, Next).
type RangeRequest struct {
	TP          TP
	Session     int64
	First, Next int64
}

func (e *RangeRequest) fields(c *codec) {
	c.address(&e.TP, new(int32), &e.Session)
	integer(c, 4, &e.First)
	integer(c, 5, &e.Next)
}

// RangeResponse responds to the RangeRequest of its session. Unless it has Failed, its fields are a patch.Piece.
type RangeResponse struct {
	Session              int64
	Failed, Deleted      bool
	NoSpace              bool // the node is damaged there too, and lacks the free space to skip the range
	Unsure, Ends, Keeps  bool // see patch.Piece
	Shortened            bool // likewise
	High, Dense, Resumes int64
	NodeEpoch            int64 // the sender's
	Data                 []byte
}

func (e *RangeResponse) fields(c *codec) {
	integer(c, 1, &e.Session)
	c.flag(2, &e.Failed)
	c.flag(3, &e.Deleted)
	integer(c, 4, &e.High)
	integer(c, 5, &e.Dense)
	integer(c, 6, &e.Resumes)
	c.flag(7, &e.NoSpace)
	c.payload(8, &e.Data)
	c.flag(9, &e.Unsure)
	c.flag(10, &e.Ends)
	c.flag(11, &e.Keeps)
	c.flag(12, &e.Shortened)
	integer(c, 13, &e.NodeEpoch)
}
