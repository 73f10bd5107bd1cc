package telemetry

import (
	"testing"
	"time"

	"sekali/internal/clock"
)

func TestAHistoryTellsHowMuchOfItLiesBeforeTheStart(t *testing.T) {
	clk := clock.NewSim(0)
	clk.Advance(time.Hour)
	table := New(clk, IntervalDefault)

	for _, want := range []time.Duration{9 * time.Minute, 3 * time.Minute, 0} {
		clk.Advance(6 * time.Minute)
		if got := table.Histories([]Key{Everybody})[Everybody].BeforeStart; got != want {
			t.Errorf("%v lie before the start, want %v", got, want)
		}
	}
}
