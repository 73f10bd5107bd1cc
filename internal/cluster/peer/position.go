package peer

// Position is what a replica holds of a partition that has no leader. Its log does not change before the
// partition's key does.
type Position struct {
	TP        TP
	Rev       int64 // of the partition's key
	NodeEpoch int64 // the sender's

	Start     int64
	End       int64 // of the part of the log that the key's history does not contradict
	LastEpoch int32 // of that part; -1: its last batch is deleted or compacted
	Surplus   bool  // the log goes on past End
	Epochs    []EpochEnd
	// Vouched is the epoch before the last batch of that part. Only that batch's header says that LastEpoch is higher.
	Vouched int32
	// Closed says that the log waits for other members before it opens. Nothing else is described then.
	Closed bool
	// Shortened says that a recovery has cut the copy since it was last proven, or that it misses its receipt.
	Shortened bool
	// High is the stored high watermark, and LastBase the first offset of the batch before End.
	High, LastBase int64
	// Faulty says that the copy is damaged, or is to be replaced.
	Faulty bool
	// MeetsReceipt says that the node has no receipt which the copy misses. Release 0.3.0 never says so.
	MeetsReceipt bool
}

func (e *Position) fields(c *codec) {
	c.address(&e.TP, &e.LastEpoch, &e.Rev)
	integer(c, 4, &e.NodeEpoch)
	integer(c, 5, &e.Start)
	integer(c, 6, &e.End)
	c.flag(7, &e.Surplus)
	list(c, 8, &e.Epochs)
	integer(c, 9, &e.Vouched)
	c.flag(10, &e.Closed)
	c.flag(11, &e.Shortened)
	integer(c, 12, &e.High)
	integer(c, 13, &e.LastBase)
	c.flag(14, &e.Faulty)
	c.flag(15, &e.MeetsReceipt)
}

// EpochEnd is the offset at which the batches of a leader epoch end.
type EpochEnd struct {
	Epoch int32 `json:"epoch"`
	End   int64 `json:"end"`
}

func (e *EpochEnd) fields(c *codec) {
	integer(c, 1, &e.Epoch)
	integer(c, 2, &e.End)
}
