package broker

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster/status"
)

// Nodes that have had a wrong clock from their first start know of no step. Only their heartbeats can tell.
func TestNoNodeTakesAnothersDatesForOld(t *testing.T) {
	t.Parallel()
	const month = 30 * 24 * time.Hour
	var shifts [4]atomic.Int64
	shifts[2].Store(month.Milliseconds())
	shifts[3].Store(-month.Milliseconds())
	c := startTrio(t, func(c *Config) { c.Store.Clock = jumpingClock{clock.Real(), &shifts[c.Cluster.NodeID]} })
	awaitFindings := func(want int) {
		for id := int32(1); id <= 3; id++ {
			eventually(t, "the findings about clocks", func() bool {
				return want == len(slices.DeleteFunc(c.node(id).core.Findings(), func(f status.Finding) bool {
					return f.Kind != "clock" || f.Resolved
				}))
			})
		}
	}
	awaitFindings(2)
	var dates []int64
	for id := 1; id <= 3; id++ {
		dates = append(dates, clock.Real().Wall()+shifts[id].Swap(0))
	}
	awaitFindings(0)
	for id := int32(1); id <= 3; id++ {
		for i, date := range dates {
			if age := clock.Millis(c.node(id).store.Timekeeper().Calm().Age(date)); age > time.Hour {
				t.Errorf("node %d takes a date of node %d for %v old", id, i+1, age)
			}
		}
	}
}
