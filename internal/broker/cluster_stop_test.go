package broker

import (
	"context"
	"testing"
	"time"
)

func TestHandoverLeavesHalfOfAStopForTheLogs(t *testing.T) {
	inBubble(t, testHandoverLeavesHalfOfAStopForTheLogs)
}

func testHandoverLeavesHalfOfAStopForTheLogs(t *testing.T) {
	var limit time.Time
	c := newTrio(t, nil)
	cfg := c.config(1, newMetaGate(c.meta))
	cfg.Cluster.MoveLeadership = func(ctx context.Context) error {
		limit, _ = ctx.Deadline()
		return nil
	}
	s, err := Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	end := time.Now().Add(time.Hour)
	ctx, cancel := context.WithDeadline(t.Context(), end)
	defer cancel()
	if err := s.Shutdown(ctx); err != nil {
		t.Fatal(err)
	}
	if left := end.Sub(limit).Round(10 * time.Minute); left != 30*time.Minute {
		t.Errorf("the handover may last until %v before the end of a stop of one hour", left)
	}
}
