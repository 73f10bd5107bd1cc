package group

import (
	"testing"
	"time"

	"sekali/internal/clock"
)

func TestTheGraceOfOffsetsAddsUpOverBriefRuns(t *testing.T) {
	const run = 5 * time.Second
	const runsOfGrace = int(firstExpiry / run)

	w := expiryWorld(t)
	calm := clock.NewCalm(w.clk, clock.SteadyUntil(w.clk.Wall()))
	calm.BeginRun()
	w.clk.Advance(time.Hour) // running time from before the offset was due gives a consumer no chance
	w.mustCommit(forADay("g", 0, 5))

	for earlier := range runsOfGrace + 1 {
		history, _ := calm.History()
		w.clk.Advance(2 * day)
		history.Passed += (2 * day).Milliseconds() // as the uptime confirms
		calm = clock.NewCalm(w.clk, history)
		calm.BeginRun()

		w.j = w.j.crash()
		w.m = New(w.cfg, w.topics, w.snaps, calm)
		if err := w.m.Load(t.Context(), []Journal{w.j}); err != nil {
			t.Fatal(err)
		}
		w.advance(run)

		kept := w.group("g") != nil
		if kept != (earlier < runsOfGrace) {
			t.Fatalf("after %d earlier runs of %v: kept is %v", earlier, run, kept)
		}
	}
}
