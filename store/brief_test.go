package store

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sekali/internal/clock"
	"sekali/internal/vfs"
)

// restartAfter stops a store, and starts it again after a downtime that the uptime confirms.
func restartAfter(t *testing.T, n *node, downtime time.Duration) *node {
	t.Helper()
	mustClose(t, n)
	n.clk.Advance(downtime)

	next := mustStart(t, n.fs, func(c *Config) { c.Clock, c.ProducerExpire = n.clk, n.s.c.ProducerExpire })
	next.clk = n.clk
	return next
}

func TestTheGraceOfIDsAddsUpOverBriefRuns(t *testing.T) {
	const run, runsOfGrace = 20 * time.Second, 15
	n := mustStart(t, vfs.NewMem(), nil)
	n.create(t, "t", 1, idSet("window.ms", "1h"))
	n.run(time.Hour) // running time from before the window's end gives a sender no chance
	_, err := appendID(log(t, n, "t", 0), "a")
	ok(t, err)

	for runs := 1; runs <= runsOfGrace; runs++ {
		n = restartAfter(t, n, 24*time.Hour)
		n.clk.Advance(run)
		log(t, n, "t", 0).Tick(n.clk.Wall())

		kept := log(t, n, "t", 0).IDStats().IDs == 1
		if kept != (runs < runsOfGrace) {
			t.Fatalf("after %d runs of %v: kept is %v", runs, run, kept)
		}
	}
	mustClose(t, n)
}

func TestProducersAgeByRunningTimeOverBriefRuns(t *testing.T) {
	const run, runsToExpire = 10 * time.Minute, 12
	m := vfs.NewMem()
	n := mustStart(t, m, func(c *Config) { c.ProducerExpire = runsToExpire * run })
	n.create(t, "t", 1, nil)
	n.run(24 * time.Hour)
	_, err := putDurable(log(t, n, "t", 0), oneBatch(1, 0, "a"))
	ok(t, err)
	written := n.clk.Wall()
	n = restartAfter(t, n, time.Hour)
	dateSegments(t, m, "t-0", written)

	for runs := 1; runs <= runsToExpire; runs++ {
		n.clk.Advance(run)
		log(t, n, "t", 0).Tick(n.clk.Wall())

		kept := log(t, n, "t", 0).ProducerCount() == 1
		if kept != (runs < runsToExpire) {
			t.Fatalf("after %d runs of %v: kept is %v", runs, run, kept)
		}
		n = restartAfter(t, n, 24*time.Hour)
	}
	mustClose(t, n)
}

func TestARunWithAnOfflinePartitionGivesNoGrace(t *testing.T) {
	m := vfs.NewMem()
	n := mustStart(t, m, nil)
	n.create(t, "t", 1, idSet("window.ms", "1m"))
	_, err := appendID(log(t, n, "t", 0), "a")
	ok(t, err)
	mustClose(t, n)

	ok(t, m.MkdirAll(dataDir+"/t-0/00000000000000000009.log", 0o755)) // no segment can be opened by that name
	clk := n.clk
	n = mustStart(t, m, func(c *Config) { c.Clock = clk })
	clk.Advance(time.Hour)
	n.s.Tick()
	if n.close() == nil {
		t.Fatal("the partition was not offline")
	}
	ok(t, m.Remove(dataDir+"/t-0/00000000000000000009.log"))

	n = mustStart(t, m, func(c *Config) { c.Clock = clk })
	clk.Advance(time.Second)
	n.s.Tick()
	if s := log(t, n, "t", 0).IDStats(); s.IDs != 1 {
		t.Errorf("the id is gone before its sender could retry: %+v", s)
	}
	mustClose(t, n)
}

func TestTheScrubGetsItsTurnInBriefRuns(t *testing.T) {
	m := vfs.NewMem()
	n := mustStart(t, m, nil)
	n.create(t, "t", 1, map[string]string{"internal.segment.bytes": "15000"})
	for range 4 {
		_, err := putDurable(log(t, n, "t", 0), oneBatch(-1, -1, strings.Repeat("v", 10_000)))
		ok(t, err)
	}
	mustClose(t, n)
	flip(t, m, "t-0/00000000000000000001.log", 5000)

	synctest.Test(t, func(t *testing.T) {
		for _, want := range []bool{false, false, true} {
			n := mustStart(t, m, func(c *Config) { c.Clock = clock.Real() })
			time.Sleep(scrubLook * 2 / 5)
			if _, damaged := log(t, n, "t", 0).Unverified(); (damaged > 0) != want {
				t.Errorf("%d bytes are known to be damaged after %v", damaged, clock.Ran(n.s.calm))
			}
			mustClose(t, n)
		}
	})
}
