package store

import (
	"bytes"
	"os"
	"path"
	"syscall"
	"testing"
	"time"

	"sekali/internal/storage/recycle"
	"sekali/internal/storage/wal"
	"sekali/internal/vfs"
)

const card = "CARD-4111-1111"

// filesWith returns the files in and below a directory that hold a text.
func filesWith(t testing.TB, fs vfs.FS, name, text string) (found []string) {
	t.Helper()
	info, err := fs.Stat(name)
	ok(t, err)
	if !info.IsDir {
		content, err := vfs.ReadFile(fs, name)
		ok(t, err)
		if bytes.Contains(content, []byte(text)) {
			return []string{name}
		}
		return nil
	}

	names, err := fs.ReadDir(name)
	ok(t, err)
	for _, below := range names {
		found = append(found, filesWith(t, fs, path.Join(name, below), text)...)
	}
	return found
}

// tickBetweenRounds is tick, but waits for the commit round under way. A tick that meets one wipes nothing, and
// simulated minutes can pass while the syncer waits for a processor.
func (n *node) tickBetweenRounds(seconds int) {
	for range seconds {
		n.s.sync.keepOut()
		n.tick(1)
	}
}

// writeCard stores a record that expires at once, and checks that the ring has it.
func writeCard(t testing.TB, n *node) {
	t.Helper()
	topic := n.create(t, "cards", 1, map[string]string{"retention.ms": "2000"})
	_, err := putDurable(topic.Partitions[0], oneBatch(-1, 0, card))
	ok(t, err)
	equal(t, "rings with the record", len(filesWith(t, n.fs, path.Join(dataDir, wal.RingFile), card)), 1)
}

func TestDeletedBytesLeaveAnIdleNode(t *testing.T) {
	for name, c := range map[string]struct {
		recycles bool
		within   time.Duration
	}{"by default": {true, recycle.Lifetime}, "without recycling": {false, time.Minute}} {
		t.Run(name, func(t *testing.T) {
			m := vfs.NewMem()
			n := mustStart(t, m, func(conf *Config) {
				withRing(64)(conf)
				conf.Recycle = c.recycles
			})
			writeCard(t, n)

			n.tickBetweenRounds(int(c.within.Seconds()))
			found := filesWith(t, m, dataDir, card)
			found = append(found, filesWith(t, cutPower(m, n), path.Join(dataDir, wal.RingFile), card)...)
			if found != nil {
				t.Errorf("after %v the record is in %q", c.within, found)
			}
		})
	}
}

func TestDeletedBytesLeaveAfterACrash(t *testing.T) {
	m := vfs.NewMem()
	n := mustStart(t, m, withRing(64))
	writeCard(t, n)

	m = cutPower(m, n)
	n = mustStart(t, m, withRing(64))
	defer mustClose(t, n)
	n.tickBetweenRounds(60)
	if found := filesWith(t, m, dataDir, card); found != nil {
		t.Errorf("the record is in %q", found)
	}
}

func TestFailedRingIsReplaced(t *testing.T) {
	for step, done := 1, false; !done; step++ {
		m := vfs.NewMem()
		in := vfs.Inject(m)
		n := mustStart(t, in, withRing(64))
		n.create(t, "t", 1, nil)
		appendValues(t, n, 0, 0, 2)
		m.FailSync(wal.RingFile, 1, syscall.ENOSPC)
		appendValues(t, n, 0, 2, 4)

		// The disk dies at each step of the replacement in turn.
		death := in.Add(vfs.Rule{Nth: step, Times: -1, Err: errDead})
		n.s.wal.checkpointIfDue()
		n.clk.Advance(walRenew)
		n.s.wal.checkpointIfDue()

		values := 4
		if done = death.Hits() == 0; done {
			death.Remove()
			rounds := n.s.WAL().Rounds
			appendValues(t, n, 0, 4, 6)
			equal(t, "rounds of the new ring", n.s.WAL().Rounds-rounds, 2)
			values = 6
		}

		after := m.Crash(vfs.CrashPlan{Seed: uint64(step), KeepUnsynced: step % 4 * 25, Garble: true})
		_ = n.close() // of a dead process
		n = mustStart(t, after, withRing(64))
		hasValues(t, n, 0, values)
		for _, d := range n.s.WALDiscards() {
			equal(t, d.Text, d.Reason, WALTorn) // the round that failed
		}
		mustClose(t, n)
	}
}

func TestRingComesWhenThereIsSpace(t *testing.T) {
	m := vfs.NewMem()
	m.SetCapacity(100 << 20)
	ballast, err := m.OpenFile("/ballast", os.O_RDWR|os.O_CREATE, 0o644)
	ok(t, err)
	ok(t, ballast.Allocate(90<<20))
	ok(t, ballast.Close())

	n := mustStart(t, m, withRing(1024))
	n.create(t, "t", 1, nil)
	appendValues(t, n, 0, 0, 2)
	n.tick(100)
	equal(t, "active on a full disk", n.s.WAL().Active, false)
	equal(t, "notices", n.told(NoticeWAL), 1)

	ok(t, m.Remove("/ballast"))
	ok(t, m.SyncDir("/"))
	n.tick(int(walRenew.Seconds()))
	appendValues(t, n, 0, 2, 4)
	equal(t, "rounds", n.s.WAL().Rounds, 2)

	n = mustStart(t, cutPower(m, n), nil)
	defer mustClose(t, n)
	hasValues(t, n, 0, 4)
}
