package replica

import (
	"slices"
	"testing"
	"time"
)

// lagOf returns what the leader says of one follower.
func (w *world) lagOf(id int32) Lag {
	w.t.Helper()
	leader := w.key().Leader
	w.awaitLeader(leader)

	lags := w.nodes[leader].m.Lags()
	return lags[slices.IndexFunc(lags, func(l Lag) bool { return l.TP == w.tp && l.Node == id })]
}

func TestARestartedLeaderDoesNotCountTheWholeLogAsLag(t *testing.T) {
	for _, stoppedBefore := range []bool{true, false} {
		inWorld(t, func(t *testing.T, w *world) {
			w.resuming(time.Minute, time.Minute, time.Minute)
			w.recent(4)
			if stoppedBefore {
				w.kill(3)
				w.awaitISR(1, 2)
			}
			w.crashAll()
			clear(w.receipts[:])
			w.wantResumption(true)

			w.produce(w.key().Leader, "without the third")
			equal(t, "lag", w.lagOf(3).Offsets, 1)

			w.refill()
			equal(t, "lag after its return", w.lagOf(3).Offsets, 0)
		}, healing)
	}
}
