package plog

import (
	"syscall"
	"testing"
	"time"

	"sekali/internal/storage/idmap"
	"sekali/internal/storage/space"
	"sekali/internal/vfs"
)

const briefWindow = 5 * time.Second

func windowOf(d time.Duration) func(*idmap.Config) {
	return func(c *idmap.Config) { c.WindowMs = d.Milliseconds() }
}

// newCoverTopic has one partition, on a node where 10 ids stand for the 500,000 of a release without runs.
func newCoverTopic(t *testing.T, window time.Duration, change ...func(*Options)) (*idTopic, *rig) {
	node := tinyNode()
	node.Sizes.DefaultMax = 10
	x := newIDTopic(t, 1, append([]func(*Options){onNode(node), smallSegments, idsWith(windowOf(window))}, change...)...)
	return x, x.parts[0]
}

// storeFifty stores the ids from 0 to 49, and lets a minute pass.
func (x *idTopic) storeFifty() {
	for at := 0; at < 50; at += 5 {
		x.spill(0, at, 5)
	}
	x.pass(time.Minute)
}

func (x *idTopic) knowsFifty() {
	x.t.Helper()
	for at := 0; at < 50; at += 5 {
		x.knows(0, at, 5)
	}
}

func (r *rig) remembers(want int64) {
	r.t.Helper()
	if got := r.log.IDStats().IDs; got != want {
		r.t.Fatalf("%d ids, want %d", got, want)
	}
}

func TestAWindowCoversTheLogHoweverItWasSet(t *testing.T) {
	type steps = []func(*idmap.Config)
	header := func(name string) func(*idmap.Config) { return func(c *idmap.Config) { c.Header = name } }
	limit := func(n int) func(*idmap.Config) { return func(c *idmap.Config) { c.MaxIDs = n } }

	for name, c := range map[string]struct {
		first time.Duration
		steps steps
	}{
		"set":            {0, steps{windowOf(testWindow)}},
		"lengthened":     {briefWindow, steps{windowOf(testWindow)}},
		"set again":      {testWindow, steps{windowOf(0), windowOf(testWindow)}},
		"taken back":     {testWindow, steps{windowOf(briefWindow), windowOf(testWindow)}},
		"another header": {testWindow, steps{header("other"), header("id")}},
		"another scope":  {testWindow, steps{func(c *idmap.Config) { c.PerPartition = true }}},
		"a limit lifted": {0, steps{limit(5), windowOf(testWindow), limit(0)}},
	} {
		for _, how := range []string{"running", "killed after it", "down"} {
			t.Run(name+", "+how, func(t *testing.T) {
				x, r := newCoverTopic(t, c.first)
				x.storeFifty()

				for _, step := range c.steps {
					step(&r.o.Config.IDs)
					if how != "down" {
						r.log.Configure(r.o.Config)
					}
					if how != "running" {
						x.killAll()
					}
					x.pass(time.Minute)
				}

				x.takes(0, "new")
				x.knowsFifty()
			})
		}
	}
}

func TestIDsFromBeforeTheWindowGiveWayOnlyToALimit(t *testing.T) {
	node := &idmap.Node{Sizes: idmap.Sizes{DefaultMax: 10}, List: func() error { return nil }}
	x, r := newCoverTopic(t, 0, onNode(node))
	x.spill(0, 0, 10)

	r.configureIDs(windowOf(testWindow))
	x.takes(0, "new")
	x.knows(0, 0, 10)
}

func TestALongerWindowRejectsIDsUntilItIsFilledOrTakenBack(t *testing.T) {
	x, r := newCoverTopic(t, briefWindow)
	x.storeFifty()

	r.log.ids.halt.Add(1) // stands for a long rebuild
	r.configureIDs(windowOf(testWindow))
	x.rejects(ErrIDsUnavailable, 0, -1, 0, "0")
	x.takes(0, "-")

	r.configureIDs(windowOf(briefWindow))
	x.takes(0, "new")

	r.configureIDs(windowOf(testWindow))
	x.pass(checkpointAge)
	x.killAll()
	x.knowsFifty()
}

func TestALongerWindowKeepsTheDatesAndIsFilledOnce(t *testing.T) {
	x, r := newCoverTopic(t, testWindow)
	x.storeFifty()
	x.pass(testWindow / 2)

	r.configureIDs(windowOf(2 * testWindow))
	x.pass(testWindow)
	run := r.firstRun()
	x.killAll()
	if r.firstRun() != run {
		t.Error("a start has rebuilt the ids")
	}

	r.configureIDs(func(c *idmap.Config) { c.PerPartition = true })
	x.pass(0)
	if r.firstRun() != run {
		t.Error("a change of scope has rebuilt the ids")
	}

	r.remembers(50)
	x.pass(testWindow / 2)
	r.remembers(0)
	r.hasNoIDFault()
}

func TestALongerWindowFindsIDsThatExpiredBehindATransaction(t *testing.T) {
	x, r := newCoverTopic(t, briefWindow)
	x.send(0, 1, inTxn, "open")
	x.send(0, 2, inTxn, "aborted")
	x.end(0, 2, false)
	x.storeFifty()
	r.remembers(1)

	r.configureIDs(windowOf(testWindow))
	x.knowsFifty()
	x.takes(0, "aborted")
	x.rejects(ErrIDPending, 0, -1, 0, "open")
}

// The leader has not heard of the longer window yet, or is of a release that does not fill it.
func TestAFollowerKeepsItsWindowAboveALeaderWithAShorterOne(t *testing.T) {
	x, leader := newCoverTopic(t, briefWindow, replicated)
	y, follower := newCoverTopic(t, briefWindow, replicated)
	x.leadAll(1)
	x.storeFifty()
	follower.copyFrom(leader, true)
	y.pass(time.Minute)
	follower.remembers(0)

	follower.configureIDs(windowOf(testWindow))
	follower.copyFrom(leader, true)
	y.pass(time.Minute)

	y.leadAll(2)
	y.knowsFifty()
}

func TestAMirrorsOutdatedFloorEmptiesNoLongerWindow(t *testing.T) {
	x, r := newCoverTopic(t, briefWindow, func(o *Options) { o.Config.Mirror = "dr/1" })
	mirror := func(end int64) {
		v := withID(-1, -1, 0, series(int(end), 5)...)
		v.Stamp(end, 0)
		_, err := r.log.AppendMirrored(MirroredIn{Owner: "dr/1", End: end, Batches: v, IDFloor: 10})
		succeeds(t, err)
	}
	mirror(0)
	r.remembers(0)

	r.configureIDs(windowOf(testWindow))
	mirror(5)
	r.remembers(10)

	x.pass(2 * testWindow)
	mirror(10)
	r.remembers(5)
}

// upgrade opens the only partition again, from files without a coverage, as releases up to 0.6.0 wrote them.
func (x *idTopic) upgrade(down time.Duration) {
	r := x.parts[0]
	d, end := r.log.ids.state.Load(), r.log.Offsets().End
	r.close()

	file, _, err := d.readFile(end)
	succeeds(x.t, err)
	file.Coverage = idmap.Coverage{}
	succeeds(x.t, vfs.WriteFileAtomic(r.fs, testDir, idmap.Name(end), file.Encode()))

	r.clk.Advance(down)
	r.open(true)
	x.show()
}

// newLevelTopic is newCoverTopic at a feature level without runs, until raise is called.
func newLevelTopic(t *testing.T, window time.Duration) (x *idTopic, r *rig, raise func()) {
	permitted := false
	x, r = newCoverTopic(t, window, func(o *Options) { o.IDNode.Permits = func() bool { return permitted } })
	return x, r, func() { permitted = true }
}

func TestAWindowThatTheOldLimitHasCutIsCompletedFromTheLog(t *testing.T) {
	for _, earlierRelease := range []bool{false, true} {
		x, r, raise := newLevelTopic(t, 0)
		x.storeFifty()
		r.configureIDs(windowOf(testWindow))
		r.remembers(10)

		raise()
		if earlierRelease {
			x.upgrade(0)
		}
		x.pass(0)
		x.knowsFifty()
		r.hasNoIDFault()
	}
}

func TestAWindowThatAnEarlierReleaseHasLengthenedIsCompleted(t *testing.T) {
	x, r := newCoverTopic(t, briefWindow)
	x.storeFifty()
	x.takes(0, "new")

	windowOf(testWindow)(&r.o.Config.IDs)
	x.upgrade(0)
	x.knowsFifty()
	r.hasNoIDFault()
}

func TestAnOrdinaryUpgradeRebuildsNoIDs(t *testing.T) {
	x, r, raise := newLevelTopic(t, testWindow)
	x.spill(0, 0, 5)
	x.pass(2 * testWindow)
	x.spill(0, 5, 10)

	x.upgrade(time.Minute)
	raise()
	if s := r.log.IDState(); s.Incomplete {
		t.Fatalf("after the level rose: %+v", s)
	}

	x.pass(0)
	run := r.firstRun()
	x.upgrade(time.Minute)
	if r.firstRun() != run {
		t.Error("the first start has rebuilt the ids")
	}
	r.remembers(10)
}

func TestAnUpgradeTakesNoAbortedIDForAForgottenOne(t *testing.T) {
	x, r := newCoverTopic(t, testWindow)
	x.send(0, 1, inTxn, "aborted")
	x.end(0, 1, false)
	x.storeFifty()

	run := r.firstRun()
	x.upgrade(0)
	if r.firstRun() != run {
		t.Error("the first start has rebuilt the ids")
	}
}

func TestATableThatALimitHasCutRejectsIDsUntilItIsFilled(t *testing.T) {
	x, r, raise := newLevelTopic(t, 0)
	x.storeFifty()
	r.configureIDs(windowOf(testWindow))

	r.log.ids.halt.Add(1) // stands for a long rebuild
	raise()
	x.rejects(ErrIDsUnavailable, 0, -1, 0, "0")
	x.takes(0, "-")

	r.log.ids.halt.Add(-1)
	x.pass(0)
	x.knowsFifty()
}

func TestAnUpgradeThatCannotFillAWindowStoresNoRepeat(t *testing.T) {
	x, r := newCoverTopic(t, briefWindow)
	disk := x.withFaults(0)
	x.storeFifty()
	x.takes(0, "new")

	disk.Add(vfs.Rule{Op: "datasync", Match: runPattern, Err: syscall.ENOSPC})
	windowOf(testWindow)(&r.o.Config.IDs)
	x.upgrade(0)
	x.rejects(ErrIDsUnavailable, 0, -1, 0, "0")

	// A limit is the operator's way to go on with the ids that the table has.
	r.configureIDs(func(c *idmap.Config) { c.MaxIDs = 1000 })
	x.takes(0, "newer")
}

func TestAFillGivesUpBeforeWritersAreRejected(t *testing.T) {
	x, r := newCoverTopic(t, briefWindow, func(o *Options) {
		o.FS.(*vfs.Mem).SetCapacity(64 << 20)
		o.Load = &Load{Space: space.New(o.FS, testDir, false)}
	})
	disk := x.withFaults(0)
	x.storeFifty()

	disk.Add(vfs.Rule{Op: "datasync", Match: runPattern, Nth: 1, Do: func() {
		_, usable, err := r.o.Load.Space.ForRecords(r.mem).Free(testDir)
		succeeds(t, err)
		succeeds(t, vfs.WriteFileAtomic(r.mem, "/data", "ballast", make([]byte, usable-3<<20)))
	}})
	r.configureIDs(windowOf(testWindow))
	if s := r.log.IDState(); !s.Stalled {
		t.Fatalf("on a disk that is nearly full: %+v", s)
	}
	x.takes(0, "-")

	succeeds(t, r.mem.Remove("/data/ballast"))
	x.pass(0)
	x.knowsFifty()
}
