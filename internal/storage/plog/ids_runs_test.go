package plog

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sekali/internal/clock"
	"sekali/internal/storage/idmap"
	"sekali/internal/vfs"
)

func TestIDsInRunsAreFoundFromEveryPartition(t *testing.T) {
	x := newRunTopic(t, 2)
	r := x.parts[0]
	x.spill(0, 0, 6)
	r.hasRuns(0)
	x.spill(0, 6, 1)
	r.hasRuns(1)
	x.spill(0, 7, 2)

	for range 2 {
		responded(t, x.send(1, -1, 0, "3", "8"), x.parts[1].log.Offsets().End-2, "0:0@3", "1:0@8")
		if _, err := x.try(1, -1, 0, "3=other"); err == nil {
			t.Fatal("an id in a run was stored with other content")
		}

		offsets, ok := r.log.FindID([]byte("5"))
		settled, _, _ := r.log.IDs()
		if !ok || !slices.Equal(offsets, []int64{5}) || len(settled[0].Entries) != 7 || r.log.IDStats().IDs != 9 {
			t.Fatalf("found at %v among %+v", offsets, settled)
		}
		if s := r.log.IDState(); s.MemoryBytes != 2*idmap.BytesPerID || s.PageReads == 0 || s.RunBytes <= s.FilterBytes {
			t.Fatalf("%+v", s)
		}
		x.killAll()
	}
	r.hasNoIDFault()
}

func TestPartitionsWriteTheirFirstRunsOneAfterTheOther(t *testing.T) {
	const partitions, least = 8, 32
	x := newIDTopic(t, partitions, onNode(&idmap.Node{Sizes: idmap.Sizes{FirstRun: least}}))
	for p := range partitions {
		x.spill(p, 100*p, least)
	}

	for round := range partitions {
		for p, r := range x.parts {
			x.spill(p, 100*p+least+round, 1)
			if has := len(r.runNames()) > 0; has != (p <= round) {
				t.Fatalf("with %d ids, partition %d has the runs %q", least+round+1, p, r.runNames())
			}
		}
	}

	for p := range partitions {
		x.knows(0, 100*p, least+partitions)
	}
}

func TestARetryBySequenceNamesOriginalsInRuns(t *testing.T) {
	x := newRunTopic(t, 1)
	x.send(0, 1, 0, "a")
	responded(t, x.send(0, 2, 0, "a", "b"), 1, "0:0@0")
	x.spill(0, 0, 7)

	clear(x.seqs)
	responded(t, x.send(0, 2, 0, "a", "b"), 1, "0:0@0")
}

func TestMergesKeepRunsFewAndCloseThem(t *testing.T) {
	node := &idmap.Node{Sizes: idmap.Sizes{FirstRun: 6, NextRun: 3, MergeStep: 16}}
	x := newIDTopic(t, 1, onNode(node))
	r := x.parts[0]
	for i := range 360 { // two windows
		x.spill(0, 7*i, 7)
		x.pass(testWindow / 180)
		if s := r.log.IDState(); s.Runs > 14 {
			t.Fatalf("after %d runs: %+v", i, s)
		}
	}

	x.knows(0, 7*181, 7*179)
	x.takes(0, itoa(7*179))
	if low := r.firstRun().Low; low < 7*120 {
		t.Errorf("a run still has offset %d", low)
	}

	r.close()
	if u := node.Usage(); u != (idmap.Usage{}) {
		t.Errorf("after the close: %+v", u)
	}
	r.hasNoIDFault()
}

func TestALargeMergeHoldsUpNeitherRunsNorSmallMerges(t *testing.T) {
	x := newRunTopic(t, 1)
	r := x.parts[0]
	for i := range 4 {
		x.spill(0, 500*i, 500)
	}
	for i := range 4 {
		x.spill(0, 2000+3*i, 3)
	}

	x.pass(0)
	if s := r.log.IDState(); s.Runs != 5 || s.MemoryBytes != 0 || len(r.runNames()) != 6 {
		t.Fatalf("%+v with %q", s, r.runNames())
	}
	for range 2000 / 32 {
		x.pass(0)
	}
	r.hasRuns(2)
	x.knows(0, 0, 2012)
}

// The writer is stopped in its search, at the page that its old id needs, while its new id is stored elsewhere and
// moves on into a run.
func TestAnIDThatMovesDuringASearchIsStoredOnce(t *testing.T) {
	for _, runs := range []int{1, 4} {
		x := newRunTopic(t, 2)
		disk := x.withFaults(0)
		x.spill(0, 0, 7)

		rule := disk.Add(vfs.Rule{Op: "readat", Match: runPattern, Nth: 1, Do: func() {
			for i := range runs {
				x.spill(0, 7+7*i, 7)
			}
			x.pass(0)
		}})
		responded(t, x.send(1, -1, 0, "0", "7", "new"), 0, "0:0@0", "1:0@7")
		if rule.Hits() != 1 {
			t.Fatal("the search read no page")
		}
	}
}

func TestWritersBesideRealMergesStoreEachIDOnce(t *testing.T) {
	const ids, partitions = 3000, 3
	node := &idmap.Node{Sizes: idmap.Sizes{FirstRun: 20, NextRun: 10, MergeStep: 64}}
	x := newIDTopic(t, partitions, onNode(node), func(o *Options) { o.Clock = clock.Real() })

	var stored [ids]atomic.Int32
	var writers sync.WaitGroup
	for p, r := range x.parts {
		writers.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(p), 0))
			for next := 0; next < ids; {
				from := max(next-rng.IntN(2)*rng.IntN(ids), 0) / 5 * 5
				out, err := r.log.Append(in(withID(-1, -1, 0, series(from, 5)...)))
				if err == nil && out.Drops == nil {
					stored[from].Add(1)
				}
				if err != nil && !errors.Is(err, ErrIDPending) {
					t.Error(err)
					return
				}
				if err == nil && from == next {
					next += 5
				}
				r.tickIDs()
			}
		})
	}
	writers.Wait()

	for from := 0; from < ids; from += 5 {
		if n := stored[from].Load(); n != 1 {
			t.Fatalf("the ids from %d on were stored %d times", from, n)
		}
	}
	for _, r := range x.parts {
		r.close()
		r.hasNoIDFault()
	}
	if u := node.Usage(); u != (idmap.Usage{}) {
		t.Errorf("after the close: %+v", u)
	}
}

func TestATransactionKeepsItsIDsForAWindowFromItsCommit(t *testing.T) {
	x := newRunTopic(t, 1, func(o *Options) { o.Config.SegmentBytes, o.Config.RetainBytes = 1000, 0 })
	r := x.parts[0]
	x.send(0, 1, inTxn, "late")
	for i := range 12 {
		x.spill(0, 7*i, 7)
		x.pass(testWindow / 2)
	}
	x.rejects(ErrIDPending, 0, -1, 0, "late")

	x.end(0, 1, true)
	x.spill(0, 100, 7)
	x.pass(testWindow - time.Minute)
	x.killAll()
	if out := x.send(0, -1, 0, "late"); out.Base != 0 || r.log.Offsets().Start != 0 {
		t.Fatalf("%+v, in a log from %d on", out, r.log.Offsets().Start)
	}
	r.hasRuns(1)

	x.pass(time.Minute + idGraceMax)
	x.takes(0, "late")
}

func TestNoStepOfTheClockShortensTheWindowOfARun(t *testing.T) {
	for _, step := range []time.Duration{-2 * testWindow, -2 * time.Second, 2 * testWindow} {
		x := newRunTopic(t, 1, func(o *Options) { o.Calm = clock.NewCalm(o.Clock, clock.SteadyUntil(testWall)) })
		r := x.parts[0]
		x.spill(0, 0, 7)
		x.pass(testWindow / 2)
		x.spill(0, 7, 7)

		r.clk.SetWall(r.clk.Wall() + step.Milliseconds())
		x.spill(0, 14, 7)
		x.pass(testWindow - time.Second)
		x.knows(0, 7, 14)
	}
}

func TestWhenFullForgetRunsRememberAtLeastTheLimit(t *testing.T) {
	const limit = 4000
	x := newRunTopic(t, 1, idsWith(func(c *idmap.Config) { c.MaxIDs, c.Forget = limit, true }),
		func(o *Options) { o.IDNode.Sizes.MergeStep = 1000 })
	r := x.parts[0]
	for at := 0; at < 5*limit; at += 250 {
		x.spill(0, at, 250)
		if n := r.log.IDStats().IDs; n < int64(min(at+250, limit)) || n >= limit+limit/1000 {
			t.Fatalf("%d ids of %d are remembered", n, at+250)
		}
	}

	x.knows(0, 4*limit, limit)
	x.takes(0, itoa(4*limit-limit/1000-1))
	if low := r.firstRun().Low; low < 3*limit {
		t.Errorf("a run still has offset %d", low)
	}
}

func TestALimitThatIsSetCountsTheIDsInRuns(t *testing.T) {
	x := newRunTopic(t, 1, atMostIDs(10))
	r := x.parts[0]
	x.spill(0, 0, 8)
	x.pass(testWindow / 2)
	x.spill(0, 8, 2)
	x.rejects(ErrIDsFull, 0, -1, 0, "new")

	x.pass(time.Minute)
	x.rejects(ErrIDsFull, 0, -1, 0, "new")
	if s := r.log.IDState(); s.Rejects != idmap.RejectLimit || s.RejectsFor != time.Minute || s.RejectedAgo != 0 {
		t.Fatalf("%+v", s)
	}

	x.pass(testWindow / 2)
	x.takes(0, "new")
	if s := r.log.IDState(); s.Rejects != idmap.RejectNone {
		t.Fatalf("%+v", s)
	}
}

func TestRunsGoWithTheirWindow(t *testing.T) {
	for name, end := range map[string]func(*idTopic){
		"idle":      func(x *idTopic) { x.pass(testWindow) },
		"shortened": func(x *idTopic) { x.parts[0].configureIDs(func(c *idmap.Config) { c.WindowMs = 1000 }) },
		"off":       func(x *idTopic) { x.parts[0].configureIDs(func(c *idmap.Config) { c.WindowMs = 0 }) },
		"trimmed":   func(x *idTopic) { succeeds(t, x.parts[0].log.DeleteBefore(14)) },
	} {
		t.Run(name, func(t *testing.T) {
			x := newRunTopic(t, 1)
			r := x.parts[0]
			x.spill(0, 0, 7)
			x.spill(0, 7, 7)
			x.pass(time.Minute)
			r.hasRuns(2)

			end(x)
			x.pass(0)
			r.hasRuns(0)
			if u := r.o.IDNode.Usage(); u != (idmap.Usage{}) {
				t.Errorf("%+v", u)
			}

			x.killAll()
			x.takes(0, "13")
			r.hasNoIDFault()
		})
	}
}

func TestATrimForgetsAPartOfARun(t *testing.T) {
	x := newRunTopic(t, 1)
	r := x.parts[0]
	disk := x.withFaults(0)
	disk.Add(vfs.Rule{Op: "datasync", Match: runPattern, Nth: 1, Do: func() { succeeds(t, r.log.DeleteBefore(2)) }})
	x.spill(0, 0, 9)
	x.takes(0, "1=while the run was written")

	succeeds(t, r.log.DeleteBefore(4))
	x.killAll()
	x.takes(0, "3=afterwards")
	x.knows(0, 4, 5)
}

func TestTheFeatureIsListedBeforeAnEarlierReleaseWouldForget(t *testing.T) {
	var permitted, listed bool
	failure := errors.New("no list")
	node := &idmap.Node{Sizes: idmap.Sizes{FirstRun: 10, DefaultMax: 10}, Permits: func() bool { return permitted }}
	node.List = func() error {
		listed = failure == nil
		return failure
	}

	x := newIDTopic(t, 1, onNode(node))
	r := x.parts[0]
	rejects := func(want idmap.Reject) {
		t.Helper()
		x.rejects(ErrIDsFull, 0, -1, 0, "new")
		x.knows(0, 0, 10)
		if s := r.log.IDState(); s.Rejects != want || s.Runs > 0 || listed {
			t.Fatalf("%+v, listed: %t", s, listed)
		}
	}

	x.spill(0, 0, 10)
	rejects(idmap.RejectLevel)
	permitted = true
	rejects(idmap.RejectUnlisted)

	failure = nil
	x.pass(time.Minute)
	if listed {
		t.Fatal("listed without need")
	}
	x.takes(0, "new")
	if !listed {
		t.Fatal("not listed")
	}

	x.pass(0)
	r.hasRuns(1)
	x.rejects(ErrIDsTooMany, 0, 1, inTxn, series(100, 11)...)

	permitted = false // as on a node that starts with an old view
	x.killAll()
	x.spill(0, 10, 11)
	x.knows(0, 0, 21)
}

func TestAFollowerKeepsWhatItsLeaderKeepsWhateverItsLevel(t *testing.T) {
	permitted := false
	late := &idmap.Node{Sizes: idmap.Sizes{FirstRun: 6, DefaultMax: 6}, Permits: func() bool { return permitted }}
	x, y := newRunTopic(t, 1, replicated), newIDTopic(t, 1, replicated, onNode(late))
	leader, follower := x.parts[0], y.parts[0]
	x.leadAll(1)
	for i := range 3 {
		x.spill(0, 10*i, 10)
		follower.copyFrom(leader, true)
		x.pass(testWindow / 4)
		y.pass(testWindow / 4)
	}

	y.killAll()
	follower.hasRuns(0)
	permitted = true
	follower.copyFrom(leader, true)
	y.pass(0)
	follower.hasRuns(1)

	x.pass(testWindow / 4)
	follower.copyFrom(leader, true)
	y.pass(testWindow) // its own dates are later than the leader's
	y.leadAll(2)
	y.knows(0, 10, 20)
	y.takes(0, "9")
}

func TestAFollowerStaysBoundedWhileATransactionHoldsTheFloor(t *testing.T) {
	x, y := newRunTopic(t, 1, replicated), newRunTopic(t, 1, replicated)
	leader, follower := x.parts[0], y.parts[0]
	x.leadAll(1)
	x.send(0, 1, inTxn, "open")
	for i := range 40 {
		x.pass(testWindow / 4)
		y.pass(testWindow / 4)
		x.spill(0, 7*i, 7)
		follower.copyFrom(leader, true)
		y.pass(0)
	}

	y.pass(2 * testWindow) // without a leader nobody could retry, so nothing more expires
	if s := follower.log.IDState(); s.Runs > 5 {
		t.Fatalf("%+v", s)
	}
	y.leadAll(2)
	y.knows(0, 7*35, 7*5)
	y.rejects(ErrIDPending, 0, -1, 0, "open")
}

func TestTheNodesMemoryMakesSmallRunsAndThenRejects(t *testing.T) {
	node := &idmap.Node{MemoryBytes: 100 * idmap.BytesPerID}
	x := newIDTopic(t, 2, onNode(node))
	x.spill(0, 0, 45)
	x.spill(1, 45, 5)
	x.parts[0].hasRuns(0)

	x.spill(1, 50, 5)
	x.pass(0)
	x.parts[0].hasRuns(1)
	x.parts[1].hasRuns(0)

	x.send(0, -1, 0, series(55, 95)...)
	x.rejects(ErrIDsFull, 1, -1, 0, "new")
	if s := x.parts[1].log.IDState(); s.Rejects != idmap.RejectMemory {
		t.Fatalf("%+v", s)
	}
	x.pass(0)
	x.takes(1, "new")
	x.knows(1, 0, 150)
}

func TestAMirrorKeepsEveryIDThatItsSourceMayRemember(t *testing.T) {
	permitted := false
	node := tinyNode()
	node.Sizes.DefaultMax, node.Permits = 10, func() bool { return permitted }
	x := newIDTopic(t, 1, onNode(node), func(o *Options) { o.Config.Mirror = "dr/1" })
	r := x.parts[0]
	mirror := func(floor int64) error {
		end := r.log.Offsets().End
		v := withID(-1, -1, 0, series(int(end), 7)...)
		v.Stamp(end, 0)
		_, err := r.log.AppendMirrored(MirroredIn{Owner: "dr/1", End: end, Batches: v, IDFloor: floor})
		x.pass(0)
		return err
	}
	remembers := func(want int64) {
		t.Helper()
		if got := r.log.IDStats().IDs; got != want {
			t.Fatalf("%d ids, want %d", got, want)
		}
	}

	succeeds(t, mirror(0))
	if err := mirror(0); !errors.Is(err, ErrIDsFull) {
		t.Fatalf("above the limit of the old level: %v", err)
	}
	remembers(7)

	permitted = true
	succeeds(t, errors.Join(mirror(0), mirror(0), mirror(3)))
	remembers(25)

	x.pass(2 * testWindow) // the source's window may have grown
	succeeds(t, mirror(3))
	remembers(32)

	x.pass(2 * testWindow) // the source is loading its ids
	succeeds(t, mirror(-1))
	remembers(39)

	x.pass(2 * testWindow) // a source that reports no floor
	succeeds(t, mirror(0))
	remembers(7)
	r.hasRuns(1)
}

func TestAFollowerCountsNoGraceWhileItsLeaderLoads(t *testing.T) {
	x, y := newRunTopic(t, 1, replicated), newRunTopic(t, 1, replicated)
	leader, follower := x.parts[0], y.parts[0]
	x.leadAll(1)
	x.spill(0, 0, 7)
	follower.copyFrom(leader, true)

	follower.log.FollowIDs(1, IDProgress{})
	y.pass(2*testWindow + 2*idGraceMax)
	follower.log.FollowIDs(1, IDProgress{Held: 7})
	y.pass(0)

	y.leadAll(2)
	y.knows(0, 0, 7)
}
