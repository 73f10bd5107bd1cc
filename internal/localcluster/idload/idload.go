// Package idload writes numbered message ids to real daemons, and reads them back. A record is nothing but its id, and
// batches are built directly, so that hundreds of millions of ids cost the client little CPU time.
//
// The writers are not idempotent: only the message ids keep a repeated batch from being stored twice.
package idload

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"time"

	"sekali/batch"
)

const (
	// Header carries the id. It is the daemon's default.
	Header = "message-id"

	// Window is the topic setting that turns message ids on.
	Window = "sekali.dedup.window.ms"

	// RunFiles matches the runs of ids in a partition's directory.
	RunFiles = "sekali.ids.run.*"

	// Limit is the number of ids that there are. An id is its number in eight hexadecimal digits.
	Limit = 1 << 32

	// BatchIDs is the size of a batch in a load at full speed.
	BatchIDs = 1000
)

// ForADay returns the settings of a topic that remembers ids for a day, and has defaults otherwise.
func ForADay() map[string]string {
	return map[string]string{Window: fmt.Sprint((24 * time.Hour).Milliseconds())}
}

// Span is the ids of one batch: Count of them from First on, with Gap ids left out after each.
type Span struct {
	First, Count, Gap int64

	Anonymous bool // the records have the numbers as their values, and no id
}

// Build returns the batch, with the arguments of batch.Builder.Done.
func (s Span) Build(attrs batch.Attrs, pid int64, epoch int16, sequence int32) batch.View {
	const recordBytes = 28
	builder := batch.Builder{BaseTime: time.Now().UnixMilli()}
	builder.Grow(int(s.Count) * recordBytes)

	var number [4]byte
	var text [8]byte
	record := batch.Record{Headers: []batch.Header{{Key: Header, Value: text[:]}}}
	if s.Anonymous {
		record = batch.Record{Value: text[:]}
	}

	for i := range s.Count {
		binary.BigEndian.PutUint32(number[:], uint32(s.First+i*(s.Gap+1)))
		hex.Encode(text[:], number[:])
		builder.Add(record)
	}
	return builder.Done(attrs, pid, epoch, sequence)
}
