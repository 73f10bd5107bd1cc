package plog

import (
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/idrun"
	"sekali/internal/storage/space"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
)

func TestACrashAtAnyStepOfACheckpointOrMergeLosesNoID(t *testing.T) {
	slow.Sweep(t)
	plans := []vfs.CrashPlan{{}, {KeepUnsynced: 50, Garble: true}, {Seed: 1000, KeepUnsynced: 70}, {KeepUnsynced: 100}}

	for nth, hit := 1, true; hit; nth++ {
		for _, plan := range plans {
			x := newRunTopic(t, 1)
			r := x.parts[0]
			disk := x.withFaults(0)
			x.send(0, 1, inTxn, "pending")

			var after *vfs.Mem
			var marks map[MarkKind]int64
			acknowledged, sent := 0, 0
			rule := disk.Add(vfs.Rule{Match: idmap.FilePrefix + "*", Nth: nth, Do: func() {
				plan.Seed += uint64(nth)
				after, acknowledged = r.mem.Crash(plan), sent
				marks = map[MarkKind]int64{MarkDurable: r.marks.get(MarkDurable), MarkRecovery: r.marks.get(MarkRecovery)}
			}})
			for after == nil && sent < 6*7 {
				x.send(0, -1, 0, series(sent, 7)...)
				sent += 7
				x.pass(time.Second)
			}

			hit = rule.Hits() > 0
			if !hit {
				r.hasRuns(3)
				break
			}

			r.log.shut(&down{ErrClosed})
			r.mem, r.fs, r.marks.at, r.ev.faults = after, after, marks, nil
			r.o.Epoch++
			r.open(false)
			x.show()
			x.knows(0, 0, acknowledged)
			x.rejects(ErrIDPending, 0, -1, 0, "pending")

			for range 3 {
				x.pass(time.Second)
			}
			r.hasRuns(int(r.log.IDState().Runs))
			r.hasNoIDFault()
		}
	}
}

func TestAFailureAtAnyStepOfACheckpointOrMergeLosesNoID(t *testing.T) {
	slow.Sweep(t)
	for nth, hit := 1, true; hit; nth++ {
		x := newRunTopic(t, 1)
		r := x.parts[0]
		rule := x.withFaults(0).Add(vfs.Rule{Match: idmap.FilePrefix + "*", Nth: nth, Err: syscall.EIO})
		for i := range 6 {
			x.spill(0, 7*i, 7)
		}

		hit = rule.Hits() > 0
		rule.Remove()
		x.pass(mergeRetry)
		x.knows(0, 0, 42)

		r.ev.faults = nil
		r.crash(crashAll)
		r.open(false)
		x.show()
		x.knows(0, 0, 42)
		r.hasNoIDFault()
	}
}

// The model is the set of committed ids. Every other record of the log is aborted or pending.
func TestRunsAreAFunctionOfTheLog(t *testing.T) {
	for seed := range uint64(6) {
		rng := rand.New(rand.NewPCG(seed, 1))
		x, model := newRunTopic(t, 1, func(o *Options) { o.Config.SegmentBytes = 2000 }), newIDTopic(t, 1)
		r := x.parts[0]
		for step := range 200 {
			x.randomStep(rand.New(rand.NewPCG(seed, uint64(step))), step)
			model.randomStep(rand.New(rand.NewPCG(seed, uint64(step))), step)
			succeeds(t, r.sync())

			switch rng.IntN(20) {
			case 0:
				r.close()
			case 1:
				r.crash(vfs.CrashPlan{Seed: seed, KeepUnsynced: 50, Garble: true})
			case 2:
				r.kill()
				r.loseIDFiles()
			default:
				x.pass(time.Second)
				continue
			}
			r.open(false)
			x.show()
		}

		if got, want := allIDs(r.log), allIDs(model.parts[0].log); !slices.Equal(got, want) || r.log.IDState().Runs == 0 {
			t.Errorf("seed %d: %d ids with %+v, and %d without runs", seed, len(got), r.log.IDState(), len(want))
		}
		r.hasNoIDFault()
	}
}

// allIDs returns the settled ids of a log by offset, and then the pending ones.
func allIDs(l *Log) (all []idmap.Entry) {
	settled, pending, _ := l.IDs()
	for _, dated := range settled {
		all = append(all, dated.Entries...)
	}
	slices.SortFunc(all, func(a, b idmap.Entry) int { return int(a.Offset - b.Offset) })
	for _, x := range pending {
		all = append(all, x.Entries...)
	}
	return all
}

func TestADamagedPageRejectsOnlyWhatNeedsItUntilTheRebuild(t *testing.T) {
	x := newRunTopic(t, 1)
	r := x.parts[0]
	disk := x.withFaults(0)
	x.spill(0, 0, 7)
	x.spill(0, 7, 7)
	r.spoilFirstPage()

	x.rejects(ErrIDsUnavailable, 0, -1, 0, "0")
	if _, ok := r.log.FindID([]byte("0")); ok || r.log.IDState().Rejects != idmap.RejectDamage {
		t.Fatalf("found: %t, %+v", ok, r.log.IDState())
	}

	var during idmap.State
	disk.Add(vfs.Rule{Op: "datasync", Match: runPattern, Nth: 1, Do: func() {
		during = r.log.IDState()
		x.rejects(ErrIDsUnavailable, 0, -1, 0, "0")
		x.knows(0, 7, 7)
		x.takes(0, "during")
	}})
	x.pass(0)
	if !during.Rebuilding || !during.Damaged || during.Loading || during.Progress != 0.5 {
		t.Errorf("during the rebuild: %+v", during)
	}

	x.pass(0)
	for range 2 {
		x.knows(0, 0, 14)
		responded(t, x.send(0, -1, 0, "during"), 21, "0:0@21")
		r.hasRuns(2)
		x.killAll()
	}
	if faults := r.idFaults(); len(faults) != 1 || !strings.Contains(faults[0], idrun.ErrDamaged.Error()) {
		t.Errorf("faults: %q", faults)
	}
}

func TestARebuildBesideDamagedRunsWaitsForSpace(t *testing.T) {
	x := newRunTopic(t, 1, func(o *Options) { o.Load = new(Load) })
	r := x.parts[0]
	x.spill(0, 0, 7)
	r.spoilFirstPage()
	x.rejects(ErrIDsUnavailable, 0, -1, 0, "0")

	r.o.Load.Full.Store(true)
	x.pass(0)
	r.hasRuns(1)
	if s := r.log.IDState(); !s.Damaged || s.Rebuilding || r.o.IDNode.Usage().MemoryBytes > 0 {
		t.Fatalf("%+v, %+v", s, r.o.IDNode.Usage())
	}

	r.o.Load.Full.Store(false)
	x.pass(0)
	x.knows(0, 0, 7)
}

func TestADamagedFilterRejectsNothingAndIsRewritten(t *testing.T) {
	x := newRunTopic(t, 1)
	r := x.parts[0]
	x.spill(0, 0, 7)
	spoiled := r.firstRun()
	for at := int64(64); at < idrun.FilterBytes(spoiled); at += 64 {
		r.spoilRun(spoiled, at)
	}

	x.knows(0, 0, 7)
	x.takes(0, "new")
	x.pass(0)
	x.pass(0)
	r.hasRuns(1)
	if faults := r.idFaults(); r.firstRun() == spoiled || len(faults) != 1 {
		t.Errorf("%+v after %q", r.firstRun(), faults)
	}
	x.knows(0, 0, 7)
}

func TestTheScrubFindsDamageInAFollowersRun(t *testing.T) {
	x, y := newRunTopic(t, 1, replicated), newRunTopic(t, 1, replicated)
	follower := y.parts[0]
	x.leadAll(1)
	x.spill(0, 0, 7)
	follower.copyFrom(x.parts[0], true)
	y.pass(0)

	follower.spoilFirstPage()
	follower.log.VerifyAnew()
	succeeds(t, follower.log.Scrub(0, func(_, _ int64) bool { return true }))
	y.pass(0)

	y.leadAll(2)
	y.knows(0, 0, 7)
}

func TestAnUnusableRunIsRebuiltAtTheStartInRuns(t *testing.T) {
	for name, spoil := range map[string]func(r *rig, name string){
		"missing":   func(r *rig, name string) { succeeds(t, r.fs.Remove(testDir+"/"+name)) },
		"shortened": func(r *rig, name string) { r.write(name, r.file(name)[:4096]) },
		"another":   func(r *rig, name string) { r.write(name, r.file(r.runNames()[1])) },
	} {
		t.Run(name, func(t *testing.T) {
			x := newRunTopic(t, 1)
			r := x.parts[0]
			for i := range 30 {
				x.spill(0, 7*i, 7)
			}
			r.close()
			spoil(r, r.runNames()[0])

			var most int64
			note := func() { most = max(most, r.o.IDNode.Usage().MemoryBytes/idmap.BytesPerID) }
			r.fs = vfs.Inject(r.mem, vfs.Rule{Match: runPattern, Do: note})
			r.open(true)
			x.show()
			if s := r.log.IDState(); most != 7 || s.Runs > 8 || len(r.idFaults()) != 1 {
				t.Errorf("up to %d ids in memory, %+v, %q", most, s, r.idFaults())
			}

			r.hasRuns(int(r.log.IDState().Runs))
			x.knows(0, 0, 210)
		})
	}
}

func TestFullFilesBecomeRunsWhileTheyAreRead(t *testing.T) {
	const ids = 2*idmap.FileIDs + 100
	permitted := false
	node := &idmap.Node{Sizes: idmap.Sizes{FirstRun: 1000}, Permits: func() bool { return permitted }}
	x := newIDTopic(t, 1, onNode(node), atMostIDs(ids), func(o *Options) { o.Config.SegmentBytes = 16 << 20 })
	r := x.parts[0]
	x.spill(0, 0, ids)
	r.close()
	if names := r.idFileNames(); len(names) != 3 || len(r.runNames()) > 0 {
		t.Fatalf("below the level: %q", names)
	}

	permitted = true
	r.open(true)
	x.show()
	if s := r.log.IDState(); s.Runs != 2 || s.MemoryBytes != 100*idmap.BytesPerID {
		t.Fatalf("%+v", s)
	}

	x.pass(0)
	x.killAll()
	x.knows(0, 0, 1000)
	x.knows(0, ids-1000, 1000)
	if names := r.idFileNames(); len(names) != 3 || r.log.IDStats().IDs != ids {
		t.Errorf("%+v in %q", r.log.IDStats(), names)
	}
	r.hasNoIDFault()
}

func TestALoadersRunsAreNotSafeBeforeTheirMarkersAreCommitted(t *testing.T) {
	x := newRunTopic(t, 2, replicated)
	r := x.parts[0]
	x.leadAll(1)
	x.send(0, 1, inTxn, series(0, 7)...)
	r.commitAll()
	x.end(0, 1, true)

	x.killAll()
	x.leadAll(2)
	r.log.Commit(2, 7)
	r.hasRuns(1)
	x.rejects(ErrIDPending, 1, -1, 0, "0")

	succeeds(t, r.log.Follow(3))
	succeeds(t, r.log.Truncate(3, 7))
	x.leadAll(4)
	x.end(0, 1, false)
	x.takes(0, "0")
}

func TestAnImageStopsNoRunAndNeedsNoRebuild(t *testing.T) {
	x := newRunTopic(t, 1)
	r := x.parts[0]
	for i := range 4 { // their merge is done, and not listed yet
		x.spill(0, 7*i, 7)
	}
	x.send(0, -1, 0, series(28, 2)...)
	image, err := r.log.Image()
	succeeds(t, err)
	defer image.Release()

	for i := range 10 {
		x.spill(0, 30+7*i, 7)
	}
	if s, d := r.log.IDState(), r.log.ids.state.Load(); s.MemoryBytes != 0 || d.filed.Load() != 100 {
		t.Fatalf("while the image is held: %+v, files up to %d", s, d.filed.Load())
	}

	y := restoreImage(r, image)
	y.parts[0].hasRuns(4)
	y.knows(0, 0, 30)
	y.takes(0, "30")
	y.parts[0].hasNoIDFault()

	image.Release()
	for range 4 {
		x.pass(0)
	}
	r.hasRuns(int(r.log.IDState().Runs))
	r.hasNoIDFault()
}

func TestACopyOfADamagedRunIsRebuilt(t *testing.T) {
	x := newRunTopic(t, 1)
	r := x.parts[0]
	x.spill(0, 0, 7)
	r.spoilFirstPage()

	image, err := r.log.Image()
	succeeds(t, err)
	defer image.Release()
	restoreImage(r, image).knows(0, 0, 7)
	if !r.log.IDState().Damaged {
		t.Error("the source has not noticed")
	}
}

func TestOnAFullDiskIDsStayWhereTheyAre(t *testing.T) {
	x := newRunTopic(t, 1)
	r := x.parts[0]
	disk := x.withFaults(0)
	for i := range 3 {
		x.spill(0, 7*i, 7)
	}

	for _, c := range []struct{ nth, runs int }{{1, 3}, {2, 4}} { // the next run, and then the merge after it
		rule := disk.Add(vfs.Rule{Op: "datasync", Match: runPattern, Nth: c.nth, Times: -1, Err: syscall.ENOSPC})
		x.send(0, -1, 0, series(21, 7)...)
		x.pass(0)
		rule.Remove()
		r.hasRuns(c.runs)
		x.knows(0, 0, 28)
	}

	x.pass(mergeRetry)
	x.pass(0)
	r.hasRuns(1)
}

func TestAMergeBeginsOnlyIfItFitsAboveTheReserve(t *testing.T) {
	x := newRunTopic(t, 1, func(o *Options) {
		o.FS.(*vfs.Mem).SetCapacity(64 << 20)
		o.Load = &Load{Space: space.New(o.FS, testDir, false)}
	})
	r := x.parts[0]
	_, usable, err := r.o.Load.Space.ForRecords(r.mem).Free(testDir)
	succeeds(t, err)
	succeeds(t, vfs.WriteFileAtomic(r.mem, "/data", "ballast", make([]byte, usable-3<<20)))

	for i := range 4 {
		x.spill(0, 7*i, 7)
	}
	x.pass(0)
	r.hasRuns(4)

	succeeds(t, r.mem.Remove("/data/ballast"))
	r.o.Load.Space.Fits(space.Records)
	x.pass(0)
	x.pass(0)
	r.hasRuns(1)
	r.hasNoIDFault()
}

func TestAFollowersTruncationKeepsItsRuns(t *testing.T) {
	x := newRunTopic(t, 1, replicated)
	r := x.parts[0]
	x.leadAll(1)
	x.spill(0, 0, 7)
	kept := r.firstRun()
	x.send(0, -1, 0, series(7, 5)...)
	x.pass(time.Minute)

	succeeds(t, r.log.Follow(2))
	succeeds(t, r.log.Truncate(2, 7))
	x.leadAll(3)
	x.takes(0, "7=another")
	x.knows(0, 0, 7)
	if r.firstRun() != kept || r.o.IDNode.Usage().Runs != 1 {
		t.Errorf("%+v, %+v", r.firstRun(), r.o.IDNode.Usage())
	}
	r.hasNoIDFault()
}

func TestACutBelowTheNewestFileRebuilds(t *testing.T) {
	x := newRunTopic(t, 1, replicated)
	r := x.parts[0]
	x.leadAll(1)
	x.spill(0, 0, 7)
	x.spill(0, 7, 7)

	x.killAll() // the high watermark goes back, so that the newest file lies above it
	succeeds(t, r.log.Follow(2))
	succeeds(t, r.log.Truncate(2, 7))
	x.leadAll(3)
	r.hasRuns(1)
	x.takes(0, "7=another")
	x.knows(0, 0, 7)
}

func TestAHitInARunWhoseBatchWasGivenUpCountsForNothing(t *testing.T) {
	x := newRunTopic(t, 1)
	r := x.parts[0]
	x.spill(0, 0, 7)
	size := r.log.Size()
	x.spill(0, 7, 7)
	r.close()

	r.write(logName(0), append(batch.AppendEmpty(nil, 0, 6, 1), r.file(logName(0))[size:]...))
	r.write(idmap.StaleFile, nil)
	r.open(true)
	x.show()

	for i := range 2 { // also once the stale mark is gone
		r.hasRuns(2)
		x.takes(0, itoa(int64(i)))
		x.knows(0, 7, 7)
		if offsets, _ := r.log.FindID([]byte("6")); len(offsets) > 0 {
			t.Errorf("found at %v", offsets)
		}
		x.pass(0)
		x.killAll()
	}
	x.takes(0, "5=other content")

	if stale, err := r.log.idFilesStale(); stale || err != nil {
		t.Errorf("the files are still stale: %v", err)
	}
}

func TestExpiredRunsGoOnAFullDisk(t *testing.T) {
	x := newRunTopic(t, 1, func(o *Options) { o.Load = new(Load) })
	r := x.parts[0]
	x.spill(0, 0, 7)

	r.o.Load.Full.Store(true)
	x.pass(testWindow)
	r.hasRuns(0)
}

func TestRetentionGoesOnBelowARebuildThatLacksSpace(t *testing.T) {
	x := newRunTopic(t, 1, smallSegments, func(o *Options) { o.Load = new(Load) })
	r := x.parts[0]
	for i := range 3 {
		x.spill(0, 7*i, 7)
	}
	r.close()
	r.loseIDFiles()
	for i, age := range []time.Duration{3 * testWindow, 2 * testWindow, 0} {
		succeeds(t, r.mem.SetChanged(testDir+"/"+logName(int64(7*i)), testWall-age.Milliseconds()))
	}

	r.o.Load.Full.Store(true)
	r.o.Config.RetainBytes = 0
	r.open(true)
	x.show()
	x.pass(0)
	if s, start := r.log.IDState(), r.log.Offsets().Start; !s.Loading || s.Runs > 0 || start != 14 {
		t.Fatalf("%+v, in a log from %d on", s, start)
	}

	r.o.Load.Full.Store(false)
	x.pass(0)
	x.knows(0, 14, 7)
}

func TestARebuildBelowTheLevelKeepsToTheLimit(t *testing.T) {
	node := &idmap.Node{Sizes: idmap.Sizes{DefaultMax: 10}, Permits: func() bool { return false }}
	x := newIDTopic(t, 1, onNode(node), idsWith(func(c *idmap.Config) { c.WindowMs = 0 }))
	r := x.parts[0]
	x.spill(0, 0, 50)

	r.o.Config.IDs.WindowMs = testWindow.Milliseconds() // while the node was down
	x.killAll()
	x.knows(0, 40, 10)
	if n := r.log.IDStats().IDs; n != 10 {
		t.Errorf("%d ids", n)
	}
}

func TestAnIDThatArrivesDuringARebuildGetsItsWholeWindow(t *testing.T) {
	x := newRunTopic(t, 1)
	r := x.parts[0]
	disk := x.withFaults(0)
	x.spill(0, 0, 7)
	r.spoilFirstPage()
	x.rejects(ErrIDsUnavailable, 0, -1, 0, "0")

	disk.Add(vfs.Rule{Op: "datasync", Match: runPattern, Nth: 1, Do: func() {
		r.clk.Advance(testWindow / 2)
		x.takes(0, "7")
	}})
	x.pass(0)
	x.commit(0)

	x.pass(testWindow * 3 / 4)
	x.knows(0, 7, 1)
}
