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
	clk, logged := clock.NewSim(0), 0
	for i := range rejectedNamesMax + 1 {
		c.set(fmt.Sprint(i), true)
		if _, ok := c.rejected.Allow(clk); ok {
			logged++
		}
	}
	if logged != api.TopicLinesPerMinute || len(c.names) != rejectedNamesMax || c.wasRejected("0") || !c.wasRejected("1") {
		t.Errorf("%d lines, %d names", logged, len(c.names))
	}
	clk.Advance(time.Minute)
	if skipped, ok := c.rejected.Allow(clk); !ok || skipped != rejectedNamesMax+1-logged {
		t.Errorf("a minute later: %d skipped, %v", skipped, ok)
	}
}
