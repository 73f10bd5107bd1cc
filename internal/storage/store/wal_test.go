package store

import (
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"

	"sekali/internal/storage/plog"
	"sekali/internal/storage/wal"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
)

func withRing(blocks int64) func(*Config) {
	return func(c *Config) { c.WAL, c.WALBytes = true, blocks*wal.BlockBytes }
}

// appendValues appends the values from to to-1 to a partition of "t", each acknowledged before the next.
func appendValues(t testing.TB, n *node, partition int32, from, to int) {
	t.Helper()
	for i := from; i < to; i++ {
		_, err := putDurable(log(t, n, "t", partition), oneBatch(-1, 0, fmt.Sprint("v", i)))
		ok(t, err)
	}
}

func hasValues(t testing.TB, n *node, partition int32, count int) {
	t.Helper()
	var want []string
	for i := range count {
		want = append(want, fmt.Sprint("v", i))
	}
	if got := readAll(log(t, n, "t", partition)); !slices.Equal(got, want) {
		t.Fatalf("partition %d holds %v, want %v", partition, got, want)
	}
}

// cutPower loses all that is not flushed, and ends the process.
func cutPower(m *vfs.Mem, n *node) *vfs.Mem {
	after := m.Crash(vfs.CrashPlan{})
	_ = n.close() // of a dead process
	return after
}

func TestWALCrashAtEveryStep(t *testing.T) {
	slow.Sweep(t)
	for step, done := 1, false; !done; step++ {
		kill, plan := step%3 == 0, vfs.CrashPlan{Seed: uint64(step), KeepUnsynced: step % 4 * 25, Garble: true}
		m, f := vfs.NewMem(), newFacts()
		n, err := start(vfs.Inject(m, vfs.Rule{Nth: step, Times: -1, Err: errDead}), withRing(4))
		if err == nil {
			err = errors.Join(f.script(n), n.close())
		}
		if done = err == nil; kill {
			m = m.Kill()
		} else {
			m = m.Crash(plan)
		}
		for _, edit := range []func(*Config){withRing(4), nil} {
			n = mustStart(t, m, edit)
			if err := f.verify(n); err != nil {
				t.Fatalf("kill %v, file operation %d: %v", kill, step, err)
			}
			m = m.Crash(plan)
			_ = n.close() // of a dead process
			f.epoch, f.open = n.s.Epoch(), map[string]bool{"a": true, "b": true}
		}
	}
}

func TestWALOneFlushForAllPartitions(t *testing.T) {
	m := vfs.NewMem()
	in := vfs.Inject(m)
	n := mustStart(t, in, withRing(64))
	topic := n.create(t, "t", 20, nil)
	flushes := in.Add(vfs.Rule{Op: "datasync"})
	done := make(chan error, 20)
	n.s.sync.turn.Lock()
	for _, l := range topic.Partitions {
		_, err := put(l, oneBatch(-1, 0, "v0"))
		ok(t, err)
		l.AfterDurable(1, &plog.Waiter{Fn: func(err error) { done <- err }})
	}
	n.s.sync.turn.Unlock()
	for range 20 {
		ok(t, <-done)
	}
	equal(t, "flushes", flushes.Hits(), 1)
	st, err := m.Stat(wal.SegmentPath(topic.parts[0].dir, 0))
	ok(t, err)
	equal(t, "length without zeros ahead", st.Size, topic.Partitions[0].Size())
	n = mustStart(t, cutPower(m, n), nil) // a start without the setting replays too
	defer mustClose(t, n)
	for p := range int32(20) {
		hasValues(t, n, p, 1)
	}
	equal(t, "replayed", n.s.Recovery().ReplayedBytes, 20*st.Size)
}

func TestWALLargeBatchIsWrittenOnce(t *testing.T) {
	n := mustStart(t, vfs.NewMem(), withRing(1024))
	defer mustClose(t, n)
	topic := n.create(t, "t", 1, nil)
	for range 3 {
		_, err := putDurable(topic.Partitions[0], oneBatch(-1, 0, strings.Repeat("x", 100<<10)))
		ok(t, err)
	}
	equal(t, "rounds", n.s.WAL().Rounds, 0)
	equal(t, "zeros ahead", zerosAhead(t, n, topic), 0)
}

// zerosAhead is how far the file of a topic's first partition reaches past its batches.
func zerosAhead(t testing.TB, n *node, topic *Topic) int64 {
	st, err := n.s.c.FS.Stat(wal.SegmentPath(topic.parts[0].dir, 0))
	ok(t, err)
	return st.Size - topic.Partitions[0].Size()
}

// A busy log that has the rounds to itself flushes its own file over zeros, small rounds too, until another has one.
func TestWALLeavesOutALogThatIsAlone(t *testing.T) {
	n := mustStart(t, vfs.NewMem(), withRing(1024))
	defer mustClose(t, n)
	topic := n.create(t, "t", 2, nil)
	round := func(partitions ...int) {
		done := make(chan error, len(partitions))
		n.s.sync.turn.Lock()
		for _, p := range partitions {
			out, err := put(topic.Partitions[p], oneBatch(-1, 0, strings.Repeat("x", 16<<10)))
			ok(t, err)
			topic.Partitions[p].AfterDurable(out.Until, &plog.Waiter{Fn: func(err error) { done <- err }})
		}
		n.s.sync.turn.Unlock()
		for range partitions {
			ok(t, <-done)
		}
	}
	for range 4 {
		round(0, 0, 0, 0, 0, 0)
	}
	if zerosAhead(t, n, topic) == 0 {
		t.Error("no zeros ahead of rounds of small batches")
	}
	round(0)
	equal(t, "rounds while alone", n.s.WAL().Rounds, 0)
	round(0, 1)
	round(0)
	equal(t, "rounds after a shared one", n.s.WAL().Rounds, 2)
	for range 2 * walAloneRounds {
		round(1)
		round(0, 0, 0)
	}
	before := n.s.WAL().Rounds
	equal(t, "rounds while two logs take turns", before, 2+4*walAloneRounds)
	for range 2 * walAloneRounds {
		round(0, 0, 0)
	}
	equal(t, "rounds until it is alone again", n.s.WAL().Rounds-before, walAloneRounds)
}

func TestWALFormat(t *testing.T) {
	m := vfs.NewMem()
	n := mustStart(t, m, withRing(8))
	n.create(t, "t", 1, nil)
	appendValues(t, n, 0, 0, 2)
	features, err := Features(m, dataDir)
	ok(t, err)
	same(t, "features", features, "wal")
	mustClose(t, n)
	m = m.Crash(vfs.CrashPlan{})
	version, err := markedVersion(m, dataDir)
	ok(t, err)
	names, err := m.ReadDir(dataDir)
	ok(t, err)
	if version != FormatVersion || slices.ContainsFunc(names, walName) || slices.Contains(names, FeaturesFile) {
		t.Fatalf("after a stop: format %d, %v", version, names)
	}
}

func TestWALFullFallsBackAndRecovers(t *testing.T) {
	m := vfs.NewMem()
	n := mustStart(t, m, withRing(4))
	n.create(t, "t", 2, nil)
	appendValues(t, n, 0, 0, 4)
	appendValues(t, n, 1, 0, 2)
	n.tick(1)
	appendValues(t, n, 0, 4, 6)
	if st := n.s.WAL(); st.Rounds != 6 || st.Full != 2 || st.Checkpoints != 1 {
		t.Fatalf("%+v", st)
	}
	n = mustStart(t, cutPower(m, n), nil)
	defer mustClose(t, n)
	hasValues(t, n, 0, 6)
	hasValues(t, n, 1, 2)
}

func TestWALFailedFlushOfTheRing(t *testing.T) {
	m := vfs.NewMem()
	n := mustStart(t, m, withRing(64))
	n.create(t, "t", 2, nil)
	appendValues(t, n, 1, 0, 1)
	m.FailSync(wal.RingFile, 1, syscall.EIO)
	appendValues(t, n, 0, 0, 3)
	if st := n.s.WAL(); st.Active || st.Rounds != 1 || n.told(NoticeWAL) != 1 {
		t.Fatalf("%+v, %+v", st, n.notices)
	}
	n = mustStart(t, cutPower(m, n), nil)
	defer mustClose(t, n)
	hasValues(t, n, 0, 3)
	hasValues(t, n, 1, 1)
}

// A segment whose background flush fails is rewritten from the ring, and until that succeeds the tail stays.
func TestWALFailedFlushOfASegment(t *testing.T) {
	for _, crash := range []bool{false, true} {
		m := vfs.NewMem()
		n := mustStart(t, m, withRing(8))
		n.create(t, "t", 2, nil)
		appendValues(t, n, 0, 0, 4)
		heal := m.FailSync(dataDir+"/t-0/*.log", 0, syscall.EIO)
		n.tick(12)
		if _, err := n.s.Partition(TP{Topic: "t"}); err == nil || n.s.WAL().Checkpoints != 0 {
			t.Fatalf("%v, %+v", err, n.s.WAL())
		}
		appendValues(t, n, 1, 0, 10)
		if heal(); !crash {
			n.tick(40)
			equal(t, "used", n.s.WAL().Used, 0)
			hasValues(t, n, 0, 4)
		}
		n = mustStart(t, cutPower(m, n), nil)
		hasValues(t, n, 0, 4)
		hasValues(t, n, 1, 10)
		mustClose(t, n)
	}
}

// A partition that cannot be replayed keeps the old ring, over further crashes, and the others serve.
func TestWALOutlivesAFailedReplay(t *testing.T) {
	m := vfs.NewMem()
	n := mustStart(t, m, withRing(8))
	n.create(t, "t", 2, nil)
	appendValues(t, n, 0, 0, 2)
	appendValues(t, n, 1, 0, 2)
	for range 2 {
		m = cutPower(m, n)
		in := vfs.Inject(m, vfs.Rule{Op: "writevat", Match: dataDir + "/t-0/*.log", Err: syscall.EIO})
		n = mustStart(t, in, withRing(8))
		if n.s.Recovery().Offline != 1 || n.s.WAL().Active {
			t.Fatalf("%+v, %+v", n.s.Recovery(), n.s.WAL())
		}
		hasValues(t, n, 1, 2)
		in.Clear()
	}
	defer mustClose(t, n)
	n.tick(6)
	hasValues(t, n, 0, 2)
	equal(t, "active", n.s.WAL().Active, true)
}

func TestWALDamage(t *testing.T) {
	for _, powerCut := range []bool{false, true} {
		m := vfs.NewMem()
		n := mustStart(t, m, withRing(64))
		n.create(t, "t", 2, nil)
		appendValues(t, n, 0, 0, 2)
		appendValues(t, n, 1, 0, 2)
		if powerCut {
			m = cutPower(m, n)
		} else {
			m = m.Kill()
			_ = n.close() // of a dead process
		}
		f, err := m.OpenFile(path.Join(dataDir, wal.RingFile), os.O_RDWR, 0)
		ok(t, err)
		_, err = f.WriteAt([]byte("rot"), wal.BlockBytes+120) // the last batch of partition 0
		ok(t, errors.Join(err, f.Close()))
		n = mustStart(t, m, nil)
		equal(t, "notices", n.told(NoticeWAL), 1)
		hasValues(t, n, 1, 2)
		if _, err := n.s.Partition(TP{Topic: "t"}); !powerCut {
			hasValues(t, n, 0, 2)
		} else if damage := (*plog.CorruptError)(nil); !errors.As(err, &damage) || damage.Mark != 2 {
			t.Fatalf("a partition that lacks an acknowledged record: %v", err)
		}
		_ = n.close() // it reports the offline partition
	}
}

func TestWALLostFileRejectsTheStart(t *testing.T) {
	for _, name := range []string{wal.ControlFile, wal.RingFile} {
		m := vfs.NewMem()
		m = cutPower(m, mustStart(t, m, withRing(8)))
		ok(t, m.Remove(path.Join(dataDir, name)))
		if _, err := start(m, nil); !errors.Is(err, wal.ErrDamaged) || !strings.Contains(err.Error(), "--repair") {
			t.Fatalf("without %s: %v", name, err)
		}
		ok(t, RemoveWAL(m, dataDir))
		mustClose(t, mustStart(t, m, nil))
	}
}

func TestWALWithoutRoom(t *testing.T) {
	m := vfs.NewMem()
	m.SetCapacity(8 << 20)
	n := mustStart(t, m, func(c *Config) { c.WAL = true })
	defer mustClose(t, n)
	n.create(t, "t", 1, nil)
	appendValues(t, n, 0, 0, 2)
	features, err := Features(m, dataDir)
	if err != nil || features != nil || n.s.WAL().Active || n.told(NoticeWAL) != 1 {
		t.Fatalf("%v, %v, %+v", features, err, n.s.WAL())
	}
}

func equal[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: %v, want %v", what, got, want)
	}
}
