package cluster

import (
	"testing"
	"time"
)

// flushes sets the disks' times in milliseconds.
func (w *world) flushes(ms ...int64) {
	for i, took := range ms {
		w.nodes[int32(i+1)].flush.Store(took * int64(time.Millisecond))
	}
	w.nodes[2].SuspectDisks()
}

func (w *world) wantDemoted(want ...Demotion) {
	w.t.Helper()
	v := w.view()
	equal(w.t, "demotions", []Demotion{v.Demotion(1), v.Demotion(2), v.Demotion(3)}, want)
	equal(w.t, "the controller is demoted", v.demoted(v.Controller()), false)
	equal(w.t, "the store's leader is demoted", v.demoted(max(w.metaLeader.Load(), 1)), false)
}

func (w *world) wantNoWrites() {
	w.t.Helper()
	rev, moves := w.view().Rev(), w.metaMoves.Load()
	w.sleep(time.Minute)
	equal(w.t, "revision", w.view().Rev(), rev)
	equal(w.t, "moves of the store's leader", w.metaMoves.Load(), moves)
}

func (w *world) ledBy(id int32) (n int) {
	for p := range w.view().Partitions() {
		n += one(p.Leader == id)
	}
	return n
}

func TestSlowDiskLosesItsLeadershipsUntilItIsQuick(t *testing.T) {
	inWorld(t, func(w *world) {
		w.create("t", 3)
		for _, probation := range []time.Duration{probationMin, 2 * probationMin} {
			w.flushes(700, 5, 5)
			w.sleep(10 * time.Second)
			w.wantDemoted(SlowDisk, "", "")
			w.admit(1)
			w.wantNoWrites()
			equal(w.t, "partitions of the slow node", w.ledBy(1), 0)
			w.flushes(5, 5, 5)
			w.sleep(probation - time.Second)
			w.wantDemoted(SlowDisk, "", "")
			w.sleep(settleTime + 5*time.Second)
			w.wantDemoted("", "", "")
			equal(w.t, "partitions afterwards", w.ledBy(1), 1)
		}
	})
}

func TestOnlyALastingOutlierIsDemoted(t *testing.T) {
	inWorld(t, func(w *world) {
		w.create("t", 3)
		w.flushes(700, 5, 5)
		w.sleep(4 * time.Second)
		for _, ms := range [][]int64{{200, 5, 5}, {700, 700, 700}, {3000, 300, 300}, {300, 200, 200}, {700, 700, 5}} {
			w.flushes(ms...)
			w.wantNoWrites()
			w.wantDemoted("", "", "")
		}
	})
}

func TestOneEndOfABrokenLinkGivesWay(t *testing.T) {
	inWorld(t, func(w *world) {
		w.create("t", 3)
		w.metaLeader.Store(3)
		w.net.Cut(1, 3)
		w.sleep(3 * time.Second)
		w.wantDemoted(BrokenLink, "", "")
		equal(w.t, "the store's leader", w.metaLeader.Load(), 2)
		equal(w.t, "partitions of that end", w.ledBy(1), 0)
		w.wantNoWrites()

		w.flushes(5, 700, 5) // no node hears a majority with quick disks
		w.sleep(20 * time.Second)
		w.wantNoWrites()
		w.flushes(5, 5, 5)
		w.net.HealAll()
		w.sleep(probationMin + 3*time.Second)
		w.wantDemoted("", "", "")
		equal(w.t, "fences", w.fences(), 0)
	})
}

func TestSlowBridgeDoesNotGetTheStore(t *testing.T) {
	inWorld(t, func(w *world) {
		w.flushes(5, 700, 5)
		w.sleep(10 * time.Second)
		w.net.Cut(1, 3)
		w.sleep(3 * time.Second)
		w.wantDemoted("", SlowDisk, BrokenLink)
		w.wantNoWrites()
	})
}

func TestViewIsOutdatedOnlyIfALeadershipMayBeLost(t *testing.T) {
	inWorld(t, func(w *world) {
		w.create("t", 3)
		w.nodes[3].cutOff.Store(true)
		w.create("missed by node 3", 1)
		w.nodes[1].cutOff.Store(true)
		w.nodes[2].cutOff.Store(true)
		w.sleep(time.Minute)
		equal(w.t, "outdated while nobody has the store", w.nodes[3].Outdated(), false)
		w.nodes[1].cutOff.Store(false)
		w.nodes[2].cutOff.Store(false)
		for w.view().Live(3) {
			equal(w.t, "outdated before the fence", w.nodes[3].Outdated(), false)
			w.sleep(100 * time.Millisecond)
		}
		w.sleep(500 * time.Millisecond)
		equal(w.t, "outdated after the fence", w.nodes[3].Outdated(), true)
		w.nodes[3].cutOff.Store(false)
		w.sleep(time.Second)
		equal(w.t, "outdated with the store", w.nodes[3].Outdated(), false)
	})
}

func TestResignationInFavourOfASlowOrFullNodeStands(t *testing.T) {
	for _, why := range []Demotion{SlowDisk, FullDisk} {
		f := crashed(t)
		f.down(3)
		f.converge()
		f.must(demote(f.v, 1, f.v.Node(2), why)...)
		wantErr(t, "resignation", f.resign(1, Unable), nil)
		f.converge()
		equal(t, "leader", f.p().Leader, 2)
	}
}

// The controller elects for the partitions that do not fit into the transaction of the demotion.
func TestAmongDemotedNodesTheLatestGivesWay(t *testing.T) {
	f := crashed(t)
	f.must(demote(f.v, 1, f.v.Node(2), BrokenLink)...)
	f.must(demote(f.v, 1, f.v.Node(3), SlowDisk)...)
	f.converge()
	equal(t, "leader before", f.p().Leader, 1)

	f.must(demote(f.v, 2, f.v.Node(1), FullDisk)[0])
	f.converge()
	equal(t, "leader", f.p().Leader, 2)
}
