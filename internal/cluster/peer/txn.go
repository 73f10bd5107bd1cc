package peer

import "hash/fnv"

// FirstID is where a process begins to number its requests. A response to an earlier process may arrive on this one's
// link, and must fit none of them.
func FirstID(incarnation string) int64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(incarnation)) // never fails
	return int64(h.Sum64() >> 2)
}

// HasTxn reports whether the message is between a transaction coordinator and the leader of a partition. Such a message
// has no other entries. A request is repeated, with its ID, when the link comes up again.
func (r *Replication) HasTxn() bool {
	return len(r.Verifies)+len(r.Verified)+len(r.Markers)+len(r.Marked) > 0
}

// Target is a partition under a leader epoch.
type Target struct {
	TP    TP
	Epoch int32
}

func (e *Target) fields(c *codec) { c.address(&e.TP, &e.Epoch, new(int64)) }

// Verify asks a coordinator whether a producer's batches may open its transaction in some partitions.
type Verify struct {
	Coordinator   Target // the partition of the transaction log, as the sender's view shows it
	ID            int64
	Check         int32 // a coord.Check
	TxnID         string
	PID           int64
	ProducerEpoch int32
	Partitions    []Target // without epochs
}

func (e *Verify) fields(c *codec) {
	c.address(&e.Coordinator.TP, &e.Coordinator.Epoch, &e.ID)
	integer(c, 4, &e.Check)
	c.text(5, &e.TxnID)
	integer(c, 6, &e.PID)
	integer(c, 7, &e.ProducerEpoch)
	list(c, 8, &e.Partitions)
}

// Verified responds to a Verify with error codes of the Kafka protocol.
type Verified struct {
	ID     int64
	Code   int32   // of the whole request
	Codes  []int32 // none, or one for each partition
	Offset int64   // of the committed registration in the transaction log
}

func (e *Verified) fields(c *codec) {
	integer(c, 1, &e.ID)
	integer(c, 2, &e.Code)
	c.ids(3, &e.Codes)
	integer(c, 4, &e.Offset)
}

// Marker ends a transaction in partitions that the receiver leads.
type Marker struct {
	ID               int64
	PID              int64
	ProducerEpoch    int32
	CoordinatorEpoch int32
	Version          int32 // of the transaction protocol
	Commit           bool
	Time             int64
	Prepare          int64 // offset of the committed decision in the transaction log
	Targets          []Target
}

func (e *Marker) fields(c *codec) {
	integer(c, 1, &e.ID)
	integer(c, 2, &e.PID)
	integer(c, 3, &e.ProducerEpoch)
	integer(c, 4, &e.CoordinatorEpoch)
	integer(c, 5, &e.Version)
	c.flag(6, &e.Commit)
	integer(c, 7, &e.Time)
	integer(c, 8, &e.Prepare)
	list(c, 9, &e.Targets)
}

// Outcome is what became of a marker. A receiver treats one that it does not know as MarkerFailed.
type Outcome int32

// The outcomes. A target whose leader epoch has ended gets none: the sender's view will show the next.
const (
	MarkerCommitted Outcome = iota + 1
	MarkerFenced            // the partition has committed a newer epoch of the producer
	MarkerFailed            // to be sent again later
)

// Marked responds to a Marker for one of its targets.
type Marked struct {
	Target  Target
	ID      int64
	Outcome Outcome
	Cause   string // of a failure
}

func (e *Marked) fields(c *codec) {
	c.address(&e.Target.TP, &e.Target.Epoch, &e.ID)
	integer(c, 4, &e.Outcome)
	c.text(5, &e.Cause)
}
