package store

import (
	"errors"
	"os"
	"path"
	"testing"

	"sekali/internal/storage/wal"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
)

func withLateRing(c *Config) {
	withRing(64)(c)
	c.LateWAL = true
}

func TestLateWALComesWithTheFirstTick(t *testing.T) {
	m := vfs.NewMem()
	n := mustStart(t, m, withLateRing)
	n.create(t, "t", 1, nil)
	appendValues(t, n, 0, 0, 2)
	equal(t, "active at first", n.s.WAL().Active, false)

	n.tick(1)
	appendValues(t, n, 0, 2, 4)
	equal(t, "rounds", n.s.WAL().Rounds, 2)

	n = mustStart(t, cutPower(m, n), withLateRing)
	defer mustClose(t, n)
	hasValues(t, n, 0, 4)
}

func TestLateWALIsHastenedByManyFlushes(t *testing.T) {
	n := mustStart(t, vfs.NewMem(), withLateRing)
	defer mustClose(t, n)
	n.create(t, "t", 1, nil)

	appendValues(t, n, 0, 0, 2)
	equal(t, "asked for after a few flushes", len(n.s.wal.wake), 0)
	appendValues(t, n, 0, 2, walLateFlushes)
	equal(t, "asked for after many", len(n.s.wal.wake), 1)
}

func TestLateWALCrashAtEveryStep(t *testing.T) {
	slow.Sweep(t)
	for step, done := 1, false; !done; step++ {
		plan := vfs.CrashPlan{Seed: uint64(step), KeepUnsynced: step % 4 * 25, Garble: true}
		m, f := vfs.NewMem(), newFacts()
		n, err := start(vfs.Inject(m, vfs.Rule{Nth: step, Times: -1, Err: errDead}), withLateRing)
		if err == nil {
			err = errors.Join(f.script(n), n.close())
		}
		done = err == nil

		n = mustStart(t, m.Crash(plan), withLateRing)
		if err := f.verify(n); err != nil {
			t.Fatalf("file operation %d: %v", step, err)
		}
		mustClose(t, n)
	}
}

func TestAShortLifeReplacesNoFileNeedlessly(t *testing.T) {
	in := vfs.Inject(vfs.NewMem())
	n := mustStart(t, in, withLateRing)
	n.create(t, "t", 1, nil)
	mustClose(t, n)

	replaced := map[string]*vfs.Active{}
	for _, name := range []string{StartFile, CleanerFile, FormatFile, FeaturesFile, wal.ControlFile} {
		replaced[name] = in.Add(vfs.Rule{Op: "rename", Match: name})
	}
	n = mustStart(t, in, withLateRing)
	appendValues(t, n, 0, 0, 1)
	mustClose(t, n)

	for name, rule := range replaced {
		equal(t, "replacements of "+name, rule.Hits(), 0)
	}
}

func TestAnOffsetFileThatIsOnlyInTheCacheIsFlushed(t *testing.T) {
	m, want := vfs.NewMem(), Offsets{{"t", 0}: 7}
	ok(t, vfs.MkdirAllSync(m, dataDir, 0o700))
	copied, err := m.OpenFile(path.Join(dataDir, StartFile), os.O_RDWR|os.O_CREATE, 0o600)
	ok(t, err)
	_, err = copied.WriteAt(EncodeOffsets(want), 0)
	ok(t, errors.Join(err, copied.Close()))

	ok(t, newOffsetFile(m, dataDir, StartFile).write(func() Offsets { return want }))

	got, err := ReadOffsets(m.Crash(vfs.CrashPlan{}), dataDir, StartFile)
	ok(t, err)
	equal(t, "offset after a power cut", got[Place{"t", 0}], 7)
}
