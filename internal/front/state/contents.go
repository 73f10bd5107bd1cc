package state

import (
	"errors"
	"fmt"

	"sekali/internal/front"
)

// contents are what a Table has made of the records that it has read.
type contents struct {
	topicID [16]byte
	epoch   int32 // of the partition's leader
	start   int64 // of the log, when the reading began
	next    int64

	entries map[string]entry
	totals

	written  bool   // the topic has had a committed record
	pointAt  int64  // the offset of the newest checkpoint, or -1
	value    []byte // of that checkpoint
	accepted bool   // the newest record is an operator's checkpoint
	verified bool   // the contents have matched a checkpoint before
	outdated bool   // they must be read again from the start
}

func newContents() contents {
	return contents{next: front.Earliest, pointAt: -1, entries: map[string]entry{}}
}

// apply takes in a committed record.
func (c *contents) apply(r *front.Lent) bool {
	c.next, c.written, c.accepted = r.Offset+1, true, false
	switch {
	case string(r.Key) == checkpointKey:
		c.pointAt, c.value = r.Offset, append(c.value[:0], r.Value...)
		c.accepted = string(r.Value) == acceptValue

		// An operator accepts the topic as it is. No checksum tells whether an older copy has missed a deletion.
		c.outdated = c.outdated || c.accepted && c.verified
	case len(r.Key) == 0: // no call can read or put that key
	case r.Value == nil:
		c.replace(len(r.Key), c.entries[string(r.Key)], "")
		delete(c.entries, string(r.Key))
	default:
		e := entry(string(r.Key) + string(r.Value))
		key := string(e[:len(r.Key)]) // an assignment replaces the map's key too, which frees the old entry
		c.replace(len(key), c.entries[key], e)
		c.entries[key] = e
	}
	return true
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
