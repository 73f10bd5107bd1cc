package status

import (
	"slices"
	"testing"
)

func TestMissingCopiesAreNamed(t *testing.T) {
	for name, c := range map[string]struct {
		change func(r *Report)
		health Health
		lines  []string
	}{
		"one replica": {func(r *Report) { r.Counts.OneReplica = 4 }, Healthy, []string{
			"4 of 6 partitions have one replica, and are lost with its disk: run `sekali cluster spread --replicas 3`"}},
		"a minimum of 1": {func(r *Report) { r.Counts.MinISROne = 2 }, Healthy, []string{
			"2 of 6 partitions have min.insync.replicas=1, and can acknowledge on one copy: remove that setting from " +
				"topics, run-time defaults and settings files"}},
		"two nodes": {func(r *Report) { r.Counts.OneReplica, r.Members = 4, r.Members[:2] }, Healthy, []string{
			"4 of 6 partitions have one replica, and are lost with its disk: run `sekali cluster spread --replicas 2`"}},
		"beside a wider topic": {func(r *Report) { r.Counts.OneReplica, r.ReplicasMax = 4, 5 }, Healthy, []string{
			"4 of 6 partitions have one replica, and are lost with its disk: give them more with `sekali topic move`"}},
		"one node": {func(r *Report) { r.Counts.OneReplica, r.Members = 6, r.Members[:1] }, Healthy, nil},
		"growing": {func(r *Report) { r.Moves = []Move{{From: []int32{1}, To: []int32{1, 2, 3}}} }, Degraded, []string{
			"1 of 6 partitions are still being copied to more replicas: stop no node"}},
		"only moving": {func(r *Report) { r.Moves = []Move{{From: []int32{1, 2}, To: []int32{1, 3}}} }, Healthy, nil},
		"down while it is removed": {func(r *Report) { r.Members[2].State, r.Members[2].Removing = Fenced, true }, Degraded,
			[]string{"node 3 is being removed: `sekali cluster remove 3` finishes that"}},
		"vacant while it is removed": {func(r *Report) { r.Members[2].State, r.Members[2].Removing = Vacant, true }, Degraded,
			[]string{"node 3 is being removed: `sekali cluster remove 3` finishes that"}},
	} {
		reports := three()
		c.change(reports[0])
		s := Merge(reports, nil)
		if got := slices.Concat(s.Problems, s.Warnings); s.Health != c.health || !slices.Equal(got, c.lines) {
			t.Errorf("%s: %s, %q", name, s.Health, got)
		}
	}
}
