package main

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"sekali/internal/testkit/slow"
)

func TestGroupToolsOnACluster(t *testing.T) {
	slow.Test(t)
	nodes, _ := threeNodes(t)
	for _, n := range nodes {
		n.words = append(n.words, "--set", "group.initial.rebalance.delay.ms=0")
		n.start()
	}
	for i, n := range nodes {
		n.says(fmt.Sprintf("node %d of 3)", i+1))
	}
	groups := []string{"a", "b", "c"} // one in each partition of the offsets topic
	want := func(got string, parts ...string) {
		t.Helper()
		for _, part := range parts {
			if !strings.Contains(got, part) {
				t.Fatalf("no %q in:\n%s", part, got)
			}
		}
	}
	nodes[0].run("", "topic", "create", "orders", "--partitions", "1")
	nodes[0].run("one\ntwo\nthree\n", "produce", "orders")
	for i, id := range groups {
		want(nodes[i].run("", "consume", "orders", "--group", id, "--count", "1"), "one\n")
	}
	nodes[0].run("", "topic", "create", "one", "--partitions", "3", "--replicas", "1")
	nodes[0].run("", "group", "reset-offsets", "g", "--topic", "one", "--topic", "orders", "--to-earliest", "--execute")

	nodes[0].signal(syscall.SIGKILL) // what follows meets a coordinator that is dead, moving or loading
	want(nodes[1].run("", "group", "list"), "\na ", "\nb ", "\nc ")
	for _, id := range groups {
		want(nodes[2].run("", "group", "describe", id), "lag 2")
		if got := nodes[1].run("", "consume", "orders", "--group", id, "--count", "1"); got != "two\n" {
			t.Fatalf("group %s went on with %q", id, got)
		}
		nodes[1].run("", "group", "reset-offsets", id, "--all-topics", "--to-earliest", "--execute")
		want(nodes[2].run("", "group", "describe", id), "lag 3")
	}
	want(nodes[1].run("", "group", "delete", "a", "b", "c"), "deleted a", "deleted b", "deleted c")
	code, _, errs := command("", "group", "describe", "a", "-b", nodes[2].addr)
	if want(errs, "no such group"); code == exitOK {
		t.Fatal("a deleted group was described")
	}
	for line, row := range map[string]string{"group describe g": "lag at least 3", "topic describe orders one": "orders"} {
		code, out, errs := command("", append(strings.Fields(line), "-b", nodes[2].addr)...)
		want(out, row, "LEADER_NOT_AVAILABLE")
		if want(errs, "without a leader: one-"); code != exitFailed {
			t.Fatalf("%s: status %d", line, code)
		}
	}
}

func TestListOfGroupsIsWholeOnlyUnderSteadyCoordinators(t *testing.T) {
	steady := map[int32]leadership{0: {1, 4}, 1: {2, 4}}
	leaderless := map[int32]leadership{0: {1, 4}, 1: {-1, 4}}
	for _, c := range []struct {
		before, after map[int32]leadership
		want          string
	}{
		{steady, steady, "<nil>"},
		{leaderless, leaderless, "partition 1 of __consumer_offsets has no leader"},
		{steady, map[int32]leadership{0: {1, 5}, 1: {2, 4}}, "their coordinators are moving"},
		{steady, nil, "their coordinators are moving"},
	} {
		if got := fmt.Sprint(coordinatorsStayed(c.before, c.after)); got != c.want {
			t.Errorf("%v, then %v: %s, want %s", c.before, c.after, got, c.want)
		}
	}
}
