package plog

import (
	"math"
	"testing"
	"time"
)

// slowAnnouncement lets a test act while a deletion is announced.
type slowAnnouncement struct {
	Events
	meanwhile func()
}

func (a slowAnnouncement) Deleting(*Log, int64) { a.meanwhile() }

func TestRetentionObeysWhatIsOrderedDuringItsAnnouncement(t *testing.T) {
	for _, order := range []string{"nothing", "a hold", "a longer retention"} {
		var r *rig
		permitted := int64(math.MaxInt64)
		meanwhile := func() {
			switch order {
			case "a hold":
				permitted = 0
			case "a longer retention":
				r.o.Config.RetainMs = -1
				r.log.Configure(r.o.Config)
			}
		}

		r = newRig(t, smallSegments, func(o *Options) {
			o.Config.RetainMs = 60_000
			o.Events = slowAnnouncement{o.Events, meanwhile}
			o.Hold = func([]int64) int64 { return permitted }
		})
		r.putPlain(20)
		r.clk.Advance(time.Hour)
		r.ticks(4)

		if start := r.log.Offsets().Start; (start > 0) != (order == "nothing") {
			t.Errorf("after %s was ordered, the log starts at %d", order, start)
		}
	}
}
