package monitor

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"sekali/internal/clock"
	"sekali/internal/metrics/metricstest"
	"sekali/internal/metrics/prom"
	"sekali/internal/mirror/status"
)

func TestProgressLines(t *testing.T) {
	var lines strings.Builder
	clk := clock.NewSim(0)
	m := New("dr", clk, slog.New(slog.NewTextHandler(&lines, nil)))
	for _, c := range []struct {
		status status.Status
		line   string
		times  int
	}{
		{status.Status{Phase: status.Copying, CopiedOffsets: 100, Lag: 300, SecondsLeft: 90.4, BytesPerSecond: 2048},
			"msg=copying done=25% time_left=1m30s topics=0 lag=300 copied=0B rate=2.0KiB/s\n", 12},
		{status.Status{Phase: status.Following, CutTime: time.Unix(1, 0), CutAgeSeconds: 1, CopiedOffsets: 400},
			"cut_age=1.0s\n", 1},
		{status.Status{Phase: status.Following, CopiedOffsets: 410, Lag: 90, SecondsLeft: 9}, "done=10% time_left=9s", 12},
		{status.Status{Phase: status.Following, CutTime: time.Unix(1, 0), CutAgeSeconds: 9, Obstacle: "offline"},
			"cut_age=9.0s obstacle=offline\n", 12},
	} {
		for range 60 {
			m.Report(c.status)
			clk.Advance(time.Second)
		}
		if got := strings.Count(lines.String(), c.line); got != c.times {
			t.Errorf("%q came %d times in a minute, want %d:\n%s", c.line, got, c.times, &lines)
		}
	}
}

func TestSilentMirrorDoesNotLookHealthy(t *testing.T) {
	clk, registry := clock.NewSim(0), prom.New()
	m := New("dr", clk, slog.New(slog.DiscardHandler))
	registry.Watch(m)
	want := func(problems, age float64) {
		t.Helper()
		got := metricstest.Scrape(t, registry)
		gotProblems := got[`sekali_mirror_problems{mirror="dr"}`]
		gotAge, hasCut := got[`sekali_mirror_cut_age_seconds{mirror="dr"}`]
		if gotProblems != problems || gotAge != age || hasCut != (age > 0) || (m.NotReady() != "") != (problems > 0) {
			t.Errorf("%v problems (%q), age %v; want %v and %v", gotProblems, m.NotReady(), gotAge, problems, age)
		}
	}
	want(1, 0)
	m.Report(status.Status{Phase: status.Following, CutTime: time.Unix(1, 0), CutAgeSeconds: 2})
	want(0, 2)
	clk.Advance(time.Minute)
	want(1, 62)
}

func TestOldReportIsNotShownAsCurrent(t *testing.T) {
	at := time.Unix(1, 0)
	for phase, later := range map[string]string{
		status.Copying: "not reporting", status.Following: "not reporting", status.Promoted: status.Promoted,
	} {
		s := status.Status{Phase: phase, Updated: at, BytesPerSecond: 9}
		if got := ForDisplay(s, at.Add(time.Second)); got.Phase != phase || got.BytesPerSecond != 9 {
			t.Errorf("a fresh report: %+v", got)
		}
		if got := ForDisplay(s, at.Add(silentAfter)); got.Phase != later || later != phase && got.BytesPerSecond != 0 {
			t.Errorf("an old report of the phase %s: %+v", phase, got)
		}
	}
}
