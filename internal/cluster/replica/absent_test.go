package replica

import (
	"testing"
	"time"

	"sekali/internal/cluster"
)

func (n *node) outOfSync() int { return n.OutOfSync(n.view.Load()) }

func (n *node) absences() []cluster.Absence { return n.WentOnWithout(n.view.Load()) }

func TestPartOfTheWaitBeforeTheStartCounts(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.resuming(time.Minute, time.Minute, time.Minute)
		w.crashAll()
		clear(w.receipts[:])
		w.missing = map[int32]time.Duration{3: 40 * time.Second}
		w.start(1)
		w.start(2)

		w.sleep(19 * time.Second)
		equal(t, "leader before the wait is over", w.key().Leader, cluster.NoNode)
		w.sleep(5 * time.Second)
		equal(t, "resumed", w.key().Leader != cluster.NoNode, true)
	}, healing)
}

func TestGoingOnWithoutANodeIsReported(t *testing.T) {
	for name, end := range map[string]func(*world, *node){
		"until it is back": func(w *world, _ *node) { w.start(3) },
		"until it is given up": func(w *world, n *node) {
			equal(w.t, "giving up", n.GiveUpNode(w.t.Context(), 3), nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.resuming(time.Minute, time.Minute, time.Minute)
				w.crashAll()
				clear(w.receipts[:])
				w.start(2)
				n := w.start(1)
				w.sleep(30 * time.Second)
				equal(t, "during the wait", len(n.absences()), 0)

				w.sleep(time.Minute)
				equal(t, "after the wait", n.absences(), []cluster.Absence{{Node: 3, Partitions: 2}})

				end(w, n)
				w.sleep(10 * time.Second)
				equal(t, "at the end", len(n.absences()), 0)
			}, healing)
		})
	}
}

func TestReplicaThatWaitsForAnotherNodeIsNotOutOfSync(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.resuming(0, 0, 0)
		w.crashAll()
		clear(w.receipts[:])
		first, second := w.start(1), w.start(2)
		w.sleep(10 * time.Second)

		equal(t, "leader", w.key().Leader, cluster.NoNode)
		equal(t, "out of sync", []int{first.outOfSync(), second.outOfSync()}, []int{0, 0})
	}, healing)
}
