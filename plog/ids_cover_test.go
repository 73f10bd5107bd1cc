package plog

import (
	"testing"
	"time"

	"sekali/internal/idmap"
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

func TestTheFilesOfAnEarlierReleaseAreCompletedFromTheLog(t *testing.T) {
	x, r := newCoverTopic(t, testWindow)
	x.storeFifty()
	empty := idmap.File{Newest: true, TopicID: r.o.TopicID, Header: "id", End: 50, Epoch: r.log.EpochAt(49), Oldest: -1}
	r.close()

	r.loseIDFiles()
	succeeds(t, vfs.WriteFileAtomic(r.fs, testDir, idmap.Name(50), empty.Encode()))
	r.open(true)
	x.show()

	x.knowsFifty()
	r.hasNoIDFault()
}
