package cluster

import (
	"testing"

	"sekali/internal/cluster/peer"
)

// crashed has the topic "t" at the latest feature level, and these nodes restarted.
func crashed(t *testing.T, ids ...int32) *fixture {
	f := newFixture(t)
	f.converge()
	f.create("t", 1, 3)
	for _, id := range ids {
		f.restart(id)
	}
	return f
}

func TestReporterThatDiesHoldsUpNoElection(t *testing.T) {
	f, ps := crashed(t, 1, 2, 3), new(positions)
	for id, end := range map[int32]int64{1: 9, 2: 7, 3: 8} {
		ps.add(0, id, []peer.Position{{TP: first, Rev: int64(f.p().Rev), NodeEpoch: f.v.Node(id).Epoch, End: end}})
	}
	f.down(1)
	equal(t, "elections while it may come", len(ps.elections(f.v, f.policy, 0, 0)), 0)
	f.must(ps.elections(f.v, f.policy, stragglerWait, 0)...)
	equal(t, "leader", f.p().Leader, 3)
	equal(t, "unproven", f.v.Unproven(f.p()), []int32{2})
}

func TestUnableLeaderLeavesUnprovenMembersToAComparison(t *testing.T) {
	f := crashed(t, 2, 3)
	wantErr(t, "resignation", f.resign(1, Unable), nil)
	f.converge()
	equal(t, "partition", describe(f.p()), "leader -1 epoch 2 isr [1 2 3]")
	equal(t, "compares", f.v.Compares(f.p()), true)
}

func TestISRDoesNotShrinkToANodeThatOnlySeemsLive(t *testing.T) {
	f := crashed(t, 2)
	f.must(fence(f.v, 2, 1)...)
	f.converge()
	equal(t, "ISR", f.p().ISR, []int32{1, 2, 3})
}

func TestWaitDoesNotEndAgainstEvidence(t *testing.T) {
	for high, elections := range map[int64]int{7: 1, 8: 0} {
		f, ps := crashed(t), new(positions)
		for id := int32(1); id <= 3; id++ {
			r := f.record("old")
			r.Boot, r.ResumeMs = "another", 1000
			f.must(register(f.v, id, r, false))
			f.up(id)
		}
		for id, at := range map[int32]peer.Position{1: {End: 7}, 2: {End: 7}, 3: {End: 9, High: high}} {
			at.TP, at.Rev, at.NodeEpoch, at.MeetsReceipt = first, int64(f.p().Rev), f.v.Node(id).Epoch, true
			ps.add(0, id, []peer.Position{at})
		}
		f.down(3)
		ps.observe(f.v, 0)
		equal(t, "elections", len(ps.elections(f.v, f.policy, 2*stragglerWait, 0)), elections)
	}
}
