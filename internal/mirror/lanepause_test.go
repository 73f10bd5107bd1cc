package mirror

import (
	"fmt"
	"testing"
	"time"

	"sekali/batch"
)

// Each busy topic costs the source one read of its settings in each turn of a lane.
func TestALaneRestsLongerForMoreBusyTopics(t *testing.T) {
	for busy, want := range map[int]time.Duration{0: 25, 1: 25, 4: 100, 10: 250, 100: 250} {
		var all []delivery
		for i := range 300 { // three partitions of each of 100 topics
			d := delivery{feed: &feed{part: new(partition)}}
			if d.id.Topic = fmt.Sprint(i / 3); i/3 < busy {
				d.fetched.Last = batch.View{}
			}
			all = append(all, d)
		}
		if got := pause(time.Second, all); got != want*time.Millisecond {
			t.Errorf("%d busy topics: %v, want %d ms", busy, got, want)
		}
	}
}
