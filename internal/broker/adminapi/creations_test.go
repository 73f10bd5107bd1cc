package adminapi

import (
	"fmt"
	"testing"
	"time"

	"sekali/internal/broker/api"
	"sekali/internal/clock"
)

func TestCreationsAreBounded(t *testing.T) {
	var c creations
	names := &c.wantedRetention
	clk, logged := clock.NewSim(0), 0
	for i := range recentNamesMax + 1 {
		names.set(fmt.Sprint(i), true)
		if _, ok := c.rejected.Allow(clk); ok {
			logged++
		}
	}
	if logged != api.TopicLinesPerMinute || len(names.names) != recentNamesMax || names.has("0") || !names.has("1") {
		t.Errorf("%d lines, %d names", logged, len(names.names))
	}
	clk.Advance(time.Minute)
	if skipped, ok := c.rejected.Allow(clk); !ok || skipped != recentNamesMax+1-logged {
		t.Errorf("a minute later: %d skipped, %v", skipped, ok)
	}
}
