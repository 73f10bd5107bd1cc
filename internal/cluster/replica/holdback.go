package replica

import (
	"math"
	"time"

	"sekali/internal/cluster"
)

// A follower can continue its log only where the leader has not compacted (R13). So compaction waits for one outside
// the ISR, or a follower that catches up with a busy topic would be seeded again and again. That is no matter of
// safety, and it fills the leader's disk. A follower therefore holds compaction back only while it advances, and not
// at all while its disk or the leader's is full.

// catchUp is how far a follower has come.
type catchUp struct {
	at       int64         // the offset from which it goes on
	advanced time.Duration // when it last had more than before, or was in the ISR
}

// reach notes where the follower goes on. A new session at the same offset is no advance.
func (c *catchUp) reach(offset int64, now time.Duration) {
	if offset != c.at {
		c.at, c.advanced = offset, now
	}
}

// holdBack returns the offset below which compaction must stay, and the follower that is the reason, or nil.
func (l *leader) holdBack(a *alarm) (below int64, by *peerState) {
	below = math.MaxInt64
	for _, f := range l.followers {
		if f.acked != unknown {
			f.catchUp.reach(f.acked, a.now)
		}
		if l.counts(f) {
			f.catchUp.advanced = a.now
		}

		if l.key.InISR(f.node.id) || l.isFull(l.self) || l.isFull(f.node.id) {
			continue
		}

		// One below: a log that ends just where compaction stopped may have to be seeded.
		if needs := max(f.catchUp.at-1, 0); !a.elapsed(f.catchUp.advanced, l.timers.Hold) && needs < below {
			below, by = needs, f.node
		}
	}
	return below, by
}

// HoldBack is a partition whose compaction waits for a follower.
type HoldBack struct {
	TP   cluster.TP
	Node int32
}

// HoldBacks lists those among the partitions that the node leads, whether or not their topics are compacted. It does
// not wait for the manager's goroutine.
func (m *Manager) HoldBacks() (all []HoldBack) {
	for tp, l := range *m.leaders.Load() {
		if by := l.heldBy.Load(); by != nil {
			all = append(all, HoldBack{tp, by.id})
		}
	}
	return all
}
