package peer

// Seed responds to a Follow that the leader cannot continue densely (R13): the follower gives up its copy and sends a
// SeedRequest.
type Seed struct {
	TP      TP
	Epoch   int32
	Session int64
}

func (e *Seed) fields(c *codec) { c.address(&e.TP, &e.Epoch, &e.Session) }

// SeedRequest asks for an image of the log: SeedChunks, file after file, then a SeedEnd.
type SeedRequest struct {
	TP        TP
	Epoch     int32
	Session   int64 // chosen by the follower; a new request replaces the one before
	NodeEpoch int64
	Have      []SeedFile // whole files left from an interrupted transfer
}

func (e *SeedRequest) fields(c *codec) {
	c.address(&e.TP, &e.Epoch, &e.Session)
	integer(c, 4, &e.NodeEpoch)
	list(c, 5, &e.Have)
}

// SeedFile identifies a file of an image by its content.
type SeedFile struct {
	Name string
	Size int64
	Sum  int64 // checksum of the content
}

func (e *SeedFile) fields(c *codec) {
	c.text(1, &e.Name)
	integer(c, 2, &e.Size)
	integer(c, 3, &e.Sum)
}

// SeedChunk is a piece of one file. An empty file is one chunk without data.
type SeedChunk struct {
	TP           TP
	Epoch        int32
	Session      int64
	Name         string // not checked here: the receiver must make sure that it is a plain file name
	Size, Offset int64  // of the file, and of Data in it
	Keep         bool   // the file listed in Have belongs to the image; no data follows
	Data         []byte // sent without a copy
}

func (e *SeedChunk) fields(c *codec) {
	c.address(&e.TP, &e.Epoch, &e.Session)
	c.text(4, &e.Name)
	integer(c, 5, &e.Size)
	integer(c, 6, &e.Offset)
	c.flag(7, &e.Keep)
	c.payload(8, &e.Data)
}

// SeedAck opens the sender's window, or ends the transfer.
type SeedAck struct {
	TP       TP
	Epoch    int32
	Session  int64
	Received int64 // bytes of Data written so far in this session
	Cancel   bool
}

func (e *SeedAck) fields(c *codec) {
	c.address(&e.TP, &e.Epoch, &e.Session)
	integer(c, 4, &e.Received)
	c.flag(5, &e.Cancel)
}

// SeedEnd completes an image with the offsets that its log is opened with.
type SeedEnd struct {
	TP                               TP
	Epoch                            int32
	Session                          int64
	Start, End, Recovery, FirstDirty int64
}

func (e *SeedEnd) fields(c *codec) {
	c.address(&e.TP, &e.Epoch, &e.Session)
	integer(c, 4, &e.Start)
	integer(c, 5, &e.End)
	integer(c, 6, &e.Recovery)
	integer(c, 7, &e.FirstDirty)
}

// Invalid is the Reason of a follower whose checks reject the batches or the image that its leader has sent. It lies
// apart from the leader's reasons.
const Invalid Reason = 100
