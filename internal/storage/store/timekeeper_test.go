package store

import (
	"errors"
	"io"
	"path"
	"slices"
	"strconv"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/base/retention"
	"sekali/internal/clock"
	"sekali/internal/storage/plog"
	"sekali/internal/vfs"
)

// stampedAt is the timestamp of the harness's batches, and the time of its starts.
const stampedAt = 1_700_000_000_000

func startAt(t *testing.T, m vfs.FS, wall int64) *node {
	t.Helper()
	return mustStart(t, m, func(c *Config) { c.Clock.(*clock.Sim).SetWall(wall) })
}

// run lets time pass, and then ticks until retention has done what is due.
func (n *node) run(d time.Duration) {
	n.clk.Advance(d)
	for range 5 {
		n.tick(1)
		_ = n.s.sync.flush(n.s.order(), false) // a failure shows as records that stay
	}
}

// dateSegments gives the files of a partition the time of their last change, which a vfs.Mem does not keep.
func dateSegments(t *testing.T, m *vfs.Mem, partition string, wall int64) {
	t.Helper()
	names, err := m.ReadDir(dataDir + "/" + partition)
	ok(t, err)
	for _, name := range names {
		ok(t, m.SetChanged(dataDir+"/"+partition+"/"+name, wall))
	}
}

func wantKept(t *testing.T, n *node, when string, want int) {
	t.Helper()
	if got := len(readAll(log(t, n, "t", 0))); got != want {
		t.Fatalf("%s: %d records, want %d", when, got, want)
	}
}

func putTwenty(t *testing.T, n *node) {
	t.Helper()
	n.create(t, "t", 1, map[string]string{"retention.ms": "7d"})
	for i := range 20 {
		_, err := putDurable(log(t, n, "t", 0), oneBatch(-1, 0, strconv.Itoa(i)))
		ok(t, err)
	}
}

func TestABackfillStaysForADay(t *testing.T) {
	m := vfs.NewMem()
	n := startAt(t, m, stampedAt+30*dayMs)
	putTwenty(t, n)
	arrived := n.clk.Wall()
	n.run(12 * time.Hour)
	wantKept(t, n, "after half a day", 20)
	mustClose(t, n)
	dateSegments(t, m, "t-0", arrived)

	n = startAt(t, m, n.clk.Wall())
	defer mustClose(t, n)
	n.run(11 * time.Hour)
	wantKept(t, n, "after a restart", 20)
	n.run(time.Hour)
	wantKept(t, n, "after a day", 0)
}

func TestBackdatedFilesKeepTheirDay(t *testing.T) {
	m := vfs.NewMem()
	n := startAt(t, m, stampedAt+30*dayMs)
	putTwenty(t, n)
	mustClose(t, n)
	dateSegments(t, m, "t-0", stampedAt)
	ok(t, m.SetChanged(dataDir+"/"+retention.ClockFile, stampedAt))
	for _, when := range []string{"at the first start", "at a start with a new clock file"} {
		n = startAt(t, m, n.clk.Wall())
		n.run(11 * time.Hour)
		wantKept(t, n, when, 20)
		mustClose(t, n)
	}
	n = startAt(t, m, n.clk.Wall())
	defer mustClose(t, n)
	n.run(2 * time.Hour)
	wantKept(t, n, "after a day", 0)
}

// Such is a directory of release 0.3.0, or its restored backup.
func TestADirectoryWithoutAClockFile(t *testing.T) {
	for _, c := range []struct {
		name             string
		created, changed int64 // the times of the files
		days             time.Duration
	}{
		{"in place", stampedAt - dayMs, stampedAt + 5*dayMs, 2},
		{"copied under the wrong clock", stampedAt + 30*dayMs, stampedAt + 30*dayMs, 7},
	} {
		m := vfs.NewMem()
		n := startAt(t, m, stampedAt)
		putTwenty(t, n)
		mustClose(t, n)
		ok(t, m.Remove(dataDir+"/"+retention.ClockFile))
		dateSegments(t, m, "t-0", max(c.created, stampedAt))
		ok(t, m.SetChanged(dataDir+"/"+PropertiesFile, c.created))
		ok(t, m.SetChanged(dataDir+"/"+CleanFile, c.changed))

		n = startAt(t, m, stampedAt+30*dayMs)
		n.run((c.days*24 - 1) * time.Hour)
		wantKept(t, n, c.name, 20)
		n.run(2 * time.Hour)
		wantKept(t, n, c.name+", after their week", 0)
		mustClose(t, n)
	}
}

func TestAStartWithAClockFarAheadDeletesNothing(t *testing.T) {
	m := vfs.NewMem()
	n := startAt(t, m, stampedAt)
	putTwenty(t, n)
	n.run(48 * time.Hour)
	mustClose(t, n)
	dateSegments(t, m, "t-0", stampedAt)

	n = startAt(t, m, stampedAt+30*dayMs)
	defer mustClose(t, n)
	n.run(0)
	if d := n.s.Timekeeper().Doubts(); n.told(NoticeClock) != 1 || len(d) != 1 || !d[0].Open {
		t.Errorf("%v, %v", n.notices, d)
	}
	n.run(119 * time.Hour)
	wantKept(t, n, "an hour before the end of their week", 20)
	n.run(time.Hour)
	wantKept(t, n, "after a week of running", 0)
}

func TestIDsKeepTheirWindowWhateverTheClockDoes(t *testing.T) {
	for _, by := range []int64{-2 * 3600_000, 30 * dayMs} {
		m := vfs.NewMem()
		n := startAt(t, m, stampedAt)
		n.create(t, "t", 1, idSet("window.ms", "1h"))
		send := func(id string) {
			t.Helper()
			_, err := appendID(log(t, n, "t", 0), id)
			ok(t, err)
		}
		step := func(ms int64) { n.clk.SetWall(n.clk.Wall() + ms) }
		send("before")
		step(by)
		send("during")
		n.tick(4)
		step(-by)
		send("after")
		for _, restart := range []int64{0, by, -by} {
			mustClose(t, n)
			n = startAt(t, m, n.clk.Wall()+restart)
			n.run(10 * time.Minute)
			if s := log(t, n, "t", 0).IDStats(); s.IDs != 3 {
				t.Fatalf("wrong by %d, started off by %d: %+v", by, restart, s)
			}
		}
		if n.run(31 * time.Minute); log(t, n, "t", 0).IDStats().IDs != 0 {
			t.Errorf("wrong by %d: after the window: %+v", by, log(t, n, "t", 0).IDStats())
		}
		mustClose(t, n)
	}
}

// churn writes one key twenty times, with old timestamps, and then compacts all that it can.
func churn(t *testing.T, n *node, l *plog.Log, round int32) {
	t.Helper()
	for i := range int32(20) {
		putKey(t, l, 20*round+i, "busy", "v")
	}
	n.run(0)
	n.s.cleanRound(false)
}

func TestTheCompactionLagCountsFromTheArrival(t *testing.T) {
	n := startAt(t, vfs.NewMem(), stampedAt+30*dayMs)
	defer mustClose(t, n)
	l := compactedTopic(t, n, "t", map[string]string{"min.compaction.lag.ms": "1h"})
	churn(t, n, l, 0)
	n.clk.SetWall(n.clk.Wall() + dayMs)
	n.run(59 * time.Minute)
	n.s.cleanRound(false)
	wantKept(t, n, "within the lag", 20)
	if n.run(time.Minute); !n.s.cleanRound(false) || len(readAll(l)) >= 20 {
		t.Errorf("after the lag: %d records", len(readAll(l)))
	}
}

func TestATombstoneStaysThroughAStepOfTheClock(t *testing.T) {
	n := startAt(t, vfs.NewMem(), stampedAt)
	defer mustClose(t, n)
	l := compactedTopic(t, n, "t", map[string]string{"delete.retention.ms": "1h", "min.cleanable.dirty.ratio": "0"})
	b := batch.Builder{BaseTime: stampedAt}
	b.Add(batch.Record{Key: []byte("gone")})
	_, err := putDurable(l, b.Done(0, -1, -1, -1))
	ok(t, err)
	churn(t, n, l, 0)
	n.clk.SetWall(n.clk.Wall() + 30*dayMs)
	n.run(55 * time.Minute)
	if churn(t, n, l, 1); !slices.Contains(readAll(l), "") {
		t.Fatal("the tombstone went within its time")
	}
	n.run(10 * time.Minute)
	if churn(t, n, l, 2); slices.Contains(readAll(l), "") {
		t.Error("the tombstone stays after its time")
	}
}

func TestABackupKeepsTheHistoryOfTheClock(t *testing.T) {
	n := startAt(t, vfs.NewMem(), stampedAt)
	putTwenty(t, n)
	image, err := n.s.Image()
	ok(t, err)
	m := vfs.NewMem()
	ok(t, image.Files(func(name string, _ int64, content io.Reader) error {
		dir, file := path.Split(path.Join(dataDir, name))
		b, err := io.ReadAll(content)
		return errors.Join(err, m.MkdirAll(dir, 0o755), vfs.WriteFileAtomic(m, dir, file, b))
	}))
	image.Close()
	mustClose(t, n)

	n = startAt(t, m, stampedAt+30*dayMs)
	defer mustClose(t, n)
	n.run(167 * time.Hour)
	wantKept(t, n, "restored a month later, before the end of their week", 20)
	n.run(time.Hour)
	wantKept(t, n, "after a week of running", 0)
}
