package broker

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/front"
	"sekali/internal/front/state"
)

// A leader cannot tell at once that it was replaced, so its end proves nothing until its followers confirm it.
func TestViewTakesNoStateFromACutOffLeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, ctx := startTrio(t, quickSuspicion), frontContext(t)
		c.create("state", 1, 1, 2, 3)
		c.awaitISR("state", 3)
		put := func(node int32, value string) {
			frontWant(t, "append", frontAppend(ctx, c.node(node).Front().As(front.Owner), "state", []front.Record{
				{Key: []byte("ana"), Value: []byte(value)},
				{Key: []byte("sekali.checkpoint"), Value: []byte("accept")}}), nil)
		}
		view := func(node int32) *state.Table {
			return state.NewTable(state.Config{Caller: c.node(node).Front().As(front.Owner), Topic: "state",
				MaxMemory: 1 << 20, Log: slog.New(slog.DiscardHandler)})
		}

		put(1, "old")
		cutOff := view(1)
		frontWant(t, "an update", cutOff.Update(ctx), nil)

		c.isolate(1)
		brief, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
		defer cancel()
		frontWant(t, "an update from the leader alone", cutOff.Update(brief), context.DeadlineExceeded)
		_, _, err := c.node(1).Front().As(front.Owner).End(ctx, front.Position{Topic: "state"})
		frontWant(t, "the end from the node that still takes itself for the leader", err, nil)

		c.await("another leader", func(v *cluster.View) bool { return partitionIn(v, "state", 0).Leader > 1 })
		put(2, "new")
		connected := view(2)
		frontWant(t, "an update from the successor", connected.Update(ctx), nil)
		if got := connected.Get("ana"); string(got) != "new" {
			t.Errorf("the value is %q", got)
		}
	})
}
