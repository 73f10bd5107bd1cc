package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"sekali/internal/cluster/status"
)

// shows waits until the status has a match, and returns its last group.
func (n *clusterNode) shows(pattern string) string {
	n.t.Helper()
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		_, out, errs := command("", "cluster", "status", "--all", "-b", n.addr)
		if m := regexp.MustCompile(pattern).FindStringSubmatch(out); m != nil {
			return m[len(m)-1]
		}
		if time.Since(began) > time.Minute {
			n.t.Fatalf("the status lacks %q:\n%s%s\n%s", pattern, out, errs, n.log)
		}
	}
}

// One topic is on all three nodes. The other is on the nodes 3 and 2, of which 2 falls behind. All lose power.
func TestGivingUpANodeAndElectingAStaleReplica(t *testing.T) {
	t.Parallel()
	nodes, _ := threeNodes(t)
	for _, n := range nodes {
		n.words = append(n.words, "--set", "sekali.cluster.trust.flushes=never")
	}
	startReady(nodes...)
	a, b, c := nodes[0], nodes[1], nodes[2]
	a.run("", "topic", "create", "pair", "--set", "min.insync.replicas=1")
	a.run("", "topic", "move", "pair", "--to", "3,2", "--execute")
	a.run("whole\n", "produce", "orders")
	a.run("shared\n", "produce", "pair")
	a.shows("healthy")
	says(t, exitFailed, "the node is running", "cluster", "give-up", "3", "-b", a.addr)
	b.signal(syscall.SIGKILL)
	a.run("only\non three\n", "produce", "pair")
	c.signal(syscall.SIGKILL)
	a.signal(syscall.SIGKILL)
	resumeAfter("1", a, b) // for the start; the partitions never go on without a command
	startReady(a, b)

	advice := a.shows(`wait for node 3.*run: sekali (.*)`)
	says(t, exitFailed, "pair-0: left alone", "cluster", "elect-stale", "pair", "--execute", "-b", a.addr)
	until(t, func() error { // the nodes may not have reported their copies yet
		plan := a.run("", append(strings.Fields(advice), "--dry-run")...)
		if !regexp.MustCompile(`orders-0: node \d would lead with .*offsets 1 to the end go, if node 3`).MatchString(plan) {
			return errors.New(plan)
		}
		return nil
	})
	wantParts(t, a.run("", strings.Fields(advice)...), "orders-0: node", "pair-0: would stay offline", "is given up")
	advice = a.shows(`1 of \d+ partitions are offline because every .* given up.*run: sekali (.*)`)
	a.shows(`node 3 was given up: see "Replacing a disk"`)
	a.serves("orders", "whole\n")
	until(t, func() error { // node 2 may not have reported its copy yet
		if plan := a.run("", strings.Fields(advice)...); !strings.Contains(plan, "pair-0: node 2 would lead with") ||
			!strings.Contains(plan, "pair-0: offsets 1 to the end go") {
			return errors.New(plan)
		}
		return nil
	})
	if log := a.log.String() + b.log.String(); strings.Contains(log, "unclean") {
		t.Fatal(log)
	}
	says(t, exitOK, "pair-0: node 2 was elected", "cluster", "elect-stale", "pair", "-p", "0", "--execute", "-b", a.addr)
	a.run("new\n", "produce", "pair")

	const finding = `pair-0: an election has overridden offsets 1 to 2 .*run: sekali dump --records (\S+)`
	startReady(c)
	a.shows(finding)
	c.signal(syscall.SIGTERM)
	says(t, exitOK, "set aside", "check", c.dir)
	startReady(c)
	file := a.shows(finding)
	says(t, exitOK, "on three", "dump", "--records", file)
	ok(t, os.Rename(filepath.Dir(file), filepath.Join(t.TempDir(), "archive")))
	says(t, exitOK, "healthy", "cluster", "status", "--wait", "1m", "-b", a.addr)
	a.serves("pair", "shared\nnew\n")
}

func TestNoStaleElectionWhileARunningReplicaIsUnreported(t *testing.T) {
	p := status.Partition{Replicas: []int32{1, 2, 3}, GivenUp: []int32{1}, Stranded: true,
		Copies: []status.Copy{{Node: 3, LastEpoch: -1}}}
	for _, c := range []struct {
		second   status.State
		responds bool
		elected  int32
	}{{status.Live, true, -1}, {status.Unreachable, false, -1}, {status.Fenced, true, -1}, {status.Fenced, false, 3}} {
		var plan strings.Builder
		elected := printStalePlan(&plan, "t-0", p, []status.Node{
			{Member: status.Member{ID: 1, State: status.Vacant}},
			{Member: status.Member{ID: 2, State: c.second}, Responds: c.responds},
			{Member: status.Member{ID: 3, State: status.Live}, Responds: true},
			{Member: status.Member{ID: 4, State: status.Live}, Responds: true},
		})
		if elected != c.elected || strings.Contains(plan.String(), "left alone, since node 2 runs") != (elected < 0) {
			t.Errorf("%+v: node %d: %s", c, elected, &plan)
		}
	}
}

func TestFlippedOffsetOnARunningLeaderIsHealedBeforeItIsRead(t *testing.T) {
	t.Parallel()
	a, b, c := smallCluster(t)
	a.run("", "topic", "create", "books")
	a.run("", "topic", "move", "books", "--to", "1,2,3", "--execute")
	a.shows("healthy")
	a.run("", "cluster", "elect", "books")
	want := ""
	for i := range 12 {
		want += fmt.Sprintln(i)
		b.run(fmt.Sprintln(i), "produce", "books")
	}
	c.serves("books", want)
	name := filepath.Join(a.dir, "books-0", "00000000000000000000.log")
	content, err := os.ReadFile(name)
	ok(t, err)
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	ok(t, err)
	_, err = f.WriteAt([]byte{128 + 1}, 12+int64(binary.BigEndian.Uint32(content[8:]))+7) // offset 1 becomes 129
	ok(t, err)
	ok(t, f.Close())
	if got := c.run("", "consume", "books", "-g", "readers", "-e"); got != want {
		t.Fatalf("read %q", got)
	}
	a.shows("healed")
}
