package replica

import (
	"fmt"
	"testing"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
	"sekali/internal/vfs"
)

// awaitThird starts the nodes 1 and 2, which must wait for node 3, also after another start.
func (w *world) awaitThird() {
	w.t.Helper()
	for range 2 {
		w.crashAll()
		w.start(1)
		w.start(2)
		w.sleep(20 * time.Second)
		equal(w.t, "leader", w.key().Leader, cluster.NoNode)
		equal(w.t, "awaited", w.view().Awaited(w.key()), []int32{3})
	}
}

func TestDisksThatIgnoredFlushesWaitForTheThird(t *testing.T) {
	for _, returns := range []bool{true, false} {
		inWorld(t, func(t *testing.T, w *world) {
			w.produce(1, "a")
			first := w.snapshot(1)
			w.produce(1, "b")
			second := w.snapshot(2)
			w.produce(1, "c")
			w.restore(1, first)
			w.disks[2] = second
			clear(w.receipts[:])
			if w.awaitThird(); returns {
				w.start(3)
				w.awaitLeader(3)
				return
			}
			ok(t, w.nodes[1].Elect(t.Context(), []TP{w.tp}, true)[0])
			w.awaitLeader(2)
			equal(t, "unclean elections", w.nodes[1].Stats().UncleanElections, 1)
			delete(w.acked[w.tp], 2)
		})
	}
}

func TestProofEndsTheSuspicionOfAPowerCut(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1 << 20)
		w.crashAll()
		clear(w.receipts[:])
		w.refill()
		w.crashAll()
		w.receipts[1] = nil
		w.resumeWith(1, 2)
	}, healing)
}

func TestZeroedBatchesWaitForTheThird(t *testing.T) {
	for _, zeroed := range [][3][]int64{{{2}, {2}, nil}, {{1}, {1}, {2}}, {{1}, {1, 2}, {3}}} {
		t.Run(fmt.Sprint(zeroed), func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.segments(1 << 20)
				w.recent(4)
				w.crashAll()
				for i, offsets := range zeroed {
					for n := range offsets {
						w.blank(int32(i+1), offsets[len(offsets)-1-n])
					}
				}
				w.awaitThird()
				w.refill()
				equal(t, "batches, cuts", []int{len(w.batches(1, w.tp)), w.findings(status.KindDiscarded)}, []int{4, 0})
			}, healing)
		})
	}
}

func TestTornLastBatchesWaitForTheThird(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(7000)
		w.recent(3)
		w.crashAll()
		w.resizeFirstSegment(1, -1000)
		w.resizeFirstSegment(2, -500)
		w.awaitThird()
	}, healing)
}

func TestWriteThatIsTornOnAllMembersIsCut(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1 << 20)
		w.recent(4)
		w.crashAll()
		for id := int32(1); id <= 3; id++ {
			w.blank(id, 2)
		}
		delete(w.acked[w.tp], 2)
		delete(w.acked[w.tp], 3)
		w.refill()
		equal(t, "batches, cuts", []int{len(w.batches(1, w.tp)), w.findings(status.KindDiscarded)}, []int{2, 3})
	}, healing)
}

// Node 2 cuts its torn end only after it has healed earlier damage, or completes it from node 1.
func TestHealedCopyWithATornEndStaysSuspect(t *testing.T) {
	for _, committed := range []bool{false, true} {
		for _, missing := range []int{1000, 4000} {
			inWorld(t, func(t *testing.T, w *world) {
				w.segments(1 << 20)
				if w.numbered(1); committed {
					w.sleep(3 * time.Second)
				}
				w.recent(3)
				w.crashAll()
				w.resizeFirstSegment(1, -1000)
				w.resizeFirstSegment(2, -missing)
				w.flip(2, 0, inRecords, 1)
				w.awaitThird()
			}, healing)
		}
	}
}

func TestUncleanElectionComparesAClosedCopy(t *testing.T) {
	for _, automatic := range []bool{false, true} {
		inWorld(t, func(t *testing.T, w *world) {
			w.segments(1<<20, "unclean.leader.election.enable", fmt.Sprint(automatic))
			w.recent(1)
			old := w.snapshot(1)
			w.recent(3)
			w.restore(1, old)
			w.blank(2, 2)
			if clear(w.receipts[:]); automatic {
				w.start(1)
				w.start(2)
			} else {
				w.awaitThird()
				ok(t, w.nodes[1].Elect(t.Context(), []TP{w.tp}, true)[0])
			}
			w.awaitLeader(2)
			delete(w.acked[w.tp], 2)
			delete(w.acked[w.tp], 3)
		}, healing)
	}
}

func TestTornCopyIsNotElectedLastWithoutComparisons(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1 << 20)
		w.recent(2)
		w.crashAll()
		w.resizeFirstSegment(1, -1000)
		equal(t, "shortened", w.start(1).store.Shortened(), nil)
	})
}

func TestProofOfAnEarlierStartJustifiesNoCut(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1 << 20)
		w.recent(4)
		w.crashAll()
		w.blank(1, 1)
		w.blank(2, 1)
		w.start(1)
		w.sleep(100 * ms)
		second := w.start(2)
		second.cutOff.Store(true) // before it registers
		w.sleep(5 * time.Second)
		equal(t, "cuts", w.findings(status.KindDiscarded), 0)
		second.cutOff.Store(false)
	}, healing)
}

func TestSilentLossOnTwoRunningMachinesWaitsForTheThird(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.produce(1, "a")
		first, second := w.snapshot(1), w.snapshot(2)
		w.produce(1, "b")
		w.restore(1, first)
		w.disks[2] = second
		w.awaitThird()
		w.start(3)
		w.awaitLeader(3)
	})
}

// loseOnAllMembers stops all nodes, and leaves the second record only on node 3, which is out of the ISR.
func (w *world) loseOnAllMembers() {
	w.segments(1 << 20)
	w.recent(1)
	first, second := w.snapshot(1), w.snapshot(2)
	w.recent(1)
	w.kill(3)
	w.awaitISR(1, 2)
	w.restore(1, first)
	w.disks[2] = second
}

func TestFormerMemberServesWhatAllMembersLost(t *testing.T) {
	for _, rebooted := range []bool{false, true} {
		for _, sole := range []bool{false, true} {
			inWorld(t, func(t *testing.T, w *world) {
				w.loseOnAllMembers()
				if rebooted {
					clear(w.receipts[:])
				}
				if sole {
					w.disks[2] = vfs.NewMem()
				}
				w.awaitThird()
				w.start(3)
				w.awaitLeader(3)
			}, healing)
		}
	}
}

func TestOperatorGivesUpAFormerMember(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.loseOnAllMembers()
		w.awaitThird()
		ok(t, w.nodes[1].Elect(t.Context(), []TP{w.tp}, true)[0])
		w.awaitLeader(1)
		equal(t, "unclean elections", w.nodes[1].Stats().UncleanElections, 1)
		delete(w.acked[w.tp], 1)
	}, healing)
}

// The key lists a copy as damaged until its admission, also when it has been replaced since.
func TestRebuiltFormerMemberIsElected(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.loseOnAllMembers()
		w.start(3).Resign(w.tp, -1, cluster.Damaged, func(error) {})
		w.sleep(time.Second)
		w.start(1)
		w.start(2)
		w.awaitLeader(3)
	})
}

func TestWholeMembersNeedNoFormerOne(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.kill(3)
		w.awaitISR(1, 2)
		w.produce(1, "a")
		w.crashAll()
		w.resumeWith(1, 2)
	}, healing)
}

func TestUncleanElectionComparesTwoClosedCopies(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1 << 20)
		w.kill(3)
		w.awaitISR(1, 2)
		w.recent(4)
		w.crashAll()
		w.blank(1, 2)
		w.blank(2, 2)
		w.awaitThird()
		ok(t, w.nodes[1].Elect(t.Context(), []TP{w.tp}, true)[0])
		equal(t, "ISR", w.key().ISR, []int32{1, 2})
		w.awaitLeader(1)
		delete(w.acked[w.tp], 2)
		delete(w.acked[w.tp], 3)
	}, healing)
}

func TestForgottenDeletionWaitsForTheThird(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.produce(1, "a")
		w.produce(1, "b")
		first, second := w.snapshot(1), w.snapshot(2)
		w.deleteBefore(1, 1)
		w.sleep(time.Second)
		w.restore(1, first)
		w.disks[2] = second
		w.awaitThird()
		w.start(3)
		w.awaitLeader(3)
	})
}
