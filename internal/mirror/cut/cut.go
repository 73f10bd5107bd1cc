// Package cut finds states of a mirror's source in which every transaction is whole or absent, and group offsets match
// the outputs. It does no I/O and reads no clock.
//
// The partitions of a cluster cannot be read at one moment, so their ends alone would tear transactions. A round
// therefore reads the ends of the transaction log before (S1) and after (S2) those of the data (D). A decision is a
// PrepareCommit record. One that was complete below S1 has all its markers below D, and one above S2 has none there.
// The others are in flight. The cut starts at D, and takes in a decision in flight if
//
//	(a) one of its markers is below the cut,
//	(b) a later decision of its transactional id is taken in, or
//	(c) it has records below an offset that a decision which is taken in commits.
//
// The cut rises over the records of what it takes in, and to the offsets committed there. The true state of the source
// at the end of reading D satisfies all three rules, so the cut does not grow beyond it.
//
// This needs to know which marker belongs to which decision. The comment on tally explains how they are paired.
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
	Topics map[string]int32    // the number of partitions of every topic of the source; see Finder.Missing

	Time time.Time // when the round began
	Held bool      // the source held decisions back from S1 to S2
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
	Outside      []string      // see Finder.Outside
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
