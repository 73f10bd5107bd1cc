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
