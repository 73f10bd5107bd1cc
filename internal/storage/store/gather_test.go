package store

import (
	"strings"
	"testing"
	"time"

	"sekali/internal/clock"
	"sekali/internal/vfs"
)

// steppingClock advances by ten microseconds whenever it is read.
type steppingClock struct {
	clock.Clock
	now time.Duration
}

func (c *steppingClock) Mono() time.Duration {
	c.now += 10 * time.Microsecond
	return c.now
}

// The wait for a crowd that never comes is a part of the usual flush, bounded after a stall, and asleep. Where flushes
// are quick there is none.
func TestGatherSleepsAndIsBounded(t *testing.T) {
	for usual, want := range map[time.Duration]time.Duration{
		900 * time.Microsecond: 0,
		4 * time.Millisecond:   time.Millisecond,
		time.Minute:            gatherMax,
	} {
		clk := &steppingClock{}
		s := &Store{c: Config{Clock: clk}}
		s.sync = newSyncer(s)
		s.sync.usual, s.sync.crowds = usual, [crowdRounds]int64{8, 8, 8}
		slept := time.Duration(0)
		s.sync.nap = func(d time.Duration) { clk.now, slept = clk.now+d, slept+d }
		s.sync.gather()
		if clk.now < want || clk.now > want+2*gatherNap || slept < want*3/4 {
			t.Errorf("flush %v: waited %v, %v of it asleep; want %v", usual, clk.now, slept, want)
		}
	}
}

// A quick device that stalls now and then, or whose syncer waits for a processor, does not pass for a slow one.
func TestOnlyASlowDeviceMakesGatherSleep(t *testing.T) {
	var y syncer
	const slow = gatherLeast * gatherShare
	for range 100 {
		y.timeFlush(2 * slow)
	}
	if y.usual < slow || y.usual > 2*slow {
		t.Errorf("flushes of %v count as %v", 2*slow, y.usual)
	}
	y.timeFlush(50 * slow)
	if y.timeFlush(slow / 4); y.usual != slow/4 {
		t.Errorf("after a stall a flush of %v counts as %v", slow/4, y.usual)
	}
	if y.timeFlush(3 * slow); y.usual >= slow {
		t.Errorf("one late flush makes it %v", y.usual)
	}
}

type walkingFS struct{ vfs.FS }

func (walkingFS) Walks() bool { return true }

// Where syncfs hides failed writes or does not exist, every log is flushed by itself and the operator is warned.
func TestSyncFSNeedsErrorReports(t *testing.T) {
	var notices []Notice
	c := Config{SyncFS: true, FS: vfs.NewMem(), Notice: func(n Notice) { notices = append(notices, n) }}
	if !newSyncer(&Store{c: c}).syncFS || len(notices) != 0 {
		t.Fatalf("syncfs is not used, or notices %v", notices)
	}
	c.FS = walkingFS{c.FS}
	if newSyncer(&Store{c: c}).syncFS || len(notices) != 1 || !strings.Contains(notices[0].Text, "Linux 5.17") {
		t.Fatalf("syncfs is used, or notices %v", notices)
	}

	zfs := vfs.NewMem()
	zfs.SetKind("zfs")
	c.FS, c.Dir = zfs, "/"
	if newSyncer(&Store{c: c}).syncFS || len(notices) != 2 {
		t.Fatalf("syncfs is used on ZFS, or notices %v", notices)
	}
}
