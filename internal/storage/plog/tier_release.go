package plog

import (
	"math"
	"sync/atomic"

	"sekali/segment"
)

// tierRelease is how far local retention wants to go, and how far it may. The mark says only that records were once
// uploaded, so each deletion waits until they were seen in the bucket again (B5).
type tierRelease struct{ wanted, granted atomic.Int64 }

// Expired returns the offset below which local retention would delete, and whether it waits for Release.
func (t Tier) Expired() (below int64, waits bool) {
	below = t.l.tierRelease.wanted.Load()
	return below, below > max(t.l.tierRelease.granted.Load(), t.l.lim.start.Load())
}

// Release reports that the bucket has the expired records below an offset now.
func (t Tier) Release(below int64) { t.l.tierRelease.granted.Store(below) }

// released returns how many of the expired segments may go, and asks for the others. chore is held.
func (t Tier) released(c *Config, expired []*segment.Segment) int {
	r, n := &t.l.tierRelease, len(expired)
	if n == 0 || t.ceiling(c) == math.MaxInt64 {
		r.wanted.Store(0)
		r.granted.Store(0)
		return n
	}

	r.wanted.Store(expired[n-1].NextOffset())
	limit := max(r.granted.Load(), t.Mark().Start, t.l.lim.start.Load())
	for n > 0 && expired[n-1].NextOffset() > limit {
		n--
	}
	return n
}
