// Package cut finds states of a mirror's source in which every transaction is whole or absent, and group offsets match
// the outputs. It does no I/O and reads no clock.
//
// A commit is acknowledged once it is decided, by a PrepareCommit record, and its markers follow later. A client may
// act on the acknowledgement in ways that no log shows. So there is one rule (M15): nothing in a cut is newer than
// a decision that it leaves out, and no decision or group offset in it is newer than a plain record, one outside
// transactions, that it leaves out.
//
// The partitions of a cluster cannot be read at one moment. A round therefore reads the ends of the transaction log
// (S1, S2, S3) and those of the data (D, D2) in turn. A decision that was complete below S1 has all its markers
// below D, and one above S2 is newer than everything below D. The cut starts at D, takes in every decision below S2,
// and rises over their records and to the offsets that they commit. A decision above S1 may follow plain records
// above D, so if there is one, the cut also rises over those below D2. That leaves one doubt, which closure.checkDoubt
// settles: a decision just above S2 may be older than one just below it, or than such a plain record. If the source
// cannot hold its commits back and they never pause, a cut is taken with that doubt after doubtPatience (doubt.go).
//
// The Finder must know which marker belongs to which decision. The comment on tally explains how they are paired.
package cut

import (
	"cmp"
	"strconv"
	"time"
)

// The internal topics of the source.
const (
	StateTopic   = "__transaction_state"
	OffsetsTopic = "__consumer_offsets"
)

// Internal reports whether a topic is read to find cuts, and not mirrored.
func Internal(topic string) bool { return topic == StateTopic || topic == OffsetsTopic }

// Partition names a partition of the source.
type Partition struct {
	Topic string
	Index int32
}

// String returns TOPIC-INDEX.
func (p Partition) String() string { return p.Topic + "-" + strconv.Itoa(int(p.Index)) }

// Compare orders partitions by topic and index.
func (p Partition) Compare(q Partition) int {
	return cmp.Or(cmp.Compare(p.Topic, q.Topic), cmp.Compare(p.Index, q.Index))
}

// Ends is what one round read. Each map was requested after the last response for the one above it.
type Ends struct {
	Starts map[Partition]int64 // log starts of all partitions
	S1     map[Partition]int64 // high watermarks of both internal topics
	D      map[Partition]int64 // high watermarks of the mirrored partitions and of OffsetsTopic
	S2     map[Partition]int64 // high watermarks of StateTopic
	D2     map[Partition]int64 // high watermarks of the mirrored partitions; D itself if S2 equals S1
	S3     map[Partition]int64 // high watermarks of StateTopic; S2 itself if that equals S1
	Topics map[string]int32    // the number of partitions of every topic of the source; see Finder.Missing

	Time     time.Time     // when the round began
	Took     time.Duration // from the first request for S1 to the last response for S2
	Holdless bool          // the source was asked to hold decisions back from S1 to S2, and has no such feature
}

// Cut is a consistent state of the source: the records below Ends, once the transactions in Commit are committed and
// all others that are open there are aborted.
type Cut struct {
	Time         time.Time // all that was committed before it is in the cut
	Ends, Starts map[Partition]int64
	Offsets      map[OffsetKey]Offset // of all groups on the mirrored partitions, none above Ends
	Queues       Queues
	Commit       []Transaction
	Open         []Transaction // begun on the source, and not in the cut
	Prepared     []Prepared    // those of Open that need not be aborted
	Abandoned    []Transaction // those of Open that were prepared before the round, but must be aborted
	Outside      []string      // see Finder.Outside
	Logged       int64         // the Length of StateTopic within which every decision is in the cut
	Doubt        *Doubt        // nil if the round proves that the cut obeys the rule
}

// Length returns the sum of ends. None of them falls, so it stays the same only if all of them do.
func Length(ends map[Partition]int64) (sum int64) {
	for _, end := range ends {
		sum += end
	}
	return sum
}

// OffsetKey names a committed offset.
type OffsetKey struct {
	Group string
	Partition
}

// String returns GROUP/TOPIC-INDEX.
func (k OffsetKey) String() string { return k.Group + "/" + k.Partition.String() }

// Offset is a committed offset. It has no leader epoch, since the source's mean nothing on the target (M5).
type Offset struct {
	Offset    int64
	Metadata  string
	Permanent bool // it never expires on the source
}

// Transaction is a transaction that has not ended below a cut.
type Transaction struct {
	ID         string
	ProducerID int64
	Epoch      int16 // in Cut.Commit, that of the markers
	// Partitions are mirrored ones. In Cut.Commit, what the producer has open in any other partition belongs to another
	// transaction and must be aborted.
	Partitions []Partition
	Prepared   string // the token of a prepared transaction
}
