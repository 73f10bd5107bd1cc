package replica

import (
	"testing"
	"time"
)

// deleteAlone has node 1 delete three of five records without a word to its followers, and fail.
func (w *world) deleteAlone() {
	w.awaitLeader(1)
	for range 5 {
		w.produce(1, "payment")
	}
	w.sleep(time.Second)

	w.isolate(1)
	ok(w.t, w.log(1, w.tp).DeleteBefore(3))
	w.until("another leader", time.Minute, func() bool { return w.key().Leader > 1 })
}

func TestCopyThatHasDeletedMoreThanItsLeaderIsReplaced(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.deleteAlone()
		w.heal()
		w.awaitISR(1, 2, 3)
		equal(t, "the log start of the copy that was admitted", w.log(1, w.tp).Offsets().Start, 0)

		w.moveTo(1)
		w.converge()
		equal(t, "the batches under its lead", len(w.batches(1, w.tp)), 5)
	})
}

func TestMemberThatHasDeletedMoreIsReplacedOnceItCanBeSpared(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.deleteAlone()
		leader := w.key().Leader
		member := 5 - leader
		w.produce(leader, "payment")

		log := w.log(member, w.tp)
		log.FollowStart(w.key().LeaderEpoch, 2) // as if only this one had heard of the deletion
		ok(t, log.StoreStart())
		w.sleep(3 * headGrace)
		w.produce(leader, "payment")
		equal(t, "the seeds while the member is needed", w.nodes[member].m.Stats().Seeds, 0)

		w.heal()
		w.until("both copies are replaced", time.Minute, func() bool {
			return w.total(func(s Stats) int64 { return s.Seeds }) == 2
		})
		w.converge()
		equal(t, "the batches of the member", len(w.batches(member, w.tp)), 7)
	})
}

func TestMembersThatHaveDeletedMoreAreReplacedInTurn(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.awaitLeader(1)
		w.awaitISR(1, 2, 3)
		for range 5 {
			w.produce(1, "payment")
		}
		w.sleep(time.Second)

		for _, id := range []int32{2, 3} { // as if the leader alone had missed its predecessor's deletion
			log := w.log(id, w.tp)
			log.FollowStart(w.key().LeaderEpoch, 2)
			ok(t, log.StoreStart())
		}
		w.produce(1, "payment")

		seeds := func() int64 { return w.total(func(s Stats) int64 { return s.Seeds }) }
		smallest := 3
		for deadline := time.Now().Add(time.Minute); seeds() < 2 && time.Now().Before(deadline); {
			w.sleep(ms) // so small a copy is replaced within milliseconds
			smallest = min(smallest, len(w.key().ISR))
		}
		equal(t, "the smallest ISR", smallest, 2)
		equal(t, "the seeds", seeds(), 2)
	})
}
