package store

import (
	"fmt"
	"os"
	"path"
	"slices"
	"sync"
	"testing"
	"time"

	"sekali/internal/feature"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/wal"
	"sekali/internal/vfs"
)

func TestWALKeepsACompaction(t *testing.T) {
	m := vfs.NewMem()
	n := mustStart(t, m, withRing(1024))
	l := compactedTopic(t, n, "t", nil)
	for i := range 20 {
		putKey(t, l, int32(i), fmt.Sprint("k", i%3), fmt.Sprint(i))
	}
	n.tick(3)
	if !n.s.CleanDirtiest() || n.s.WAL().Checkpoints > 0 {
		t.Fatalf("nothing was compacted while the ring held it: %+v", n.s.WAL())
	}
	want := readAll(l)
	n = mustStart(t, cutPower(m, n), nil)
	defer mustClose(t, n)
	same(t, "discards", discardReasons(n.s))
	same(t, "records", readAll(log(t, n, "t", 0)), want...)
}

func TestWALKeepsARetention(t *testing.T) {
	m := vfs.NewMem()
	n := mustStart(t, m, withRing(64))
	l := n.create(t, "t", 1, map[string]string{"internal.segment.bytes": "200"}).Partitions[0]
	appendValues(t, n, 0, 0, 6)
	ok(t, l.DeleteBefore(5))
	n.tick(4)
	if l.Size() > 200 || n.s.WAL().Checkpoints > 0 {
		t.Fatalf("%d bytes are left: the deletion waits for a checkpoint, %+v", l.Size(), n.s.WAL())
	}
	ok(t, m.SyncDir(dataDir+"/t-0"))
	m = cutPower(m, n)
	r, err := OpenWAL(m, dataDir)
	ok(t, err)
	done, err := r.Replay(func(wal.Key) (string, error) { return dataDir + "/t-0", nil }, 1)
	ok(t, err)
	if names, _ := m.ReadDir(dataDir + "/t-0"); done.Entries < 3 || slices.Contains(names, wal.SegmentPath("", 0)) {
		t.Fatalf("the deleted segment is there, or nothing was replayed: %v, %+v", names, done)
	}
	n = mustStart(t, m, nil)
	defer mustClose(t, n)
	same(t, "records", readAll(log(t, n, "t", 0)), "v5")
}

func TestWALOfAReusedName(t *testing.T) {
	m := vfs.NewMem()
	n := mustStart(t, m, withRing(64))
	old := n.create(t, "t", 1, nil)
	appendValues(t, n, 0, 0, 4)
	ok(t, n.s.DeleteTopic(old.ID, nil))
	n.create(t, "t", 1, nil)
	appendValues(t, n, 0, 0, 1)
	n = mustStart(t, cutPower(m, n), withRing(64))
	defer mustClose(t, n)
	hasValues(t, n, 0, 1)
	equal(t, "active", n.s.WAL().Active, true)
}

func TestWALOverRolls(t *testing.T) {
	for count := 1; count < 8; count++ {
		m := vfs.NewMem()
		n := mustStart(t, m, withRing(64))
		n.create(t, "t", 1, map[string]string{"internal.segment.bytes": "200"})
		appendValues(t, n, 0, 0, count)
		n = mustStart(t, cutPower(m, n), nil)
		hasValues(t, n, 0, count)
		mustClose(t, n)
	}
}

// What lies below the recovery point is never scanned, so it must not depend on the ring.
func TestWALHoldsBackTheRecoveryPoint(t *testing.T) {
	m := vfs.NewMem()
	n := mustStart(t, m, withRing(64))
	n.create(t, "t", 1, nil)
	n.tick(10) // or each producer snapshot falls on a checkpoint
	for i := range 200 {
		appendValues(t, n, 0, i, i+1)
		n.tick(1)
		points, err := ReadOffsets(m, dataDir, RecoveryFile)
		ok(t, err)
		point := int(points[Place{Topic: "t"}])
		if point == 0 {
			continue
		}
		m = cutPower(m, n)
		ok(t, RemoveWAL(m, dataDir))
		ok(t, WriteOffsets(m, dataDir, MarkFile, Offsets{}))
		n = mustStart(t, m, nil)
		defer mustClose(t, n)
		hasValues(t, n, 0, max(point, int(log(t, n, "t", 0).Offsets().End)))
		return
	}
	t.Fatal("the recovery point has not moved")
}

// The ring goes on over a disk that has filled since the start, and a start on that disk loses nothing.
func TestWALOnADiskThatFills(t *testing.T) {
	m := vfs.NewMem()
	m.SetCapacity(100 << 20)
	n := mustStart(t, m, withRing(1024))
	n.create(t, "t", 1, nil)
	appendValues(t, n, 0, 0, 1)
	_, free, err := m.Free(dataDir)
	ok(t, err)
	f, err := m.OpenFile("/ballast", os.O_RDWR|os.O_CREATE, 0o644)
	ok(t, err)
	ok(t, f.Allocate(free))
	ok(t, f.Close())
	appendValues(t, n, 0, 1, 40) // within the segment's first block
	if st := n.s.WAL(); !st.Active || st.Rounds != 40 {
		t.Fatalf("%+v", st)
	}
	m = m.Kill()
	_ = n.close() // of a dead process
	n = mustStart(t, m, withRing(1024))
	defer mustClose(t, n)
	hasValues(t, n, 0, 40)
}

// The entries of a copy must not be replayed into the one that has taken its place.
func TestWALOfAReplacedCopy(t *testing.T) {
	for name, replace := range map[string]func(*testing.T, *peerNode){
		"seeded": func(t *testing.T, n *peerNode) {
			ok(t, n.s.Seed(pay0, imageOf(n.w.nodes[2].write("pay", 3, 1, "x"))))
		},
		"moved away and back": func(t *testing.T, n *peerNode) {
			topic := n.s.cat.Load().ByName["pay"]
			n.w.assign(topic, 2, 3)
			n.w.assign(topic, 1, 2, 3)
			n.write("pay", 3, 1, "x")
		},
	} {
		t.Run(name, func(t *testing.T) {
			inRing(t, func(t *testing.T, n *peerNode) {
				replace(t, n)
				n.cutPower()
				n.startWithRing()
				same(t, "lost", n.lost())
				same(t, "discards", discardReasons(n.s))
				equal(t, "end", n.log("pay", 0).Offsets().End, 1)
				same(t, "records", readAll(n.write("pay", 4, 1)), "x")
			})
		})
	}
}

// A repair of the metadata removes the marker, and one of a cluster node rewrites the list of features.
func TestFeaturesOutliveARepair(t *testing.T) {
	m := vfs.NewMem()
	n := mustStart(t, m, withRing(8))
	ok(t, n.s.UseFeature(feature.Prepared))
	m = cutPower(m, n)
	ok(t, m.Remove(path.Join(dataDir, FormatFile)))
	n = mustStart(t, m, withRing(8))
	features, err := n.s.Features()
	ok(t, err)
	same(t, "features", slices.Sorted(slices.Values(features)), feature.Prepared, feature.WAL)

	m = cutPower(m, n)
	ok(t, m.Remove(path.Join(dataDir, FeaturesFile)))
	ok(t, WriteClusterFormat(m, dataDir))
	features, err = Features(m, dataDir)
	ok(t, err)
	same(t, "features beside "+wal.ControlFile, features, feature.WAL, feature.Cluster)
}

// A program without a write-ahead log leaves format 1 when it is killed, with a tail that may not be flushed.
func TestWALStartsOnAKilledDirectoryOfFormat1(t *testing.T) {
	m := vfs.NewMem()
	n := mustStart(t, m, func(c *Config) { c.Written = true })
	_, err := put(n.create(t, "t", 1, nil).Partitions[0], oneBatch(-1, 0, "v0"))
	ok(t, err)
	m = m.Kill()
	_ = n.close() // of a dead process
	n = mustStart(t, m, withRing(8))
	appendValues(t, n, 0, 1, 3)
	equal(t, "rounds", n.s.WAL().Rounds, 2)
	n = mustStart(t, cutPower(m, n), nil)
	defer mustClose(t, n)
	hasValues(t, n, 0, 3)
}

// faultLog collects the faults of logs that are only opened and read.
type faultLog struct {
	plog.Events
	mu     sync.Mutex
	faults []string
}

func (f *faultLog) Fault(op string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.faults = append(f.faults, fmt.Sprint(op, ": ", err))
}

func (*faultLog) Synced(time.Duration, int64) {}

// The recovery point may lie at the end of a segment that is rolled later, and not sealed before the crash.
func TestWALCrashAfterARollIsNoFault(t *testing.T) {
	for before := 1; before < 10; before++ {
		m, events := vfs.NewMem(), new(faultLog)
		n := mustStart(t, m, withRing(64))
		l := compactedTopic(t, n, "t", nil)
		for i := range before {
			putKey(t, l, int32(i), fmt.Sprint("k", i%3), fmt.Sprint(i))
		}
		n.tick(150)
		n.s.CleanDirtiest()
		putKey(t, l, int32(before), "last", "last")
		want := readAll(l)
		n = mustStart(t, cutPower(m, n), func(c *Config) { c.Events = func(TP) plog.Events { return events } })
		same(t, "records", readAll(log(t, n, "t", 0)), want...)
		mustClose(t, n)
		same(t, fmt.Sprint("faults after ", before, " records"), events.faults)
	}
}
