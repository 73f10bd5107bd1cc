package main

import (
	"encoding/json"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"sekali/internal/cluster/peer"
	"sekali/internal/cluster/status"
)

func TestClusterSecret(t *testing.T) {
	code, secret, errs := command("", "cluster", "secret")
	_, another, _ := command("", "cluster", "secret")
	if code != exitOK || errs != "" || len(strings.Fields(secret)) != 1 || secret == another {
		t.Fatalf("status %d: %q, %q, %q", code, secret, another, errs)
	}
	_, err := peer.Derive([]byte(strings.TrimSpace(secret)))
	ok(t, err)
}

func TestStatusOfASingleNode(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "orders", "-p", "3")
	s := read[status.Status](x, "cluster", "status")
	if s.Health != status.Healthy || s.Etcd != nil || len(s.Nodes) != 1 || s.Nodes[0].Address != x.d.addr ||
		s.Nodes[0].Leaders != 3 || !s.Nodes[0].Ready || s.Nodes[0].Version != thisBuild().Version {
		t.Errorf("%+v", s)
	}
	if out := x.must("cluster", "status"); !strings.Contains(out, "health      healthy") || !strings.Contains(out, "3/3") {
		t.Error(out)
	}

	silent, err := net.Listen("tcp", "127.0.0.1:0")
	ok(t, err)
	defer func() { _ = silent.Close() }()
	if code, _, errs := command("", "cluster", "status", "-b", silent.Addr().String()+","+x.d.addr); code != exitOK {
		t.Errorf("with a silent first address: status %d: %s", code, errs)
	}
	code, out, errs := command("", "cluster", "status", "-b", silent.Addr().String(), "--timeout", "50ms")
	if code != exitUsage || out != "" || !strings.Contains(errs, "no response from") {
		t.Errorf("with no response: status %d, printed %q, said %q", code, out, errs)
	}
}

func TestStatusOfThreeProcesses(t *testing.T) {
	nodes, _ := threeNodes(t)
	for _, n := range nodes {
		n.start()
	}
	if out := nodes[0].run("", "cluster", "status", "--wait", "1m"); strings.Count(out, " live ") != 3 ||
		strings.Count(out, " follower ") != 2 {
		t.Error(out)
	}
	nodes[0].signal(syscall.SIGKILL)
	nodes[1].signal(syscall.SIGKILL)
	var s status.Status
	for deadline := time.Now().Add(time.Minute); s.Health != status.Unavailable; time.Sleep(50 * time.Millisecond) {
		code, out, errs := command("", "cluster", "status", "--json", "-b", nodes[0].addr+","+nodes[2].addr)
		if code != exitFailed || time.Now().After(deadline) {
			t.Fatalf("without a quorum: status %d: %s%s", code, out, errs)
		}
		ok(t, json.Unmarshal([]byte(out), &s))
	}
	if s.Etcd.Leader != -1 || s.Nodes[0].Error == "" || s.Nodes[1].Responds || !s.Nodes[2].Responds {
		t.Errorf("%+v", s)
	}
}

func TestStatusNeedsTheACL(t *testing.T) {
	x := withDaemon(t, "authorizer.class.name=acl")
	code, out, errs := x.run("cluster", "status", "--wait", "1h")
	if code != exitUsage || out != "" || !strings.Contains(errs, "ACL to describe the cluster") {
		t.Errorf("status %d, printed %q, said %q", code, out, errs)
	}
}

func TestStatusTableIsShortAndStaysText(t *testing.T) {
	s := &status.Status{Nodes: []status.Node{{Member: status.Member{Address: "\x1b[2J"}}}, Problems: []string{"\x1b[2J"}}
	s.Unhealthy = make([]status.Partition, statusRows+5)
	s.Findings = make([]status.Finding, statusRows+5)
	for all, want := range map[bool]int{false: statusRows, true: statusRows + 5} {
		for i := range s.Unhealthy {
			s.Unhealthy[i] = status.Partition{Topic: "orders\x1b", Leader: -1}
			s.Findings[i] = status.Finding{Kind: "\x1b", Partition: "t-0", Text: "offset 7", Help: "wait\x1b"}
		}
		var out strings.Builder
		ok(t, (&clusterStatusCmd{All: all}).print(&out, s))
		if got := out.String(); strings.Contains(got, "\x1b") || strings.Count(got, "orders") != want ||
			strings.Count(got, "t-0: offset 7: wait") != want || strings.Contains(got, "and 5 more") == all {
			t.Errorf("--all=%v: %q", all, got)
		}
	}
}

func TestStatusMarksISRMembersThatAreDown(t *testing.T) {
	s := &status.Status{Unhealthy: []status.Partition{{ISR: []int32{1, 2, 3}}}, Nodes: []status.Node{
		{Member: status.Member{ID: 1, State: status.Live}, Responds: true},
		{Member: status.Member{ID: 2, State: status.Fenced}, Responds: true},
		{Member: status.Member{ID: 3, State: status.Unreachable}},
	}}
	var out strings.Builder
	if ok(t, new(clusterStatusCmd).print(&out, s)); !strings.Contains(out.String(), " 1,2(down),3(down) ") {
		t.Error(out.String())
	}
}
