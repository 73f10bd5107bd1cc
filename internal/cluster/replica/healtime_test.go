package replica

import (
	"fmt"
	"testing"
	"time"

	"sekali/internal/storage/store"
	"sekali/internal/testkit/slow"
)

// A start takes the last timestamps of a log from headers that it has not verified.
func TestHealingCorrectsTheLargestTimestamp(t *testing.T) {
	slow.Test(t)
	const inMaxTime = 35
	for _, at := range []int{inMaxTime, inMaxTime + 1} { // the sign makes it early, the next byte late
		for _, later := range []int{0, 30} { // batches before the healing; 30 seal the segment
			t.Run(fmt.Sprint(at, later), func(t *testing.T) {
				inWorld(t, func(t *testing.T, w *world) {
					w.segments(4096)
					w.numbered(3)
					w.sleep(time.Second)
					w.numbered(1)
					w.sleep(10 * time.Minute) // for a recovery point
					w.kill(3)
					w.flip(3, 3, at, 128)
					w.start(3)
					w.refill()
					w.numbered(later)
					w.scrub()
					w.until("the same largest timestamp", time.Minute, func() bool {
						return w.largestTime(3) == w.largestTime(1)
					})
					w.awaitHealed()
					equal(t, "seeds", w.total(seeds), 0)
				}, healing)
			})
		}
	}
}

func (w *world) largestTime(id int32) string {
	l, err := w.nodes[id].store.Partition(store.TP{Topic: "small"})
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(l.OffsetOfMaxTime())
}
