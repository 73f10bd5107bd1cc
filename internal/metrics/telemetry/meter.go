package telemetry

import "sync/atomic"

// Meter counts the records of one client on one connection until the table gathers them. Any goroutine may call its
// methods.
type Meter struct {
	client Client
	key    Key

	stored, unprotected, bySequence, byID, conflicts, rejected atomic.Int64
}

// Counts are numbers of records.
type Counts struct {
	Stored      int64
	Unprotected int64 // of Stored: without sequence numbers or message ids, so a retry would be stored again
	BySequence  int64 // duplicates dropped
	ByID        int64
	Conflicts   int64 // dropped for their message ids, but no duplicates: their originals differ
	Rejected    int64
}

// Dropped is the number of duplicates of both kinds.
func (c Counts) Dropped() int64 { return c.BySequence + c.ByID }

func (c *Counts) add(o Counts) {
	c.Stored += o.Stored
	c.Unprotected += o.Unprotected
	c.BySequence += o.BySequence
	c.ByID += o.ByID
	c.Conflicts += o.Conflicts
	c.Rejected += o.Rejected
}

// Measures reports whether m was opened for c. A nil Meter measures nobody.
func (m *Meter) Measures(c Client) bool { return m != nil && m.client == c }

// Stored counts records that were appended.
func (m *Meter) Stored(n int, protected bool) {
	m.stored.Add(int64(n))
	if !protected {
		m.unprotected.Add(int64(n))
	}
}

// DroppedBySequence counts the records of a duplicate batch.
func (m *Meter) DroppedBySequence(n int) { m.bySequence.Add(int64(n)) }

// DroppedByID counts duplicates whose message ids were known.
func (m *Meter) DroppedByID(n int) { m.byID.Add(int64(n)) }

// DroppedConflicts counts records that were dropped although their message ids belong to other content.
func (m *Meter) DroppedConflicts(n int) { m.conflicts.Add(int64(n)) }

// Rejected counts the records of a batch whose response bears an error code. Table.Note takes the reason.
func (m *Meter) Rejected(n int) { m.rejected.Add(int64(n)) }

// take returns what was counted since the last call.
func (m *Meter) take() Counts {
	return Counts{
		Unprotected: m.unprotected.Swap(0), Stored: m.stored.Swap(0), Rejected: m.rejected.Swap(0),
		BySequence: m.bySequence.Swap(0), ByID: m.byID.Swap(0), Conflicts: m.conflicts.Swap(0),
	}
}
