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

	"sekali/batch"
	"sekali/internal/feature"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/recycle"
	"sekali/internal/storage/wal"
	"sekali/internal/vfs"
	"sekali/segment"
)

// evenLen is the size of every evenBatch. A segment's third one begins 12 bytes before the end of a block, so its base
// offset can reach the disk without its checksum and its records.
const evenLen = 4090

func evenValue(offset int64) string { return fmt.Sprintf("%06d", offset) + strings.Repeat("x", 4014) }

func evenBatch(t *testing.T, offset int64) batch.View {
	v := oneBatch(7, int32(offset), evenValue(offset))
	equal(t, "size of a batch", len(v), evenLen)
	return v
}

// recyclingNode writes to "t" until the last segment has a recycled file with one batch.
func recyclingNode(t *testing.T, fs vfs.FS, ring bool) (*node, *plog.Log) {
	n := mustStart(t, fs, func(c *Config) { c.Recycle, c.WAL, c.WALBytes = true, ring, 1<<20 })
	set := map[string]string{"internal.segment.bytes": "17000", "retention.bytes": "17000"}
	l := n.create(t, "t", 1, set).Partitions[0]
	for offset := range int64(13) {
		_, err := putDurable(l, evenBatch(t, offset))
		ok(t, err)
		n.tick(2)
	}
	if st, err := fs.Stat(wal.SegmentPath(path.Join(dataDir, "t-0"), 12)); err != nil || st.Size < 17000 {
		t.Fatalf("the last segment is not recycled: %+v, %v", st, err)
	}
	return n, l
}

func hasEvenValues(t *testing.T, n *node, least int64) {
	t.Helper()
	l := log(t, n, "t", 0)
	at, got := l.Offsets(), readAll(l)
	if at.End < least || int64(len(got)) != at.End-at.Start {
		t.Fatalf("%d values in %+v, want an end of %d at least", len(got), at, least)
	}
	for i, value := range got {
		if offset := at.Start + int64(i); !strings.HasSuffix(value, evenValue(offset)) {
			t.Fatalf("offset %d has %.20q", offset, value)
		}
	}
}

func TestNoOldBatchOfARecycledFileReturns(t *testing.T) {
	for seed := range uint64(80) {
		m := vfs.NewMem()
		n, l := recyclingNode(t, m, false)
		n.s.sync.turn.Lock()
		for offset := int64(13); offset < 15; offset++ {
			_, err := put(l, evenBatch(t, offset))
			ok(t, err)
		}
		m = m.Crash(vfs.CrashPlan{Seed: seed, KeepUnsynced: 60, SectorSize: 4096})
		n.s.sync.turn.Unlock()
		_ = n.close() // of a dead process
		n = mustStart(t, m, nil)
		hasEvenValues(t, n, 13)
		mustClose(t, n)
	}
}

// Old batches in the place of the ring's entries must not make those look outdated.
func TestRingIsReplayedIntoARecycledFile(t *testing.T) {
	m := vfs.NewMem()
	n, l := recyclingNode(t, m, true)
	for offset := int64(13); offset < 16; offset++ {
		_, err := putDurable(l, evenBatch(t, offset))
		ok(t, err)
	}
	n = mustStart(t, cutPower(m, n), nil)
	defer mustClose(t, n)
	if n.s.Recovery().ReplayedBytes == 0 || len(n.s.WALDiscards()) > 0 {
		t.Errorf("%+v, %+v", n.s.Recovery(), n.s.WALDiscards())
	}
	hasEvenValues(t, n, 16)
}

// damagedLastFlush returns a directory whose recycled file has two whole batches behind a damaged one. The trailer does
// not yet say that their flush has returned, so this looks like a torn write.
func damagedLastFlush(t *testing.T, ring bool) *vfs.Mem {
	m := vfs.NewMem()
	n, l := recyclingNode(t, m, ring)
	n.s.sync.turn.Lock()
	for offset := int64(13); offset < 16; offset++ {
		_, err := put(l, evenBatch(t, offset))
		ok(t, err)
	}
	n.s.sync.turn.Unlock()
	_, err := putDurable(l, evenBatch(t, 15))
	ok(t, errors.Join(err, l.SyncFiles()))
	m = cutPower(m, n)
	f, err := m.OpenFile(wal.SegmentPath(path.Join(dataDir, "t-0"), 12), os.O_RDWR, 0)
	ok(t, err)
	_, err = f.WriteAt([]byte("?"), evenLen+16) // the magic of the first one
	ok(t, errors.Join(err, f.Close()))
	return m
}

func TestCutOfARecycledFileWaitsForRoom(t *testing.T) {
	fs := vfs.Inject(damagedLastFlush(t, false))
	full := fs.Add(vfs.Rule{Op: "writeat", Match: "*.torn-*", Err: syscall.ENOSPC})
	n := mustStart(t, fs, nil)
	defer mustClose(t, n)
	if _, err := n.s.Partition(TP{Topic: "t"}); !vfs.IsNoSpace(err) {
		t.Fatalf("on a full disk: %v", err)
	}
	full.Remove()
	ok(t, n.s.Reopen(TP{Topic: "t"}))
	hasEvenValues(t, n, 13)
	equal(t, "bytes kept", len(topFile(t, fs, "t-0/"+segment.Name(12, ".cut.16"))), 2*evenLen)
}

func TestCutOfARecycledFileKeepsWholeBatches(t *testing.T) {
	for _, ring := range []bool{false, true} {
		m := damagedLastFlush(t, ring)
		n := mustStart(t, m, nil)
		kept, _ := vfs.ReadFile(m, path.Join(dataDir, "t-0", segment.Name(12, ".cut.16")))
		want := map[bool][3]int64{false: {13, 2 * evenLen, 3 * evenLen}, true: {16, 0, 0}}[ring]
		equal(t, "end, kept, reported", [3]int64{log(t, n, "t", 0).Offsets().End, int64(len(kept)), n.s.Recovery().CutBytes},
			want)
		names, err := m.ReadDir(path.Join(dataDir, "t-0"))
		if ok(t, err); slices.ContainsFunc(names, recycle.Owns) {
			t.Errorf("left: %v", names)
		}
		mustClose(t, n)
	}
}

func TestRecyclingEndsWithACleanStop(t *testing.T) {
	for _, killed := range []bool{false, true} {
		m := vfs.NewMem()
		n, _ := recyclingNode(t, m, false)
		features, err := Features(m, dataDir)
		ok(t, err)
		same(t, "features", features, feature.Recycled)
		if killed {
			m = kill(m, n)
			n = mustStart(t, m, nil)
		}
		mustClose(t, n)
		features, err = Features(m, dataDir)
		ok(t, err)
		names, err := m.ReadDir(path.Join(dataDir, "t-0"))
		ok(t, err)
		st, err := m.Stat(wal.SegmentPath(path.Join(dataDir, "t-0"), 12))
		ok(t, err)
		left := func(name string) bool { return recycle.Owns(name) || strings.HasSuffix(name, ".deleted") }
		if len(features) > 0 || slices.ContainsFunc(names, left) || st.Size != evenLen {
			t.Errorf("killed %v: features %v, files %v, the last of %d bytes", killed, features, names, st.Size)
		}
	}
}

func TestRecycledFileOfAQuietLogIsCut(t *testing.T) {
	m := vfs.NewMem()
	n, _ := recyclingNode(t, m, false)
	defer mustClose(t, n)
	n.tick(int(recycle.Lifetime.Seconds()))
	st, err := m.Stat(wal.SegmentPath(path.Join(dataDir, "t-0"), 12))
	ok(t, err)
	equal(t, "size", st.Size, evenLen)
}

// Under a heavy load a round writes its appends at once. They survive a kill, and a failed direct write is not
// acknowledged.
func TestHeavyLoadOnARecycledFile(t *testing.T) {
	t.Run("a kill", func(t *testing.T) { heavyLoadOnARecycledFile(t, false) })
	t.Run("a failed write", func(t *testing.T) { heavyLoadOnARecycledFile(t, true) })
}

func heavyLoadOnARecycledFile(t *testing.T, fails bool) {
	m := vfs.NewMem()
	in := vfs.Inject(m)
	n := mustStart(t, in, func(c *Config) { c.Recycle, c.WAL, c.WALBytes = true, true, 1<<20 })
	l := n.create(t, "t", 1, map[string]string{"segment.bytes": "6000000"}).Partitions[0]
	var want []string
	add := func() plog.AppendOut {
		want = append(want, fmt.Sprint(len(want), strings.Repeat("x", 400_000)))
		v := oneBatch(-1, 0, want[len(want)-1])
		checked, err := v.Validate(batch.Limits{})
		ok(t, err)
		out, err := l.Append(plog.AppendIn{Batch: v, Checked: checked, Version: 9})
		ok(t, err)
		return out
	}
	round := func() (early int, err error) {
		writes := in.Add(vfs.Rule{Op: "writevat", Match: "*.log"})
		defer writes.Remove()
		n.s.sync.turn.Lock()
		add()
		add()
		out, done := add(), make(chan error, 1)
		early = writes.Hits()
		l.AfterDurable(out.Until, &plog.Waiter{Fn: func(err error) { done <- err }})
		n.s.sync.turn.Unlock()
		return early, <-done
	}
	for range 10 { // the third segment has two batches then
		_, err := round()
		ok(t, err)

		// Only full segments are recycled, and a trim inside the active one would roll it early.
		const perSegment = 14
		ok(t, l.DeleteBefore((l.Offsets().High-1)/perSegment*perSegment))
		n.tick(2)
	}
	early, err := round()
	ok(t, err)
	equal(t, "writes before the round", early, 0)

	direct := in.Add(vfs.Rule{Op: "writedirect"})
	_, err = round()
	ok(t, err)
	equal(t, "direct writes", direct.Hits(), 1)

	if fails {
		acknowledged := len(want)
		in.Add(vfs.Rule{Op: "writedirect", Err: syscall.EIO, Short: 5000, Nth: 1})
		_, err = round()
		equal(t, "the log is offline", errors.Is(err, plog.ErrOffline), true)
		want = want[:acknowledged]
	}
	n.s.sync.turn.Lock()
	m = m.Kill()
	n.s.sync.turn.Unlock()
	_ = n.close() // of a dead process
	n = mustStart(t, m, nil)
	defer mustClose(t, n)
	if l = log(t, n, "t", 0); !slices.Equal(readAll(l), want[l.Offsets().Start:]) {
		t.Errorf("%+v, want %d records", l.Offsets(), len(want))
	}
}
