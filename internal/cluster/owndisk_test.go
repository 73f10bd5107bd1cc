package cluster

import (
	"testing"
	"time"
)

func (w *world) fill(full bool, ids ...int32) {
	for _, id := range ids {
		w.nodes[id].full.Store(full)
	}
	w.sleep(time.Second)
}

// freeze makes flushes hang, and waits until the nodes can have judged that.
func (w *world) freeze(ids ...int32) {
	for _, id := range ids {
		w.nodes[id].frozen.Store(true)
	}
	w.flushes(5, 5, 5)
	w.sleep(3 * time.Second)
}

func TestFullNodeLeadsNothingUntilItHasSpace(t *testing.T) {
	inWorld(t, func(w *world) {
		w.create("t", 3)
		for range 3 {
			w.fill(true, 1)
			equal(w.t, "partitions of the full node", w.ledBy(1), 0)
			w.sleep(time.Second)
			w.wantDemoted(FullDisk, "", "")

			w.admit(1)
			for p := range w.view().Partitions() {
				if p.Replicas[0] == 1 {
					wantErr(w.t, "an election on request", w.nodes[2].Elect(w.t.Context(), []TP{p.TP}, false)[0], ErrNoCandidate)
				}
			}
			for range 6 { // past a regular round of elections
				w.wantNoWrites()
			}

			w.fill(false, 1)
			w.wantDemoted("", "", "")
			w.sleep(settleTime + 2*time.Second)
			equal(w.t, "partitions afterwards", w.ledBy(1), 1)
		}
	})
}

func TestLeadersStayWhereAllDisksAreFull(t *testing.T) {
	inWorld(t, func(w *world) {
		w.create("t", 3)
		w.fill(true, 1)
		w.fill(true, 2)
		w.fill(true, 3)
		w.sleep(10 * time.Second)
		w.wantDemoted(FullDisk, FullDisk, "")
		w.wantNoWrites()

		w.fill(false, 1)
		w.admit(1)
		w.sleep(10 * time.Second)
		w.wantDemoted("", FullDisk, FullDisk)
		equal(w.t, "partitions of the node with space", w.ledBy(1), 3)
		w.wantNoWrites()
	})
}

func TestRejectedWriteCountsAsAFullDiskForAWhile(t *testing.T) {
	inWorld(t, func(w *world) {
		w.nodes[1].WriteRejected()
		w.sleep(rejectionMemory - time.Second)
		w.wantDemoted(FullDisk, "", "")
		w.sleep(2 * time.Second)
		w.wantDemoted("", "", "")

		w.nodes[1].WriteRejected()
		w.fill(true, 1)
		w.fill(false, 1)
		equal(w.t, "after the measurement has found space", w.view().Demotion(1), "")
	})
}

// Node 1 is the controller and leads the metadata store.
func TestHungNodeIsDemotedAndSendsClientsAway(t *testing.T) {
	for name, cutOff := range map[string]bool{"with the store": false, "without it": true} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.create("t", 3)
				hung := w.nodes[1]
				hung.cutOff.Store(cutOff)
				w.freeze(1)
				equal(t, "the mark", w.view().Demotion(1), SlowDisk)
				equal(t, "its partitions", w.ledBy(1), 0)
				equal(t, "hung and outdated", hung.Hung() && hung.Outdated(), true)
				w.sleep(10 * time.Second)
				w.wantNoWrites()

				hung.frozen.Store(false)
				hung.cutOff.Store(false)
				w.sleep(time.Second)
				equal(t, "hung or outdated after the thaw", hung.Hung() || hung.Outdated(), false)
				w.sleep(probationMin + 2*time.Second)
				w.wantDemoted("", "", "")
			})
		})
	}
}

func TestClientsStayWhereAllDisksHang(t *testing.T) {
	inWorld(t, func(w *world) {
		w.create("t", 3)
		w.freeze(1, 2, 3)
		w.wantNoWrites()
		w.wantDemoted("", "", "")
		for _, n := range w.nodes {
			equal(w.t, "outdated", n.Outdated(), false)
		}
	})
}

// hangs does what the replicas of these nodes do for as long as a write exceeds the limit.
func (w *world) hangs(d time.Duration, ids ...int32) {
	for range d / (100 * time.Millisecond) {
		for _, id := range ids {
			w.nodes[id].SuspectDisks()
			w.nodes[id].WriteHangs()
		}
		w.sleep(100 * time.Millisecond)
	}
}

func TestAStallOfAllDisksDemotesNobody(t *testing.T) {
	for name, stall := range map[string]func(*world){
		"that ends for all at once":           func(w *world) { w.freeze(1, 2, 3); w.hangs(2*time.Second, 1, 2, 3) },
		"that one node notices before others": func(w *world) { w.hangs(4*time.Second, 1) },
		"that ends later for one": func(w *world) {
			w.freeze(1, 2, 3)
			w.nodes[2].frozen.Store(false)
			w.nodes[3].frozen.Store(false)
			w.hangs(time.Second, 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.create("t", 3)
				w.sleep(10 * time.Second)
				rev := w.view().Rev()
				for _, n := range w.nodes {
					n.frozen.Store(true)
				}

				stall(w)
				for _, n := range w.nodes {
					n.frozen.Store(false)
				}
				w.sleep(5 * time.Second)
				equal(t, "revision", w.view().Rev(), rev)
			})
		})
	}
}

func TestAWriteThatHangsOnOneDiskDemotesItsNode(t *testing.T) {
	inWorld(t, func(w *world) {
		w.hangs(1500*time.Millisecond, 1)
		equal(t, "the mark", w.view().Demotion(1), SlowDisk)
	})
}

func TestDisksThatFillTogetherDemoteNobody(t *testing.T) {
	inWorld(t, func(w *world) {
		w.create("t", 3)
		w.sleep(10 * time.Second)
		rev := w.view().Rev()
		nearly := func(is bool, ids ...int32) {
			for _, id := range ids {
				w.nodes[id].nearly.Store(is)
			}
			w.sleep(time.Second)
		}

		// They reach the limit one after the other, and retention frees them in the same way.
		for range 3 {
			nearly(true, 1, 2, 3)
			for id := int32(1); id <= 3; id++ {
				w.fill(true, id)
			}
			for id := int32(1); id <= 3; id++ {
				w.nodes[id].full.Store(false)
				nearly(false, id)
			}
		}
		equal(t, "revision", w.view().Rev(), rev)

		w.fill(true, 1)
		w.sleep(roomFor)
		w.wantDemoted(FullDisk, "", "")
	})
}
