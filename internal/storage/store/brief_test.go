package store

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sekali/internal/clock"
	"sekali/internal/storage/plog"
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

// writeTenTimes creates a topic with a segment for each of ten values of one key.
func writeTenTimes(t *testing.T, n *node, set map[string]string) *plog.Log {
	t.Helper()
	set["internal.segment.bytes"] = "15000"
	n.create(t, "t", 1, set)
	l := log(t, n, "t", 0)
	for i := range int32(10) {
		putKey(t, l, i, "key", strings.Repeat("v", 10_000))
	}
	return l
}

func TestTheCleanerLooksSoonAfterAStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := mustStart(t, vfs.NewMem(), func(c *Config) { c.Clock = clock.Real() })
		l := writeTenTimes(t, n, map[string]string{"cleanup.policy": "compact"})

		time.Sleep(2 * cleanFirst)
		if l.Size() > 25_000 {
			t.Errorf("%d bytes are left", l.Size())
		}
		mustClose(t, n)
	})
}

func TestAStopFinishesWhatIsDue(t *testing.T) {
	for _, set := range []map[string]string{{"cleanup.policy": "compact"}, {"retention.bytes": "12000"}} {
		n := mustStart(t, vfs.NewMem(), nil)
		l := writeTenTimes(t, n, set)

		FinishDue(t.Context(), n.s, time.Second)
		if l.Size() > 25_000 || l.Size() < 10_000 {
			t.Errorf("%v: %d bytes are left", set, l.Size())
		}
		mustClose(t, n)
	}
}

func TestAStopWithNothingDueFlushesNoMore(t *testing.T) {
	flushes := func(finish bool) int64 {
		disk := vfs.Inject(vfs.NewMem())
		n := mustStart(t, disk, nil)
		n.create(t, "plain", 2, nil)
		n.create(t, "compacted", 1, map[string]string{"cleanup.policy": "compact"})
		n.create(t, "ids", 1, idSet("window.ms", "1h"))
		for run := range int32(5) {
			n = restartAfter(t, n, time.Second)
			putKey(t, log(t, n, "plain", 0), run, "k", "v")
			putKey(t, log(t, n, "compacted", 0), run, "k", "v")
			_, err := appendID(log(t, n, "ids", 0), string(rune('a'+run)))
			ok(t, err)
		}

		var count atomic.Int64
		for _, op := range []string{"datasync", "syncdir"} {
			disk.Add(vfs.Rule{Op: op, Do: func() { count.Add(1) }})
		}
		if finish {
			FinishDue(t.Context(), n.s, time.Second)
		}
		mustClose(t, n)
		return count.Load()
	}

	if with, without := flushes(true), flushes(false); with > without || without == 0 {
		t.Errorf("%d flushes, and %d without FinishDue", with, without)
	}
}
