package cluster

import (
	"testing"

	"sekali/internal/cluster/peer"
)

func TestOutsiderMustHoldTheMembersLog(t *testing.T) {
	member := peer.Position{End: 110, LastEpoch: 5}
	log := func(high, lastBase int64, first int32, until int64) peer.Position {
		return peer.Position{End: 200, LastEpoch: 6, High: high, LastBase: lastBase,
			Epochs: []peer.EpochEnd{{Epoch: first, End: until}, {Epoch: 6, End: 200}}}
	}
	equal(t, "a later epoch follows", extends(log(90, 190, 5, 110), member), true)
	equal(t, "committed beyond the member", extends(log(150, 190, 6, 200), member), true)
	equal(t, "a fork", extends(log(90, 190, 5, 100), member), false)
	equal(t, "without the member's epoch", extends(log(90, 190, 4, 100), member), false)
	equal(t, "only the last batch says so", extends(log(90, 100, 5, 200), member), false)
	equal(t, "the same", extends(member, member), false)
}

func TestDoubtfulOutsiderIsLeftToTheOperator(t *testing.T) {
	for name, outsider := range map[string]peer.Position{
		"damaged":                {Start: 2, End: 9, High: 9, Faulty: true},
		"with a truncated tail":  {Start: 2, End: 9, High: 9, Surplus: true},
		"with deleted records":   {End: 9, High: 9},
		"older than the history": {Start: 2, End: 2, LastEpoch: -1, High: 9, Surplus: true},
	} {
		f, ps := crashed(t), new(positions)
		f.must(f.propose(1, 2))
		f.restart(1)
		f.restart(2)
		elections := func() []*change {
			member := peer.Position{Start: 2, End: 7, Shortened: true}
			for id, at := range map[int32]peer.Position{1: member, 2: member, 3: outsider} {
				at.TP, at.Rev, at.NodeEpoch = first, int64(f.p().Rev), f.v.Node(id).Epoch
				ps.add(0, id, []peer.Position{at})
			}
			return ps.elections(f.v, f.policy, stragglerWait, 0)
		}
		f.must(elections()...)
		equal(t, name+": leader, ahead", []int32{f.p().Leader, f.p().Ahead()}, []int32{NoNode, 3})
		equal(t, name+": further writes", len(elections()), 0)
		wantErr(t, name, f.granted(ps.force(f.v, f.p())), nil)
		equal(t, name+": leader, ahead", []int32{f.p().Leader, f.p().Ahead()}, []int32{3, NoNode})
		equal(t, name+": unclean", f.p().Recovering, true)
	}
}
