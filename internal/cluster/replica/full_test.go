package replica

import (
	"testing"
	"time"

	"sekali/internal/cluster"
)

// tellFull does what the nodes' heartbeats do.
func (w *world) tellFull(full bool, ids ...int32) {
	for to := int32(1); to <= 3; to++ {
		for _, id := range ids {
			w.nodes[to].m.DiskFull(id, full)
		}
	}
	w.sleep(ms)
}

func TestLeaderKnowsOfFullFollowers(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.produce(1, "a")
		l := w.nodes[1].m.Leader(w.tp)
		w.tellFull(true, 2)
		equal(t, "with one full follower", l.FollowersFull(), false)
		w.tellFull(true, 3)
		equal(t, "with two", l.FollowersFull(), true)
		w.tellFull(false, 2)
		equal(t, "when one has space again", l.FollowersFull(), false)
	})
}

func TestLeadershipDoesNotCircleAmongFullDisks(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.produce(1, "a")
		w.tellFull(true, 1, 2, 3)
		before := w.key().LeaderEpoch
		for range 60 {
			m := w.nodes[w.key().Leader].m
			m.call(func() { m.resignFrom(m.partitions[w.tp], cluster.Unable, "its log does not open") })
			w.sleep(time.Second)
		}
		if n := w.key().LeaderEpoch - before; n < 1 || n > 9 {
			t.Errorf("%d elections in a minute, want at most three for each node", n)
		}
	})
}

func TestLeadershipDoesNotCircleAmongFailedDisks(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.produce(1, "a")
		before := w.key().LeaderEpoch
		for range 200 {
			m := w.nodes[w.key().Leader].m
			m.call(func() { m.resignFrom(m.partitions[w.tp], cluster.Unable, "its log does not open") })
			w.sleep(10 * time.Millisecond)
		}
		if n := w.key().LeaderEpoch - before; n < 3 || n > 15 {
			t.Errorf("%d elections in two seconds, want at most five for each node", n)
		}
	})
}
