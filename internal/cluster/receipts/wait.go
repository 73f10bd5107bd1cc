package receipts

import (
	"math"
	"time"
)

// The positions of a Wait's fields in the first slot.
const waitNodesAt, waitedAt, waitTimeAt = 24, 28, 32

// Wait is how far a start has got with its wait for missing nodes. The zero value is none.
type Wait struct {
	Nodes  uint32 // a checksum of their ids
	Waited time.Duration
	At     int64 // when it was noted, in Unix milliseconds
}

// NoteWait replaces the noted Wait. A kill in the middle leaves one that is dated 0.
func (k *Book) NoteWait(w Wait) {
	k.mu.Lock()
	defer k.mu.Unlock()
	order.PutUint64(k.b[waitTimeAt:], 0)
	order.PutUint32(k.b[waitNodesAt:], w.Nodes)
	order.PutUint32(k.b[waitedAt:], uint32(min(w.Waited.Milliseconds(), math.MaxUint32)))
	order.PutUint64(k.b[waitTimeAt:], uint64(w.At))
}

// Wait returns the Wait that was noted last.
func (k *Book) Wait() Wait {
	k.mu.Lock()
	defer k.mu.Unlock()
	return Wait{
		Nodes:  order.Uint32(k.b[waitNodesAt:]),
		Waited: time.Duration(order.Uint32(k.b[waitedAt:])) * time.Millisecond,
		At:     int64(order.Uint64(k.b[waitTimeAt:])),
	}
}
