package console

import (
	"testing"

	"sekali/internal/cluster/status"
)

func TestNodesShowHealing(t *testing.T) {
	c := over(func(*Query) *Report {
		return &Report{Status: &status.Report{
			Node: 1, Controller: 1, Counts: status.Counts{Total: 2}, Etcd: &status.Etcd{Leader: 1, Voters: []int32{1, 2, 3}},
			Members: []status.Member{{ID: 1, State: status.Live}, {ID: 2, State: status.Fenced}},
			Moves:   []status.Move{{Topic: "orders"}}, Lags: []status.Lag{{Topic: "orders", Bytes: 4096, Left: 1024}},
			Heal: &status.Heal{Nodes: []int32{4}, Moving: 1, Blocked: 1, Left: 4096, Steps: []status.HealStep{
				{Topic: "<b>x</b>", State: "blocked", Reason: "<i>why</i>"}, {Topic: "orders", State: "moving", Bytes: 4096},
			}},
		}}
	})
	wantText(t, shown(t, c, "nodes"), "healing of node 4: 1 moving, 0 planned, 1 blocked, 1.0 KiB to copy",
		"2 replicas to rebuild", "3.0 KiB of 4.0 KiB", "<b>x</b>", "<i>why</i>", "which needs 2 of 3 and has 2")
}
