package plog

import (
	"math"
	"testing"
	"testing/synctest"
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

// A simulated clock would stand still, and the test hang, if the log made others wait for a sync.Mutex.
func TestTimePassesWhileOthersWaitForAnAnnouncement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r *rig
		waited := make(chan time.Duration, 2)
		announced := false
		meanwhile := func() {
			announced = true
			began := time.Now()
			for range cap(waited) {
				go func() {
					_ = r.log.Close()
					waited <- time.Since(began)
				}()
			}
			time.Sleep(time.Second)
		}

		r = newRig(t, smallSegments, func(o *Options) {
			o.Config.RetainMs = 60_000
			o.Events = slowAnnouncement{o.Events, meanwhile}
		})
		r.putPlain(20)
		r.clk.Advance(time.Hour)

		// A commit round must not run beside Close, so none follows the tick that announces.
		for range 4 {
			r.log.Tick(r.clk.Wall())
			if announced {
				break
			}

			if err := r.sync(); err != nil {
				t.Fatal(err)
			}
			r.clk.Advance(time.Second)
		}

		for range cap(waited) {
			if got := <-waited; got != time.Second {
				t.Errorf("Close has waited for %v", got)
			}
		}
	})
}
