package main

import (
	"syscall"
	"testing"
)

func TestOnlyADoubtedDiskDelaysAStart(t *testing.T) {
	t.Parallel()
	a, b, c := smallCluster(t)
	resumeAfter("0", a, b)
	for _, n := range []*clusterNode{a, b, c} {
		n.signal(syscall.SIGTERM)
	}
	reboot(a, b)
	startReady(a, b) // after an orderly stop
	a.signal(syscall.SIGKILL)
	startReady(a) // with its receipts
	a.signal(syscall.SIGKILL)
	reboot(a)
	for range 2 { // a start that only waited changes nothing
		a.start()
		a.says("start each remaining node once with sekali.cluster.resume.after.ms=1")
		says(t, exitUsage, "no port for clients while it waits", "cluster", "status", "-b", a.addr, "--timeout", "1s")
		a.signal(syscall.SIGKILL)
	}
	a.words[len(a.words)-1] = "sekali.cluster.resume.after.ms=1"
	startReady(a)
	a.run("two\n", "produce", "orders")
	a.serves("orders", "one\ntwo\n")
}
