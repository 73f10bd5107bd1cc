package store

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"sekali/internal/storage/plog"
	"sekali/internal/storage/wal"
	"sekali/internal/vfs"
)

func topFile(t *testing.T, fs vfs.FS, name string) []byte {
	t.Helper()
	b, err := vfs.ReadFile(fs, path.Join(dataDir, name))
	ok(t, err)
	return b
}

func flipInRing(t *testing.T, fs vfs.FS, pos int) {
	t.Helper()
	b := topFile(t, fs, wal.RingFile)
	b[pos] ^= 1
	ok(t, vfs.WriteFileAtomic(fs, dataDir, wal.RingFile, b))
}

func discardReasons(s *Store) (reasons []string) {
	for _, d := range s.WALDiscards() {
		reasons = append(reasons, d.Reason)
	}
	return reasons
}

// twoRounds is a directory whose two records are in the ring alone, above the durable mark.
func twoRounds(t *testing.T) *vfs.Mem {
	m := vfs.NewMem()
	n := mustStart(t, m, withRing(8))
	n.create(t, "t", 1, nil)
	appendValues(t, n, 0, 0, 2)
	return cutPower(m, n)
}

func TestWALShortened(t *testing.T) {
	m := twoRounds(t)
	ok(t, vfs.WriteFileAtomic(m, dataDir, wal.RingFile, topFile(t, m, wal.RingFile)[:wal.BlockBytes]))
	if _, err := start(m, nil); !errors.Is(err, wal.ErrDamaged) || !strings.Contains(err.Error(), wal.RingFile) {
		t.Fatal(err)
	}
}

func TestWALTornRoundIsReportedAndKept(t *testing.T) {
	m := twoRounds(t)
	flipInRing(t, m, wal.BlockBytes+120)
	n := mustStart(t, m, nil)
	defer mustClose(t, n)
	hasValues(t, n, 0, 1)
	same(t, "discards", discardReasons(n.s), WALTorn)
	text, kept := n.s.WALDiscards()[0].Text, string(topFile(t, m, wal.TornFile))
	if !strings.Contains(text, "t-0 up to offset 1") || !strings.Contains(kept, "v1") || n.told(NoticeWAL) != 1 {
		t.Fatalf("%s; kept %q", text, kept)
	}
}

func TestWALSealProvesTheLastRound(t *testing.T) {
	inRing(t, func(t *testing.T, n *peerNode) {
		time.Sleep(3 * walQuiet)
		ring := topFile(t, n.fs, wal.RingFile)
		n.cutPower()
		ok(t, vfs.WriteFileAtomic(n.fs, dataDir, wal.RingFile, ring))
		flipInRing(t, n.fs, wal.BlockBytes+120)
		n.startWithRing()
		same(t, "discards", discardReasons(n.s), WALDamaged)
	})
}

func TestClusterNodeStartsWithoutItsWAL(t *testing.T) {
	for _, c := range []struct {
		file   string
		left   int // bytes; -1: the file is removed
		reason string
		end    int64
	}{
		{wal.ControlFile, -1, WALUnreadable, 0}, {wal.ControlFile, 20, WALUnreadable, 0},
		{wal.RingFile, -1, WALUnreadable, 0}, {wal.RingFile, 0, WALUnreadable, 0},
		{wal.RingFile, wal.BlockBytes, WALShortened, 1},
	} {
		inRing(t, func(t *testing.T, n *peerNode) {
			n.cutPower()
			ring := string(topFile(t, n.fs, wal.RingFile))
			if c.left < 0 {
				ok(t, n.fs.Remove(path.Join(dataDir, c.file)))
			} else {
				ok(t, vfs.WriteFileAtomic(n.fs, dataDir, c.file, topFile(t, n.fs, c.file)[:c.left]))
			}
			n.startWithRing()
			same(t, fmt.Sprint("discards after ", c), discardReasons(n.s), c.reason)
			equal(t, "the end", n.log("pay", 0).Offsets().End, c.end)
			equal(t, "a new ring", n.s.WAL().Active, true)
			if c.file == wal.ControlFile {
				equal(t, "the old ring is kept", string(topFile(t, n.fs, wal.RingFile+".cut")) == ring, true)
			}
		})
	}
}

func TestWALFilesFromBeforeATruncation(t *testing.T) {
	large := strings.Repeat("x", plog.StagedBytesMax) // it does not go through the ring
	for _, c := range []struct {
		value string
		files []string
	}{
		{"y", []string{wal.ControlFile}}, {large, []string{wal.ControlFile}},
		{large, []string{wal.ControlFile, wal.RingFile}},
	} {
		inRing(t, func(t *testing.T, n *peerNode) {
			old := map[string][]byte{}
			for _, name := range c.files {
				old[name] = topFile(t, n.fs, name)
			}
			ok(t, n.log("pay", 0).Follow(3))
			ok(t, n.log("pay", 0).Truncate(3, 1))
			n.write("pay", 4, 2, c.value)
			n.cutPower()
			for name, b := range old {
				ok(t, vfs.WriteFileAtomic(n.fs, dataDir, name, b))
			}
			n.startWithRing()
			same(t, "discards", discardReasons(n.s), WALStale)
			same(t, "records", readAll(n.write("pay", 5, 2)), "a", c.value)
		})
	}
}

func TestWALControlFromBeforeACompaction(t *testing.T) {
	m := vfs.NewMem()
	n := mustStart(t, m, withRing(1024))
	l, old := compactedTopic(t, n, "t", nil), topFile(t, m, wal.ControlFile)
	for i := range 20 {
		putKey(t, l, int32(i), fmt.Sprint("k", i%3), fmt.Sprint(i))
	}
	n.tick(3)
	equal(t, "compacted", n.s.CleanDirtiest(), true)
	want := readAll(l)
	m = cutPower(m, n)
	ok(t, vfs.WriteFileAtomic(m, dataDir, wal.ControlFile, old))
	n = mustStart(t, m, nil)
	defer mustClose(t, n)
	same(t, "discards", discardReasons(n.s), WALStale)
	same(t, "records", readAll(log(t, n, "t", 0)), want...)
}

func TestWALUnderAnOldFormatMarker(t *testing.T) {
	m := twoRounds(t)
	ok(t, WriteFormat(m, dataDir))
	n := mustStart(t, m, nil)
	defer mustClose(t, n)
	same(t, "discards", discardReasons(n.s), WALStale)
	equal(t, "the ring is kept", strings.Contains(string(topFile(t, m, wal.RingFile+".cut")), "v1"), true)
}

func TestWALCopiesReplaceNoEarlierOnes(t *testing.T) {
	torn, stale := twoRounds(t), twoRounds(t)
	flipInRing(t, torn, wal.BlockBytes+120)
	ok(t, WriteFormat(stale, dataDir))
	for name, m := range map[string]*vfs.Mem{wal.TornFile: torn, wal.RingFile + ".cut": stale} {
		ok(t, vfs.WriteFileAtomic(m, dataDir, name, []byte("earlier")))
		n := mustStart(t, m, nil)
		mustClose(t, n)
		equal(t, name, string(topFile(t, m, name)) == "earlier", true)
		equal(t, name+".1", strings.Contains(string(topFile(t, m, name+".1")), "v1"), true)
		equal(t, "foreign files", n.told(NoticeForeign), 0)
	}
}
