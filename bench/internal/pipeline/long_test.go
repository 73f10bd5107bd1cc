package pipeline

import (
	"slices"
	"testing"
	"time"

	"sekali/bench/goal"
)

func TestTheLongRunReportsALeakAndALockThatRanOut(t *testing.T) {
	l := longRun{load: load{rate: 1}}
	for n := range intervals {
		workerAge := n % kills[len(kills)-1].interval
		l.intervals = append(l.intervals, interval{end: time.Duration(n+1) * time.Minute, booked: 60, idRuns: 1,
			p50: 50, p99: 90, longest: 200, nodeMiB: 100, workerMiB: float64(20 + 2*workerAge)})
	}
	l.intervals[kills[0].interval+1].longest = 35_000

	var missed []string
	for _, r := range l.judge(waits{40 * time.Second}) {
		if r.Verdict == goal.Missed {
			missed = append(missed, r.What)
		}
	}

	want := []string{"memory of the worker", "longest wait after that of the payments' leader, s"}
	if !slices.Equal(missed, want) {
		t.Errorf("missed %q, want %q", missed, want)
	}
}
