package pipeline

import (
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"sekali/bench/goal"
)

// healthyRun is half an hour at one payment a second that meets every target.
func healthyRun(faults bool) *longRun {
	l := &longRun{load: load{rate: 1}, length: 30 * time.Minute, faults: faults}
	l.plan()

	for n := range int64(l.count()) {
		i := interval{span: span{60 * n, 60*n + 59}, end: time.Duration(n+1) * time.Minute, booked: 60, idRuns: 1,
			p50: 50, p99: 90, longest: 200, nodeMiB: 100, workerMiB: 20, diskGB: 1}
		l.intervals = append(l.intervals, i)
		l.seconds.put(i.last, rememberedColumn, 60, math.Max)
		l.seconds.put(i.last, deletedColumn, float64(60*n), math.Max)
	}
	return l
}

func expectUnmet(t *testing.T, results []goal.Result, want ...string) {
	t.Helper()
	var unmet []string
	for _, r := range results {
		if !allMet([]goal.Result{r}) {
			unmet = append(unmet, r.What)
		}
	}

	if !slices.Equal(unmet, want) {
		t.Errorf("missed %q, want %q", unmet, want)
	}
}

func TestTheLongRunReportsALeakAndALockThatRanOut(t *testing.T) {
	l := healthyRun(true)
	for n := range l.intervals {
		workerAge := n % l.kills[len(l.kills)-1].interval
		l.intervals[n].workerMiB = float64(20 + 2*workerAge)
	}
	l.intervals[l.kills[0].interval+1].longest = 35_000

	expectUnmet(t, l.judge(waits{40 * time.Second}),
		"memory of the worker", "longest wait after that of the payments' leader, s")
}

func TestTheLongRunReportsOneSlowMinuteAndAGrowingDisk(t *testing.T) {
	l := healthyRun(false)
	l.intervals[28].p99 = 300
	for n := range l.intervals {
		l.intervals[n].diskGB = float64(n)
	}

	expectUnmet(t, l.judge(nil), "the worst of those against the median", "disk use of the largest node")
}

func TestMetricsThatWereNeverReadProveNoExpiry(t *testing.T) {
	l := healthyRun(false)
	clear(l.seconds.seconds)

	expectUnmet(t, l.judge(nil), "expired, at least", "payments deleted with their segments")
}

func TestThePageShowsTheSecondsBeforeTheLongestWait(t *testing.T) {
	l := healthyRun(false)
	l.intervals[2].p99 = 900
	l.seconds.put(125, longestColumn, 100, math.Max)
	l.seconds.put(130, longestColumn, 1000, math.Max)
	for second, ms := range map[int64]float64{10: 2, 20: 3, 129: 850} {
		l.seconds.put(second, flushColumn, ms, math.Max)
	}

	var page strings.Builder
	l.writeWorstSeconds(&page)
	if want := "| " + flushColumn + " | 3 | – | – | – | – | 850 | – | – |"; !strings.Contains(page.String(), want) {
		t.Errorf("no %q in the page:\n%s", want, &page)
	}
}

func TestAScrapeSumsTheChosenSeries(t *testing.T) {
	const page scrape = "# HELP a A of 1\na{topic=\"x\",why=\"no room\"} 2\na{topic=\"y\"} 1e+03\nb 5\n"

	for labelled, want := range map[string]map[string]float64{"": {"a": 1002, "b": 5}, `topic="x"`: {"a": 2}} {
		if got := page.sums(labelled); !maps.Equal(got, want) {
			t.Errorf("%q: %v, want %v", labelled, got, want)
		}
	}
}
