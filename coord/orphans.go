package coord

import (
	"cmp"
	"context"
	"slices"
)

// findOrphans takes the remaining time from the transactions whose producers ran in the node's last process, and so
// have ended with it. open are the open transactions of the partitions, some of which their ids have yet to register.
// Only before live.
func findOrphans(shards []*shard, open []OpenTxn) {
	writing := make(map[int64]bool, len(open))
	for _, o := range open {
		writing[o.PID] = true
	}

	for _, s := range shards {
		for _, e := range s.entries {
			if e.t.inProcess && !e.t.isPrepared() && (e.t.state == Ongoing || writing[e.t.pid]) {
				e.t.orphaned = true
				s.orphans = append(s.orphans, e)
			}
		}

		slices.SortFunc(s.orphans, compareIDs) // the order of their aborts must not depend on a map
		for _, e := range s.orphans {
			if e.t.state == Ongoing {
				s.armRemaining(e, 0)
			}
		}
	}
}

func compareIDs(a, b *entry) int { return cmp.Compare(a.id, b.id) }

// EndOrphans aborts those transactions without waiting for the next Tick. It reports whether any of them has yet to
// end, and false if ctx ends first.
func (c *Coordinator) EndOrphans(ctx context.Context) (more bool) {
	shards := c.all()
	left, posted := make(chan int, len(shards)), 0
	for _, s := range shards {
		if s.post(func() { left <- s.endOrphans() }) {
			posted++
		}
	}

	for range posted {
		select {
		case n := <-left:
			more = more || n > 0
		case <-ctx.Done():
			return false
		}
	}
	return more
}

// endOrphans returns how many orphaned transactions are still open.
func (s *shard) endOrphans() int {
	s.orphans = slices.DeleteFunc(s.orphans, func(e *entry) bool {
		_, open := s.open[e]
		return !e.t.orphaned || (!open && e.held == 0)
	})

	if len(s.orphans) > 0 {
		s.tick()
	}
	return len(s.orphans)
}
