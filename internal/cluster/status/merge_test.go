package status

import (
	"errors"
	"strings"
	"testing"
)

func three() []*Report {
	var all []*Report
	for id := range int32(3) {
		all = append(all, &Report{
			Node: id + 1, Revision: 10, Counts: Counts{Total: 6},
			Members: []Member{{ID: 1, State: Live}, {ID: 2, State: Live}, {ID: 3, State: Live}},
			Etcd:    &Etcd{Leader: 1, Term: 2, Voters: []int32{1, 2, 3}, Quota: 1000},
		})
	}
	return all
}

func TestVerdicts(t *testing.T) {
	for name, c := range map[string]struct {
		reports  int
		change   func(r []*Report)
		want     Health
		problems []string
	}{
		"all well":              {3, func([]*Report) {}, Healthy, nil},
		"an old view is no ill": {3, func(r []*Report) { r[0].Revision, r[0].Counts.Offline = 9, 1 }, Healthy, nil},
		"not yet fenced": {2, func([]*Report) {}, Degraded,
			[]string{"node 3 does not respond: no"}},
		"fenced": {2, func(r []*Report) {
			r[1].Revision, r[1].Members[2].State, r[1].Counts.UnderReplicated = 11, Fenced, 6
			r[0].Unlinked, r[1].Unlinked = []int32{3}, []int32{3}
		}, Degraded, []string{"6 of 6 partitions are under-replicated", "node 3 is fenced"}},
		"quorum lost": {1, func(r []*Report) { r[0].Etcd.Leader = -1 }, Unavailable,
			[]string{"2 of its 3 voters", "node 2 does not", "node 3 does not"}},
		"the first node is cut off": {3, func(r []*Report) { r[0].Etcd.Leader, r[0].Etcd.Term = -1, 7 }, Degraded,
			[]string{"node 1 does not reach etcd's leader"}},
		"one link": {3, func(r []*Report) { r[0].Unlinked, r[2].Unlinked = []int32{3}, []int32{1} }, Degraded,
			[]string{"nodes 1 and 3 have no link"}},
		"offline": {3, func(r []*Report) { r[0].Counts.Offline, r[0].Counts.UnderReplicated = 1, 1 }, Unavailable,
			[]string{"1 of 6 partitions are offline", "under-replicated"}},
		"below the minimum": {3, func(r []*Report) { r[0].Counts.BelowMinISR = 2 }, Unavailable,
			[]string{"reject acks=all"}},
		"etcd full": {3, func(r []*Report) { r[0].Etcd.Bytes, r[0].Etcd.Alarms = 901, []string{"NOSPACE"} }, Degraded,
			[]string{"NOSPACE", "901 of at most 1000"}},
		"stopping": {3, func(r []*Report) { r[1].NotReady = "stopping" }, Degraded,
			[]string{"node 2 is not ready: stopping"}},
	} {
		reports := three()
		c.change(reports)
		s := Merge(reports[:c.reports], map[int32]error{3: errors.New("no")})
		if s.Health != c.want || len(s.Problems) != len(c.problems) {
			t.Errorf("%s: %s, %q", name, s.Health, s.Problems)
			continue
		}
		for i, want := range c.problems {
			if !strings.Contains(s.Problems[i], want) {
				t.Errorf("%s: %q lacks %q", name, s.Problems[i], want)
			}
		}
	}
}

func TestLagComesFromAllLeaders(t *testing.T) {
	r := three()
	r[0].Unhealthy = []Partition{{Topic: "t", Partition: 1}}
	r[0].Lags = []Lag{{Topic: "t", Node: 3, Records: 5, Ms: 900}}
	r[1].Lags = []Lag{
		{Topic: "t", Partition: 1, Node: 3, Records: 7, Ms: 20}, {Topic: "t", Partition: 1, Node: 1, Records: 1},
	}
	s := Merge(r, nil)
	if n := s.Nodes[2]; n.Lag != 12 || n.LagMs != 900 || s.Nodes[0].Lag != 1 || s.Unhealthy[0].Lag != 7 {
		t.Errorf("%+v", s)
	}
}

func TestTrimKeepsTheWorst(t *testing.T) {
	var r Report
	for i := range ListedMax {
		r.Unhealthy = append(r.Unhealthy, Partition{Topic: "a", Partition: int32(i), Condition: UnderReplicated})
	}
	r.Unhealthy = append(r.Unhealthy, Partition{Topic: "z", Condition: Offline})
	if r.Trim(); len(r.Unhealthy) != ListedMax || r.Unhealthy[0].Topic != "z" {
		t.Errorf("%d partitions, the first %+v", len(r.Unhealthy), r.Unhealthy[0])
	}
}
