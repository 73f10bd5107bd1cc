package main

import (
	"errors"
	"strings"
	"syscall"
	"testing"

	"sekali/internal/localcluster"
)

// Node 2 loses power first. Nodes 1 and 3 acknowledge a record and lose power too, and node 1's disk forgets all that
// followed node 2's failure. Node 3 boots last.
func TestNoResumeWithoutANodeThatShowedAnotherHistory(t *testing.T) {
	t.Parallel()
	a, b, c := smallCluster(t)
	ok(t, errors.Join(b.cmd.Process.Signal(syscall.SIGSTOP), c.cmd.Process.Signal(syscall.SIGSTOP)))
	restore := a.snapshot("")
	b.signal(syscall.SIGKILL)
	ok(t, c.cmd.Process.Signal(syscall.SIGCONT))
	a.run("paid\n", "produce", "orders")
	a.signal(syscall.SIGKILL)
	c.signal(syscall.SIGKILL)
	restore()
	for _, n := range []*clusterNode{a, b, c} {
		ok(t, localcluster.RemoveReceipts(n.dir))
	}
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
