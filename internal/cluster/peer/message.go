package peer

import "time"

// TP names a partition by its topic's id.
type TP struct {
	Topic     [16]byte
	Partition int32
}

// Message is what one frame carries: a *Heartbeat or a *Replication.
type Message interface {
	kind() kind
	fields(c *codec)
}

// Heartbeat is sent to every other node at a fixed interval, on a connection of its own.
type Heartbeat struct {
	NodeEpoch int64   // the sender's; 0 until it has registered
	Revision  int64   // of the metadata that the sender has applied
	Unheard   []int32 // the nodes that the sender does not hear
	Suspects  []int32 // the nodes that the sender would fence
	NoEtcd    bool    // the sender does not reach etcd
	Full      bool    // the sender's disk has no space for records

	// Sent is the sender's monotonic time. Echo is the latest Sent that it got from the receiver, and EchoEpoch the
	// NodeEpoch of that heartbeat: a recent Echo under the receiver's own epoch shows that heartbeats pass both ways.
	Sent, Echo time.Duration
	EchoEpoch  int64

	WallMs, SeenMs int64 // the sender's clock.Reading; 0: it does not tell

	// Deposed is a revision since which the receiver has lost no leadership in the sender's view; 0: it does not tell.
	Deposed int64
	// Probe asks the receiver to time its disk. Flush is how long the sender's latest probe took; 0: it makes none.
	Probe bool
	Flush time.Duration
	Hung  bool // the sender's disk hangs, and it asks to be demoted

	NearlyFull bool // the sender's disk has too little space to relieve a full one

	// InForce is the revision whose settings the sender acts on. Configured is one since which it knows of no change of
	// settings. 0: it does not tell.
	InForce, Configured int64
	// Awaits says that the sender has no lease, and takes none until it acts on the settings of this revision. Everywhere
	// is a revision whose settings it knows to be in force on all nodes. 0: it does not tell.
	Awaits, Everywhere int64

	Late bool // the echoes of a majority reach the sender too late for a lease
}

func (*Heartbeat) kind() kind { return kindHeartbeat }

func (h *Heartbeat) fields(c *codec) {
	integer(c, 1, &h.NodeEpoch)
	integer(c, 2, &h.Revision)
	c.ids(3, &h.Unheard)
	c.ids(4, &h.Suspects)
	c.flag(5, &h.NoEtcd)
	integer(c, 6, &h.Sent)
	integer(c, 7, &h.Echo)
	integer(c, 8, &h.EchoEpoch)
	c.flag(9, &h.Full)
	integer(c, 10, &h.WallMs)
	integer(c, 11, &h.SeenMs)
	integer(c, 12, &h.Deposed)
	c.flag(13, &h.Probe)
	integer(c, 14, &h.Flush)
	c.flag(15, &h.Hung)
	c.flag(16, &h.NearlyFull)
	integer(c, 17, &h.InForce)
	integer(c, 18, &h.Configured)
	integer(c, 19, &h.Awaits)
	integer(c, 20, &h.Everywhere)
	c.flag(21, &h.Late)
}

// Replication carries entries for any number of partitions, in both roles. Each list keeps its order; entries whose
// order matters across lists belong in separate messages.
type Replication struct {
	Revision int64 // of the sender's view; the receiver catches up first (R14)

	Follows      []Follow
	Refused      []Refused
	Diverged     []Diverged
	Seeds        []Seed
	Batches      []Batches
	Acks         []Ack
	Confirms     []Confirm
	Confirmed    []Confirmed
	SeedRequests []SeedRequest
	SeedChunks   []SeedChunk
	SeedAcks     []SeedAck
	SeedEnds     []SeedEnd

	Verifies []Verify
	Verified []Verified
	Markers  []Marker
	Marked   []Marked

	BackupRequests  []BackupRequest
	BackupResponses []BackupResponse

	Tunnels []Tunnel

	Positions      []Position
	RangeRequests  []RangeRequest
	RangeResponses []RangeResponse

	AsksUsage bool
	Usages    []Usage

	Shares []Share

	// Release gives back the bytes of Batches and SeedChunks; it may be nil. The Net calls a sent message's exactly
	// once, from any goroutine, possibly before Send returns. The receiver of a message calls Done.
	Release func()
}

// Done ends the use of a received message's payloads. Further calls do nothing.
func (r *Replication) Done() {
	if release := r.Release; release != nil {
		r.Release = nil
		release()
	}
}

func (*Replication) kind() kind { return kindReplication }

func (r *Replication) fields(c *codec) {
	integer(c, 1, &r.Revision)
	list(c, 2, &r.Follows)
	list(c, 3, &r.Refused)
	list(c, 4, &r.Diverged)
	list(c, 5, &r.Seeds)
	list(c, 6, &r.Batches)
	list(c, 7, &r.Acks)
	list(c, 8, &r.Confirms)
	list(c, 9, &r.Confirmed)
	list(c, 10, &r.SeedRequests)
	list(c, 11, &r.SeedChunks)
	list(c, 12, &r.SeedAcks)
	list(c, 13, &r.SeedEnds)
	list(c, 14, &r.Verifies)
	list(c, 15, &r.Verified)
	list(c, 16, &r.Markers)
	list(c, 17, &r.Marked)
	list(c, 18, &r.BackupRequests)
	list(c, 19, &r.BackupResponses)
	list(c, 20, &r.Tunnels)
	list(c, 21, &r.Positions)
	list(c, 25, &r.RangeRequests)
	list(c, 26, &r.RangeResponses)
	c.flag(30, &r.AsksUsage)
	list(c, 31, &r.Usages)
	list(c, 40, &r.Shares)
}

// Follow asks the leader for everything from End on, until the link breaks or the epoch ends.
type Follow struct {
	TP        TP
	Epoch     int32 // the leader epoch, as in every entry
	Session   int64 // chosen by the follower and repeated in every entry that belongs to this request
	NodeEpoch int64 // the follower's
	End       int64
	LastEpoch int32 // of the follower's last batch; -1: none
	High      int64
	LostTail  bool // the log was opened anew, without batches that it had not flushed

	// The last batch, if it lies above High.
	LastSpan   int64 // how many offsets it has; 0: it is not described
	LastCRC    int32
	PriorEpoch int32 // of the batch before it
}

func (e *Follow) fields(c *codec) {
	c.address(&e.TP, &e.Epoch, &e.Session)
	integer(c, 4, &e.NodeEpoch)
	integer(c, 5, &e.End)
	integer(c, 6, &e.LastEpoch)
	integer(c, 7, &e.High)
	c.flag(8, &e.LostTail)
	integer(c, 9, &e.LastSpan)
	integer(c, 10, &e.LastCRC)
	integer(c, 11, &e.PriorEpoch)
}

// Reason says why a leader rejects a follower. A receiver treats one that it does not know as Unavailable.
type Reason int32

// The reasons, in the order in which a leader tests them.
const (
	UnknownTopic Reason = iota + 1
	NotLeader
	OtherEpoch
	NotReplica
	StaleNodeEpoch
	Unavailable // the leader cannot serve now; ask again later
)

// Refused rejects a Follow or a SeedRequest, or ends what one began.
type Refused struct {
	TP      TP
	Epoch   int32 // of the request
	Session int64
	Reason  Reason
}

func (e *Refused) fields(c *codec) {
	c.address(&e.TP, &e.Epoch, &e.Session)
	integer(c, 4, &e.Reason)
}

// Diverged responds to a Follow whose log is no prefix of the leader's.
type Diverged struct {
	TP        TP
	Epoch     int32
	Session   int64
	LastEpoch int32 // the leader's largest epoch not above the follower's last
	End       int64 // where that epoch ends
}

func (e *Diverged) fields(c *codec) {
	c.address(&e.TP, &e.Epoch, &e.Session)
	integer(c, 4, &e.LastEpoch)
	integer(c, 5, &e.End)
}

// Batches carries whole batches from offset From to before Next, or none if only High, Start or IDFloor moved.
type Batches struct {
	TP          TP
	Epoch       int32
	Session     int64
	From, Next  int64
	High, Start int64    // the leader's high watermark and log start
	Parts       [][]byte // sent without a copy; received joined, as one part or none

	// Of a topic with message ids: the leader's floor, how many ids it holds, and the age of the last batch.
	IDFloor, IDsHeld, AgeMs int64
}

func (e *Batches) fields(c *codec) {
	c.address(&e.TP, &e.Epoch, &e.Session)
	integer(c, 4, &e.From)
	integer(c, 5, &e.Next)
	integer(c, 6, &e.High)
	integer(c, 7, &e.Start)
	c.parts(8, &e.Parts)
	integer(c, 9, &e.IDFloor)
	integer(c, 10, &e.IDsHeld)
	integer(c, 11, &e.AgeMs)
}

// Ack reports what a follower has flushed.
type Ack struct {
	TP             TP
	Epoch          int32
	Session        int64
	Durable, Start int64
	Serves         bool // the leader may send the consumers of its rack to it
}

func (e *Ack) fields(c *codec) {
	c.address(&e.TP, &e.Epoch, &e.Session)
	integer(c, 4, &e.Durable)
	integer(c, 5, &e.Start)
	c.flag(6, &e.Serves)
}

// Confirm asks a replica whether it still follows Epoch.
type Confirm struct {
	TP    TP
	Epoch int32
	Round int64
}

func (e *Confirm) fields(c *codec) { c.address(&e.TP, &e.Epoch, &e.Round) }

// Confirmed responds to the Confirm of the same Round.
type Confirmed struct {
	TP        TP
	Epoch     int32
	Round     int64
	Following bool
}

func (e *Confirmed) fields(c *codec) {
	c.address(&e.TP, &e.Epoch, &e.Round)
	c.flag(4, &e.Following)
}
