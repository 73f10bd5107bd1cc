package broker

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/clock"
	"sekali/internal/cluster/status"
)

const aMonth = 30 * 24 * time.Hour

func openClockFindings(n *node) int {
	other := func(f status.Finding) bool { return f.Kind != "clock" || f.Resolved }
	return len(slices.DeleteFunc(n.core.Findings(), other))
}

// Nodes that have had a wrong clock from their first start know of no step. Only their heartbeats can tell.
func TestNoNodeTakesAnothersDatesForOld(t *testing.T) {
	inBubble(t, testNoNodeTakesAnothersDatesForOld)
}

func testNoNodeTakesAnothersDatesForOld(t *testing.T) {
	var shifts [4]atomic.Int64
	shifts[2].Store(aMonth.Milliseconds())
	shifts[3].Store(-aMonth.Milliseconds())
	c := startTrio(t, func(c *Config) { c.Clock = jumpingClock{clock.Real(), &shifts[c.Cluster.NodeID]} })
	awaitFindings := func(want int) {
		for id := int32(1); id <= 3; id++ {
			eventually(t, "the findings about clocks", func() bool { return openClockFindings(c.node(id)) == want })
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

func TestTheTierKeepsABackfillThroughAStepOfTheClock(t *testing.T) {
	t.Parallel()
	var shift atomic.Int64 // the records, which have the true time, are a month old on arrival
	shift.Store(aMonth.Milliseconds())
	n := startNode(t, tiersTo(t, newBucket()), func(c *Config) { c.Clock = jumpingClock{clock.Real(), &shift} })
	n.topic("t", 1, tieredTopic("retention.ms", "7d"))
	p := tieredAt(n.node)
	p.write(0, 20)
	p.awaitMoved(20)
	shift.Add(aMonth.Milliseconds())
	eventually(t, "retention to wait", func() bool { return openClockFindings(n.node) == 1 })
	p.wantRecords(0, 20)

	if code := alterOn(n.node, kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "1"); code != 0 {
		t.Fatalf("shortening the retention: code %d", code)
	}
	eventually(t, "the records to expire", func() bool { return p.listed(-2).Offset == 20 })
}

func TestHeartbeatsNameTheLineByWhichDowntimeIsConfirmed(t *testing.T) {
	inBubble(t, testHeartbeatsNameTheLineByWhichDowntimeIsConfirmed)
}

func testHeartbeatsNameTheLineByWhichDowntimeIsConfirmed(t *testing.T) {
	c := startTrio(t, nil)
	eventually(t, "node 2 to be a witness of node 1", func() bool {
		h, _ := c.node(1).store.Timekeeper().Calm().History()
		return h.Witnesses[2].Seen == c.node(2).store.Timekeeper().Calm().Reading().Seen
	})
}
