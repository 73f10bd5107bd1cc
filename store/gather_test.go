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

// The wait for an append that never comes is a part of the mean flush, bounded after a stall, and mostly asleep.
func TestGatherSleepsAndIsBounded(t *testing.T) {
	for mean, want := range map[time.Duration]time.Duration{
		100 * time.Microsecond: 50 * time.Microsecond,
		4 * time.Millisecond:   2 * time.Millisecond,
		time.Minute:            gatherMax,
	} {
		clk := &steppingClock{}
		s := &Store{c: Config{Clock: clk}}
		s.sync = newSyncer(s)
		s.sync.mean = mean
		firstNap := time.Duration(0)
		s.sync.nap = func(d time.Duration) {
			if firstNap == 0 {
				firstNap = clk.now
			}
			clk.now += d
		}
		s.Expect()
		s.sync.gather()
		if clk.now < want || clk.now > want+2*gatherNap {
			t.Errorf("mean %v: waited %v, want %v", mean, clk.now, want)
		}
		if (firstNap > 0) != (want > gatherSpin) || firstNap > gatherSpin+gatherNap {
			t.Errorf("mean %v: first sleep after %v", mean, firstNap)
		}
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
	if newSyncer(&Store{c: c}).syncFS || len(notices) != 1 || !strings.Contains(notices[0].Text, "Linux 5.8") {
		t.Fatalf("syncfs is used, or notices %v", notices)
	}
}
