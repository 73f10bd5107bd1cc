package retention

import (
	"context"
	"errors"
	"testing"
	"time"

	"sekali/internal/clock"
)

func TestAwaitNeedsAConfirmationFromAfterTheCall(t *testing.T) {
	clk := clock.NewSim(1)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	var answer func()
	f := NewFreshness(clock.NewCalm(clk, clock.SteadyUntil(clk.Wall())), func() { answer() })
	clk.Advance(time.Second)
	beforePause := f.Now()
	clk.Advance(time.Hour)

	f.Confirm(beforePause)
	answer = cancel
	if err := f.Await(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("a probe from before the pause gave %v", err)
	}
	if since, overdue := f.Overdue(); since != time.Hour || !overdue {
		t.Errorf("unconfirmed for %v, overdue %v", since, overdue)
	}

	answer = func() { f.Confirm(f.Now()) }
	if err := f.Await(t.Context()); err != nil || f.Staleness() != 0 {
		t.Errorf("a new probe gave %v, and a staleness of %d ms", err, f.Staleness())
	}
	if f.Confirm(beforePause); f.Staleness() != 0 {
		t.Errorf("a late probe set the staleness back to %d ms", f.Staleness())
	}
}
