package bootstrap

import (
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster/receipts"
)

// WaitNotes carry a doubted member's wait from one process to the next. They must not outlast a reboot, since the
// missing nodes may then have lost power again too.
type WaitNotes interface {
	Wait() receipts.Wait
	NoteWait(receipts.Wait)
}

const (
	noteEvery = time.Second
	// carryWithin is how soon a process must follow the last to go on with its wait. After a longer stop the operator
	// may be starting all nodes afresh, and the last of them is owed the whole wait.
	carryWithin = time.Minute
)

// carriedWait keeps restarts from beginning the wait anew. Only time that was spent waiting is carried, so the sum is
// never less than one process would have waited.
type carriedWait struct {
	notes WaitNotes // nil: nothing is carried
	clock clock.Clock
	from  receipts.Wait // of the previous process
	next  time.Duration // when a note is due
}

func (m *Member) carryWait() *carriedWait {
	if !m.doubted || m.cfg.WaitNotes == nil {
		return &carriedWait{}
	}
	return newCarriedWait(m.cfg.WaitNotes, m.clock)
}

func newCarriedWait(notes WaitNotes, clk clock.Clock) *carriedWait {
	c := &carriedWait{notes: notes, clock: clk}
	from := notes.Wait()
	if age := clk.Wall() - from.At; age >= 0 && age <= carryWithin.Milliseconds() {
		c.from = from
	}
	return c
}

// earlier returns how long previous processes have waited for exactly these nodes.
func (c *carriedWait) earlier(missing []int32) time.Duration {
	if c.from.Nodes != checksumOf(missing) {
		return 0
	}
	return c.from.Waited
}

// note stores the whole wait so far.
func (c *carriedWait) note(missing []int32, waited time.Duration) {
	if c.notes == nil || c.clock.Mono() < c.next {
		return
	}
	c.next = c.clock.Mono() + noteEvery
	c.notes.NoteWait(receipts.Wait{Nodes: checksumOf(missing), Waited: waited, At: c.clock.Wall()})
}

// end must precede the member's start. The missing nodes may join after that, and a later doubt is a new one.
func (c *carriedWait) end() {
	if c.notes != nil {
		c.notes.NoteWait(receipts.Wait{})
	}
}

func checksumOf(ids []int32) uint32 {
	return crc32.ChecksumIEEE(fmt.Append(nil, slices.Sorted(slices.Values(ids))))
}
