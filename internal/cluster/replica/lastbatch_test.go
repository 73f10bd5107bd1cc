package replica

import (
	"fmt"
	"testing"
	"time"

	"sekali/internal/cluster/peer"
	"sekali/internal/storage/plog"
)

func TestFlippedEpochDoesNotPassThePrefixTest(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1 << 20)
		w.numbered(2)
		old := w.key().LeaderEpoch
		w.isolate(1)
		w.send(1, "uncommitted")
		w.sleep(100 * ms)
		w.kill(1)
		w.heal()
		w.awaitLeader(2)
		w.produce(2, "committed")
		w.sleep(time.Second)
		w.flip(1, 2, inEpoch, byte(old^w.log(2, w.tp).EpochAt(2)))
		w.refill()
		equal(t, "batches", w.batches(1, w.tp), w.batches(2, w.tp))
	}, healing)
}

func TestPrefixTestComparesTheLastBatch(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1 << 20)
		w.numbered(3)
		epoch := w.key().LeaderEpoch
		bare := peer.Follow{Epoch: epoch, End: 3, LastEpoch: epoch}
		same := withLastBatch(w.log(2, w.tp), bare)
		other, retried := same, same
		other.LastCRC++
		retried.PriorEpoch--
		check := func(what string, req peer.Follow, want plog.Prefix) {
			got, err := checkPrefix(w.log(1, w.tp), req)
			ok(t, err)
			equal(t, what, got, want)
		}
		cut := plog.Prefix{Diverged: true, Epoch: epoch, End: 2}
		check("no description", bare, plog.Prefix{})
		check("the same batch", same, plog.Prefix{})
		check("another batch", other, cut)
		check("the same batch after another", retried, cut)
		shifted := same
		shifted.LastSpan++
		check("other offsets", shifted, plog.Prefix{Diverged: true, Epoch: epoch, End: 1})
		w.flip(1, 2, inCRC, 1)
		check("damage at the leader", same, plog.Prefix{})
		w.flip(1, 2, inCRC, 1)
	}, healing)
}

func TestRaisedEpochLosesTheComparison(t *testing.T) {
	for _, markAge := range []time.Duration{0, 3 * time.Second} {
		for _, first := range [][]int32{{1, 2, 3}, {1, 2}, {1, 3}} {
			t.Run(fmt.Sprint(markAge, first), func(t *testing.T) {
				inWorld(t, func(t *testing.T, w *world) {
					w.segments(1 << 20)
					w.numbered(3)
					right := w.key().LeaderEpoch
					w.moveTo(2)
					bits := byte(right ^ w.key().LeaderEpoch)
					w.sleep(markAge)
					w.crashAll()
					w.flip(1, 2, inEpoch, bits)
					w.resumeWith(first...)
					for id := int32(1); id <= 3; id++ {
						equal(t, "epoch", w.log(id, w.tp).EpochAt(2), right)
					}
				}, healing)
			})
		}
	}
}

func TestLoweredEpochStopsNoCopy(t *testing.T) {
	for _, first := range [][]int32{{1, 2, 3}, {1, 2}} {
		inWorld(t, func(t *testing.T, w *world) {
			w.segments(1 << 20)
			w.numbered(2)
			old := w.key().LeaderEpoch
			w.moveTo(2)
			w.numbered(1)
			bits := byte(old ^ w.key().LeaderEpoch)
			w.sleep(3 * time.Second)
			w.crashAll()
			w.flip(1, 2, inEpoch, bits)
			w.resumeWith(first...)
			equal(t, "batches", len(w.batches(1, w.tp)), 5)
		}, healing)
	}
}
