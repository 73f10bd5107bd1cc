package state

import (
	"errors"
	"fmt"
	"slices"

	"sekali/internal/front"
)

// The queue of changes is applied when it has queuedMax of them, whose slots are fetched together, or queuedBytesMax.
const queuedMax, queuedBytesMax = 32, 64 << 10

// queuedChange is a record that the entries do not have yet.
type queuedChange struct {
	entry
	deletes bool
}

// contents are what a Table has made of the records that it has read.
type contents struct {
	topicID [16]byte
	epoch   int32 // of the partition's leader
	start   int64 // of the log, when the reading began
	next    int64

	queued      []queuedChange
	queuedBytes []byte // holds their entries
	entries     entries
	totals

	written  bool   // the topic has had a committed record
	pointAt  int64  // the offset of the newest checkpoint, or -1
	value    []byte // of that checkpoint
	accepted bool   // the newest record is an operator's checkpoint
	verified bool   // the contents have matched a checkpoint before
	outdated bool   // they must be read again from the start
}

func newContents() contents {
	return contents{next: front.Earliest, pointAt: -1, entries: newEntries()}
}

// apply takes in a committed record. The entries and the totals have it only after settle.
func (c *contents) apply(r *front.Lent) bool {
	c.next, c.written, c.accepted = r.Offset+1, true, false
	switch {
	case string(r.Key) == checkpointKey:
		c.pointAt, c.value = r.Offset, append(c.value[:0], r.Value...)
		c.accepted = string(r.Value) == acceptValue

		// An operator accepts the topic as it is. No checksum tells whether an older copy has missed a deletion.
		c.outdated = c.outdated || c.accepted && c.verified
	case len(r.Key) == 0: // no call can read or put that key
	default:
		c.enqueue(r.Key, r.Value)
	}
	return true
}

func (c *contents) enqueue(key, value []byte) {
	start := len(c.queuedBytes)
	c.queuedBytes = append(append(c.queuedBytes, key...), value...)
	c.queued = append(c.queued, queuedChange{entry{c.queuedBytes[start:], len(key)}, value == nil})

	if len(c.queued) == queuedMax || len(c.queuedBytes) >= queuedBytesMax {
		c.settle()
	}
}

// settle applies the queued changes. In a large state each costs a cache miss, and together they wait only once.
func (c *contents) settle() {
	var hashes [queuedMax]uint32
	for i, q := range c.queued {
		hashes[i] = hashOf(string(q.key()))
	}
	c.entries.touch(hashes[:len(c.queued)])

	for _, q := range c.queued {
		key := string(q.key())
		c.count(c.entries.get(key), -1)
		if q.deletes {
			c.entries.remove(key)
		} else {
			c.count(q.entry, 1)
			c.entries.put(key, q.entry)
		}
	}
	c.queued, c.queuedBytes = slices.Delete(c.queued, 0, len(c.queued)), c.queuedBytes[:0]
}

// doubt makes the next read begin at the newest checkpoint, and lets nothing verify until it has found one. After a
// restore or a failover the log may have other records at the same offsets, and only a checksum from it can tell.
func (c *contents) doubt() {
	if c.pointAt < 0 {
		*c = newContents()
		return
	}
	c.next, c.pointAt, c.accepted = c.pointAt, -1, false
}

// verify returns the checkpoint that the contents match. That is the zero one for a new or an accepted state.
func (c *contents) verify() (checkpoint, error) {
	switch {
	case c.outdated:
		return checkpoint{}, errors.New("has changed while it was read")
	case c.accepted, !c.written && c.start == 0:
		return checkpoint{}, nil
	case c.pointAt < 0:
		return checkpoint{}, errors.New("is not new, but has no checkpoint: it was trimmed, or another program has " +
			"written it")
	}

	p, err := parseCheckpoint(c.value)
	switch {
	case string(c.value) == acceptValue:
		return p, errors.New("was written to after it was accepted")
	case err != nil:
		return p, fmt.Errorf("has a checkpoint that cannot be read, at offset %d: %w", c.pointAt, err)
	case p.digest != c.digest:
		return p, fmt.Errorf("does not match the checksum of its checkpoint at offset %d, and has %d keys where that "+
			"names %d: records were deleted from it, or another program has written to it", c.pointAt, c.Keys, p.Keys)
	}
	return p, nil
}
