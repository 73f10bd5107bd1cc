package sekali

import (
	"slices"
	"time"

	"sekali/internal/front"
)

// Record is a message. Every field is optional.
type Record struct {
	// ID names the message, in 1 to 256 bytes. Of the records with one ID that reach a topic within its
	// sekali.dedup.window.ms, one is stored. An ID must never be used for a second message. Kafka clients see it as the
	// header message-id, or the one that the topic's sekali.dedup.header names.
	ID string

	// Key and Value may be nil, which is stored as null and differs from empty.
	Key, Value []byte

	Headers []Header

	// Time is stored in milliseconds. The zero value stands for the time of the append. Retention goes by it: a
	// record that is older than the topic's retention.ms can be deleted within a day, and its append logs a warning.
	Time time.Time

	// Partition, if set, is where the record goes. Otherwise it goes by its Key as with Kafka's Java producer, else by
	// its ID. The records of one call that have none of the three go to one partition, the next in turn.
	Partition *int32
}

// Header is a name and a value beside those of a record. Names may repeat.
type Header struct {
	Name  string
	Value []byte
}

// Position is an offset in a partition.
type Position struct {
	Topic     string
	Partition int32
	Offset    int64
}

// Result is what became of one appended record.
type Result struct {
	// Position is where the record is stored, or the original of a duplicate. With Err the offset is -1.
	Position

	// Duplicate reports that the record was dropped because its ID is known.
	Duplicate bool

	// Conflict reports that a dropped record is no repeat: its ID is stored with another key or value, so its own
	// content is not in the topic. Duplicate is set too. Only a topic with sekali.dedup.on.conflict=drop does this;
	// any other rejects the record with [ErrConflict].
	Conflict bool

	Err error
}

// Stored is a record that was read. It belongs to the caller. Its ID is set if the topic has a window, and is then
// not among the Headers.
//
// Its Partition is nil, so that its Record can be appended to another topic. Clear the ID if that topic has no window,
// or the error is [ErrDedupOff]. Clear the Time unless the copy is to age from the original's.
type Stored struct {
	Record
	At Position
}

// fewRecords is how many records a call converts without an allocation.
const fewRecords = 2

func toFront(rs []Record) []front.Record { return appendFront(nil, rs) }

// appendFront converts records, in the memory of the empty slice room if that is large enough.
func appendFront(room []front.Record, rs []Record) []front.Record {
	out := slices.Grow(room, len(rs))[:len(rs)]
	for i := range rs {
		r := &rs[i]
		to := &out[i]
		to.ID = r.ID
		to.Key, to.Value = r.Key, r.Value
		to.Time = r.Time
		to.Partition = r.Partition
		for _, h := range r.Headers {
			to.Headers = append(to.Headers, front.Header(h))
		}
	}
	return out
}

func storedOf(s *front.Stored) Stored {
	out := Stored{Record: Record{ID: s.ID, Key: s.Key, Value: s.Value, Time: s.Time}, At: Position(s.At)}
	for _, h := range s.Headers {
		out.Headers = append(out.Headers, Header(h))
	}
	return out
}

// resultsOf returns one result for each record, also if the call failed before anything was sent.
func resultsOf(topic string, records int, got []front.Result, err error) ([]Result, error) {
	out := make([]Result, records)
	for i := range out {
		if got == nil {
			out[i] = Result{Position: Position{topic, -1, -1}, Err: err}
		} else {
			to, r := &out[i], &got[i]
			to.Position = Position(r.Position)
			to.Duplicate, to.Conflict = r.Duplicate, r.Conflict
			to.Err = r.Err
		}
	}
	return out, err
}
