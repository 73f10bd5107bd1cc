package peer

// HasUsage reports whether the message asks for a Usage or carries one. Such a message has no other entries.
func (r *Replication) HasUsage() bool { return r.AsksUsage || len(r.Usages) > 0 }

// Usage is what a node's disk holds, in bytes.
type Usage struct {
	Total int64 // 0: the file system gives no figures
	Free  int64 // until the node rejects records; below 0 while it does
	Sizes []Size
}

func (e *Usage) fields(c *codec) {
	integer(c, 1, &e.Total)
	integer(c, 2, &e.Free)
	list(c, 3, &e.Sizes)
}

// Size is that of a replica which is not empty.
type Size struct {
	TP    TP
	Bytes int64
}

func (e *Size) fields(c *codec) { c.address(&e.TP, new(int32), &e.Bytes) }
