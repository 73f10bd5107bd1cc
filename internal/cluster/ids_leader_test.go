package cluster

import "testing"

// reportIDs changes the list of one partition of "t", which counts for all three.
func (f *fixture) reportIDs(lacks bool, nodes ...int32) {
	for _, id := range nodes {
		f.must(reportIDs(f.v, TP{Topic: idOf("t"), Partition: 1}, id, lacks))
	}
}

func (f *fixture) handOverForIDs() error {
	return f.granted(resign(f.v, f.p(), f.p().Leader, f.p().LeaderEpoch, NoIDs))
}

func TestAFailoverPassesOverAReplicaThatLacksIDs(t *testing.T) {
	f := idFixture(t, 3)
	f.reportIDs(true, 2)
	f.must(fence(f.v, 2, 1)...)
	equal(t, "leaders", f.idLeaders(), "3 3 3")

	f.must(fence(f.v, 2, 3)...)
	equal(t, "when no other is left", f.idLeaders(), "2 2 2")
}

func TestWhileAllReplicasLackIDsTheLeaderStays(t *testing.T) {
	f := idFixture(t, 3)
	f.reportIDs(true, 1, 2, 3)
	equal(t, "all rebuild", f.handOverForIDs(), ErrNoCandidate)

	f.reportIDs(false, 3)
	equal(t, "one is done", f.handOverForIDs(), nil)
	equal(t, "leaders", f.idLeaders(), "3 3 3")
	equal(t, "the preferred leader rebuilds", f.granted(f.v.decide(f.p().TP, prefer)), ErrNoCandidate)

	f.reportIDs(false, 1)
	equal(t, "the preferred leader is done", f.granted(f.v.decide(f.p().TP, prefer)), nil)
	equal(t, "leaders", f.idLeaders(), "1 1 1")
}
