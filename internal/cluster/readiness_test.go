package cluster

import (
	"slices"
	"testing"

	"sekali/internal/cluster/peer"
)

func TestOfflinePartitionCountsAgainstTheNodesThatHoldItUp(t *testing.T) {
	for name, c := range map[string]struct {
		down, silent, closed []int32
		ahead                bool
		want                 []int32
	}{
		"the election is imminent": {want: []int32{1, 2, 3}},
		"a node is down":           {down: []int32{3}, silent: []int32{3}},
		"one has yet to report":    {silent: []int32{2}, want: []int32{2}},
		"none has reported":        {silent: []int32{1, 2, 3}, want: []int32{1, 2, 3}},
		"two copies do not open":   {closed: []int32{2, 3}, want: []int32{2, 3}},
		"no copy opens":            {closed: []int32{1, 2, 3}, want: []int32{1}},
		"a stale one is ahead":     {ahead: true, want: []int32{3}},
	} {
		f := crashed(t, 1, 2, 3)
		f.down(c.down...)
		if c.ahead {
			e := f.v.edit(f.p())
			e.ISR = []int32{1, 2}
			f.must(e.leaveToOperator(3))
		}

		a := new(Agent)
		for _, id := range without(f.p().Replicas, c.silent) {
			a.positions.add(0, id, []peer.Position{
				{TP: first, Rev: int64(f.p().Rev), NodeEpoch: f.v.Node(id).Epoch, Closed: slices.Contains(c.closed, id)},
			})
		}

		var unready []int32
		for _, id := range without([]int32{1, 2, 3}, c.down) {
			a.cfg.ID = id
			if a.OutOfSync(f.v) > 0 {
				unready = append(unready, id)
			}
		}
		equal(t, name, unready, c.want)
	}
}

func TestRestartedReplicaOfALedPartitionIsOutOfSync(t *testing.T) {
	f := crashed(t, 2)
	f.down(3)
	a := new(Agent)
	a.cfg.ID = 2
	equal(t, "out of sync", a.OutOfSync(f.v), 1)
}
