package replica

import (
	"math"
	"slices"
	"testing"
	"time"

	"sekali/internal/cluster/peer"
	"sekali/internal/storage/plog"
)

func TestOnlyAFollowerThatAdvancesHoldsCompactionBack(t *testing.T) {
	b := newBench(1, 2)
	b.write(100, 2)
	for at := int64(8); at < 12; at++ {
		b.ack(3, at)
		b.wait(b.timers.Hold - 1)
		equal(t, "hold while it advances", b.last.hold, at-1)
	}

	for range 3 {
		b.join(3)
		b.ack(3, 11)
		b.wait(time.Second)
	}
	equal(t, "hold after new sessions at the same offset", b.last.hold, math.MaxInt64)

	b.ack(3, 12)
	equal(t, "hold when it goes on", b.last.hold, 11)
}

// compactedBelow writes a few segments with one key, lets the leader compact, and returns how far that has come.
func (w *world) compactedBelow() int64 {
	for range 5 {
		w.produce(1, slices.Repeat([]string{"filler"}, 20)...)
		w.sleep(5 * time.Second)
		w.nodes[1].store.CleanDirtiest()
	}
	return plog.CompactedBelow(w.log(1, w.tp))
}

func TestNoFollowerHoldsCompactionBackOnAFullDisk(t *testing.T) {
	for name, full := range map[string]int32{"its own": 3, "the leader's": 1} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.segments(1024, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0")
				w.produce(1, "k")
				w.kill(3)
				leader := w.nodes[1].m
				equal(t, "compacted while there is space", w.compactedBelow(), 0)
				equal(t, "reported", slices.Contains(leader.HoldBacks(), HoldBack{w.tp, 3}), true)

				leader.DiskFull(full, true)
				equal(t, "compacted on a full disk", w.compactedBelow() > 100, true)
				equal(t, "reported on a full disk", leader.HoldBacks(), nil)

				leader.DiskFull(full, false)
				w.start(3)
				w.converge()
				equal(t, "seeds", w.total(seeds), 1)
			})
		})
	}
}

func TestAnImageThatIsNotAcknowledgedEnds(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.outrunNode3()
		w.start(3)
		w.awaitImageBytes(1 << 20)

		// As if its disk hung, node 3 neither acknowledges nor gives up.
		w.net.Filter(func(from, _ int32, m peer.Message) time.Duration {
			if _, is := m.(*peer.Replication); is && from == 3 {
				return time.Minute
			}
			return 0
		})
		w.sleep(30 * time.Second)

		leader, images := w.nodes[1].m, make(chan int)
		leader.call(func() { images <- len(leader.link(3).images) })
		equal(t, "images", <-images, 0)

		w.net.Filter(nil)
		w.sleep(time.Minute)
	}, slowImages, func(c *Config) { c.Timers.Hold = 20 * time.Second })
}
