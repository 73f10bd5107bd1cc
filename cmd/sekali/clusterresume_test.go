package main

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"

	"sekali/internal/localcluster"
	"sekali/internal/testkit/slow"
)

// forgetfulCluster returns three stopped nodes. Node b failed first, a and c acknowledged the record "paid" without it
// and were killed, and a's disk has forgotten all that followed b's failure.
func forgetfulCluster(t *testing.T) (a, b, c *clusterNode) {
	a, b, c = smallCluster(t)
	forgetPaid(t, a, b, c)
	return a, b, c
}

func forgetPaid(t *testing.T, a, b, c *clusterNode) {
	ok(t, errors.Join(b.cmd.Process.Signal(syscall.SIGSTOP), c.cmd.Process.Signal(syscall.SIGSTOP)))
	restore := a.snapshot("")
	b.signal(syscall.SIGKILL)
	ok(t, c.cmd.Process.Signal(syscall.SIGCONT))
	a.run("paid\n", "produce", "orders")
	a.signal(syscall.SIGKILL)
	c.signal(syscall.SIGKILL)
	restore()
}

func reboot(nodes ...*clusterNode) {
	for _, n := range nodes {
		ok(n.t, localcluster.RemoveReceipts(n.dir))
	}
}

func resumeAfter(ms string, nodes ...*clusterNode) {
	for _, n := range nodes {
		n.words = append(n.words, "--set", "sekali.cluster.resume.after.ms="+ms)
	}
}

func TestLateNodeBringsWhatOneDiskForgot(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for name, rebooted := range map[string]func(a, b, c *clusterNode){
		"all lost power":                   func(a, b, c *clusterNode) { reboot(a, b, c) },
		"the first to fail kept its power": func(a, _, c *clusterNode) { reboot(a, c) },
		"only the receipts show it":        func(_, _, _ *clusterNode) {},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b, c := forgetfulCluster(t)
			rebooted(a, b, c)
			a.start()
			b.start()
			a.says("only nodes [3] would know of")
			c.start()
			for _, n := range []*clusterNode{a, b, c} {
				n.says(" of 3)")
			}
			b.run("", "cluster", "status", "--wait", "1m")
			b.serves("orders", "one\npaid\n")
		})
	}
}

// Nodes a and b do not wait before their start, but the partitions keep the longer wait of c.
func TestNoResumeWithoutANodeThatShowedAnotherHistory(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	a, b, c := forgetfulCluster(t)
	reboot(a, b, c)
	resumeAfter("1", a, b)
	startReady(a, b)
	a.shows("go on after a wait")

	c.start()
	c.says("another history")
	waitsForAnOperator := func() error {
		_, out, errs := command("", "cluster", "status", "-b", a.addr)
		if !strings.Contains(out, "wait for node 3, which may hold") || strings.Contains(out, "go on after a wait") {
			return errors.New(out + errs)
		}
		return nil
	}
	until(t, waitsForAnOperator)
	a.signal(syscall.SIGKILL)
	b.signal(syscall.SIGKILL)
	startReady(a, b)
	until(t, waitsForAnOperator)
}

func TestANodeThatMissesTheWaitKeepsAndReportsItsRecords(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	a, b, c := smallCluster(t, "--set", "sekali.cluster.resume.after.ms=1")
	a.run("", "topic", "create", "solo", "--set", "min.insync.replicas=1")
	a.run("", "topic", "move", "solo", "--to", "3", "--execute")
	until(t, func() error {
		if out := a.run("", "cluster", "status", "--wait", "1m"); strings.Contains(out, "solo") {
			return errors.New(out) // it still moves
		}
		return nil
	})
	forgetPaid(t, a, b, c)

	reboot(a, b, c)
	startReady(a, b)
	a.run("later\n", "produce", "orders")
	a.serves("orders", "one\nlater\n")
	a.shows(`(?m)^3 .* fenced .* >=\d+ `)

	c.start()
	c.says("another history")
	<-c.exited
	a.shows(`node 3 cannot start, because its metadata has another history: keep its directory`)
	_, out, _ := command("", "cluster", "status", "-b", a.addr)
	wantParts(t, out, "wait for node 3, which may hold records that no other has")
	if strings.Contains(out, "start it") || strings.Contains(out, "start a node") {
		t.Errorf("the status asks for a start that fails:\n%s", out)
	}

	kept, _ := newNode(t)
	ok(t, os.Rename(c.dir, kept.dir))
	says(t, exitOK, "", "cluster", "detach", "--data", kept.dir, "--accept-data-loss")
	kept.start()
	kept.says("epoch ")
	kept.serves("orders", "one\npaid\n")
}
