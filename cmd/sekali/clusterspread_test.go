package main

import (
	"encoding/json"
	"strings"
	"testing"

	"sekali/internal/cluster/status"
	"sekali/internal/testkit/slow"
)

func TestSpreadAndElectOnThreeProcesses(t *testing.T) {
	slow.Test(t)
	nodes, _ := threeNodes(t)
	for _, n := range nodes {
		n.start()
	}
	n := nodes[0]
	says := func(want string, words ...string) {
		t.Helper()
		if out := n.run("", words...); !strings.Contains(out, want) {
			t.Errorf("%v printed %q, want %q", words, out, want)
		}
	}
	n.run("", "cluster", "status", "--wait", "1m")
	n.run("", "topic", "create", "orders", "-p", "6")
	n.run("a\nb\n", "produce", "orders")
	says("plan: 0 partitions", "cluster", "spread")
	says("AFTER", "cluster", "spread", "--by", "bytes", "--dry-run")
	says("done: 6 partitions", "cluster", "spread", "--replicas", "1")
	says("plan: 6 partitions to reassign, 12 new copies", "cluster", "spread", "--replicas", "3", "--dry-run")
	says("done: 6 partitions", "cluster", "spread", "--replicas", "3", "--parallel", "4")
	var s status.Status
	ok(t, json.Unmarshal([]byte(n.run("", "cluster", "status", "--json", "--wait", "1m")), &s))
	for _, node := range s.Nodes {
		if node.Replicas != 6 || node.Leaders != 2 || len(s.Moves) > 0 {
			t.Errorf("%+v", s)
		}
	}
	says("0 leaders elected", "cluster", "elect")
	says("0 leaders elected", "cluster", "elect", "--unclean", "orders", "-p", "1")
	for want, words := range map[string][]string{
		"the cluster has 3": {"spread", "--replicas", "4"},
		"at least 1":        {"spread", "--replicas", "0"},
		"no such topic":     {"elect", "nope"},
		"no such partition": {"elect", "orders", "-p", "6"},
		"name of a topic":   {"elect", "--unclean"},
	} {
		code, out, errs := command("", append([]string{"cluster", words[0], "-b", n.addr}, words[1:]...)...)
		if code == exitOK || !strings.Contains(out+errs, want) {
			t.Errorf("%v: status %d, printed %q, said %q", words, code, out, errs)
		}
	}
}

func TestSpreadNeedsACluster(t *testing.T) {
	if code, _, errs := withDaemon(t).run("cluster", "spread"); code == exitOK || !strings.Contains(errs, "no node of") {
		t.Errorf("status %d: %s", code, errs)
	}
}

func TestStatusShowsMoves(t *testing.T) {
	s := &status.Status{
		Nodes: []status.Node{{Member: status.Member{ID: 4, State: status.Fenced}}}, Partitions: status.Counts{Reassigning: 1},
		Moves: []status.Move{{Topic: "orders\x1b", From: []int32{1}, To: []int32{4},
			Waiting: []int32{4}, Bytes: 4096, Left: 1024}},
		Heal: &status.Heal{Nodes: []int32{4}, WaitMs: 89_500, Planned: 1, Left: 2048,
			Steps: []status.HealStep{{Topic: "refunds\x1b", State: "planned"}}},
	}
	var out strings.Builder
	ok(t, (&clusterStatusCmd{}).print(&out, s))
	if got := out.String(); strings.Contains(got, "\x1b") || !strings.Contains(got, "orders") ||
		!strings.Contains(got, "healing of node 4 begins in 1m30s: 0 moving, 1 planned, 0 blocked, 2.0 KiB to copy") ||
		!strings.Contains(got, "refunds") ||
		!strings.Contains(got, "1 partition is moving, 3.0 KiB of 4.0 KiB copied, node 4 is fenced") {
		t.Errorf("%q", got)
	}
}
